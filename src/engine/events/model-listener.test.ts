/** The counters of published, duplicate and cancelled events, for each path that changes events. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { PREPARED_EVENTS_MIN } from "../../models/events/changes/prepared-change.ts";
import { noMetrics } from "../common/metrics.ts";
import type { EngineCounter, EngineMetrics } from "../common/metrics.ts";

const counters = ["eventsPublished", "eventsDuplicate", "eventsCancelled"] as const;
const eventOf = (id: string, topic = "t") => ({ topic, id, payload: "x", in: 1e6 });

function recordCounts() {
  const counts = new Map<EngineCounter, number>();
  const metrics: EngineMetrics = {
    ...noMetrics,
    count: (counter, by = 1) => void counts.set(counter, (counts.get(counter) ?? 0) + by),
  };
  /** Returns the published, duplicate and cancelled events since the previous call. */
  const take = (): number[] => {
    const taken = counters.map((counter) => counts.get(counter) ?? 0);
    counts.clear();
    return taken;
  };
  return { metrics, take };
}

/** With several shards, "t" and "u" are on different ones, and neither is on the meta shard. */
async function start(t: TestContext, count: number) {
  const { metrics, take } = recordCounts();
  const world = await TopicShards.start(t, { count, metrics });
  for (const [at, topic] of ["t", "u"].entries()) {
    if (count > 1) await world.create(topic, at + 1);
    else await world.done(world.events.configureTopic(topic, { partitions: 1 }));
  }
  const client = world.all.connect(0);
  const countsOf = async (work: Promise<unknown>): Promise<number[]> => {
    await world.done(work);
    await world.pass(100);
    return take();
  };
  return { world, engine: world.all.engine(0), client, countsOf };
}

const publish = (id: string, topic = "t") => `EVENT.PUBLISH ${topic} ${id} IN 1000000 x`;
const script = "EVAL return(redis.call(unpack(ARGV))) 0";

for (const shards of [1, 3]) {
  test(`commands count each event once on ${shards} shards`, async (t) => {
    const { client, countsOf } = await start(t, shards);
    const cases: readonly (readonly [readonly string[], readonly number[]])[] = [
      [[publish("a")], [1, 0, 0]],
      [[publish("a")], [0, 1, 0]],
      [
        ["MULTI", publish("a"), publish("b"), publish("b", "u"), "EXEC"],
        [2, 1, 0],
      ],
      [
        ["BEGIN", publish("a"), publish("c"), publish("c", "u"), "COMMIT"],
        [2, 1, 0],
      ],
      [
        ["BEGIN", publish("d"), "EVENT.CANCEL t a", "ROLLBACK"],
        [0, 0, 0],
      ],
      [
        ["MULTI", publish("d"), "EVENT.CANCEL t a", "SETRANGE k 30000000 x", "EXEC"],
        [0, 0, 0],
      ],
      [[`${script} ${publish("d")}`], [1, 0, 0]],
      [[`${script} EVENT.CANCEL t d`], [0, 0, 1]],
      [["EVENT.CANCEL t a missing"], [0, 0, 1]],
      [
        ["MULTI", "EVENT.CANCEL t b", "EVENT.CANCEL u b", "EXEC"],
        [0, 0, 2],
      ],
      [
        ["BEGIN", "EVENT.CANCEL t c", "EVENT.CANCEL u c", "COMMIT"],
        [0, 0, 2],
      ],
    ];
    for (const [lines, expected] of cases)
      assert.deepEqual(await countsOf(client.pipeline(...lines)), expected, lines.join("; "));
  });

  test(`the library counts each event once on ${shards} shards`, async (t) => {
    const { world, engine, countsOf } = await start(t, shards);
    const { events } = world;
    const due = { topic: "t", id: "due", payload: "x" };
    assert.deepEqual(await countsOf(events.publishBatch([due, due, eventOf("a")])), [2, 1, 0]);
    const both = { topic: "t", ids: ["due", "a"] };
    const later = world.all.time.now() + 2e6;
    assert.deepEqual(await countsOf(events.reschedule(both, later)), [0, 0, 0]);
    assert.deepEqual(await countsOf(events.publish(eventOf("a"), { replace: true })), [1, 0, 1]);
    assert.deepEqual(await countsOf(events.cancel(both)), [0, 0, 2]);
    const batch = { id: "b", children: [eventOf("c"), eventOf("d", "u")], join: eventOf("join") };
    const starting = engine.transactAsync((tx) => tx.events.startBatch(batch));
    assert.deepEqual(await countsOf(starting), [3, 0, 0]);
    await world.done(events.schedule({ topic: "u", name: "s", cron: "* * * * *", payload: "x" }));
    await world.pass(120_000);
    assert.deepEqual(await countsOf(Promise.resolve()), [2, 0, 0]);
  });

  test(`a drafted cancel counts pending and fired events once on ${shards} shards`, async (t) => {
    const { world, engine, countsOf } = await start(t, shards);
    const count = PREPARED_EVENTS_MIN;
    await world.publish("t", count, { in: 1e6 });
    assert.deepEqual(await countsOf(world.publish("t", 7, { from: count })), [count + 7, 0, 0]);
    const committing = engine.transactAsync(async (tx) => {
      await tx.events.cancel({ topic: "t", prefix: "t" });
      await tx.events.publish(eventOf("a", "u"));
    });
    assert.deepEqual(await countsOf(committing), [1, 0, count + 7]);
  });
}

test("duplicates in a divided topic are counted once", async (t) => {
  const { world, countsOf } = await start(t, 3);
  await world.divide("d", [0, 1, 2]);
  assert.deepEqual(await countsOf(world.publish("d", 30)), [30, 0, 0]);
  assert.deepEqual(await countsOf(world.publish("d", 40)), [10, 30, 0]);
});

test("a discarded attempt of a sliced commit is not counted", async (t) => {
  const { world, engine, countsOf } = await start(t, 1);
  await countsOf(world.publish("t", 2, { in: 1e6 }));
  const commits = sliceCommits(t);
  void commits.afterSlice(3, () => world.model(0).sliced.invalidate());
  const committing = engine.transactAsync(async (tx) => {
    await tx.events.cancel({ topic: "t", prefix: "t" });
    await tx.events.publish(eventOf("a"));
    await tx.events.cancel({ topic: "u", ids: ["missing"] });
    await tx.events.publish(eventOf("b"));
  });
  assert.deepEqual(await countsOf(committing), [2, 0, 2]);
  assert.equal(commits.attempts, 2);
});

test("undone operations and lost writes are not counted", async (t) => {
  const { metrics, take } = recordCounts();
  const db = await EngineFixture.start(t, { metrics });
  await db.engine.transact((tx) => tx.events.publish(eventOf("a")));
  assert.deepEqual(take(), [1, 0, 0]);
  const change = (after: () => void) =>
    db.engine.transact((tx) => {
      for (const id of ["a", "b"]) tx.events.publish(eventOf(id));
      tx.events.cancel({ topic: "t", ids: ["a"] });
      after();
    });
  await assert.rejects(change(assert.fail));
  db.failAppend();
  await Promise.all([
    assert.rejects(change(() => {})),
    assert.rejects(db.events.publish(eventOf("c"))),
  ]);
  await db.advance(1000);
  assert.deepEqual(take(), [0, 0, 0]);
  await change(() => {});
  assert.deepEqual(take(), [1, 1, 1]);
});
