import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { spyOnAppliedDrafts } from "../../../test/support/applied-drafts.ts";
import { LARGE_BATCH_CHILDREN as COUNT, largeBatch } from "../../../test/support/large-batch.ts";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { ChangePreparer } from "../../models/events/changes/prepared-change.ts";
import { sleep } from "../../ports/sleep.ts";

/** The children are in topic "t". Topic "u" makes the meta shard decide. */
async function start(t: TestContext, shard: number) {
  const world = await TopicShards.start(t, { count: 2 });
  await world.create("t", shard);
  await world.create("u", 0);
  const startBatch = () => world.done(world.transact((it) => it.startBatch(largeBatch("b"))));
  const cancel = () =>
    world.transact(async (events) => {
      await events.publish({ topic: "u", id: "u", payload: "x" });
      await events.cancel({ topic: "t", prefix: "b-" });
    });
  const outcome = async () => {
    await world.rest(1_000);
    const { cancelled } = must(await world.done(world.events.getBatch("b")));
    return [cancelled, await world.done(world.events.eventState("joins", "b"))];
  };
  const apply = spyOnAppliedDrafts(t);
  const drafted = () => apply.mock.calls.map(({ result }) => result);
  return { world, startBatch, cancel, outcome, drafted };
}

for (const killed of [0, 1]) {
  test(`children are reported in chunks, and count once if shard ${killed} is killed`, async (t) => {
    const { world, startBatch, cancel, outcome } = await start(t, 1);
    await startBatch();
    const { batches } = world.model(0).results;
    const receive = batches.receive.bind(batches);
    const sizes: number[] = [];
    t.mock.method(batches, "receive", (...[tx, message]: Parameters<typeof receive>) => {
      const size = message.kind === "cancelled" ? message.indexes.length : 1;
      if (sizes.push(size) === 1) queueMicrotask(() => world.all.kill(killed));
      receive(tx, message);
    });
    void cancel().catch(() => {});
    await world.rest(100);
    // One transaction delivers the ends of at most a thousand children.
    assert.deepEqual(sizes, [500, 500]);
    await world.all.restart(killed);
    assert.deepEqual(await outcome(), [COUNT, "ready"]);
  });
}

test("a shard that restarts before it finishes a cancel drafts it again", async (t) => {
  const { world, startBatch, cancel, outcome, drafted } = await start(t, 1);
  await startBatch();
  const { drafts } = world.all.engine(1).shardParts.shard;
  const build = drafts.build.bind(drafts);
  let count = 0;
  t.mock.method(drafts, "build", (...args: Parameters<typeof build>) => {
    if (++count === 2) queueMicrotask(() => world.all.kill(1));
    return build(...args);
  });
  await world.done(cancel());
  assert.deepEqual(drafted(), [COUNT]);
  await world.all.restart(1);
  assert.deepEqual(await outcome(), [COUNT, "ready"]);
  assert.deepEqual(drafted(), [COUNT, COUNT]);
});

for (const [shard, isRefused] of [
  [0, false],
  [1, false],
  [1, true],
] as const) {
  const name = isRefused ? "by its operation if a chunk is refused" : "before its draft";
  test(`unpublished children on shard ${shard} are published for a cancel ${name}`, async (t) => {
    const { world, startBatch, cancel, outcome, drafted } = await start(t, shard);
    const model = world.model(shard);
    const { backlog } = model.largeBatches;
    t.mock.method(backlog, "wake", () => {});
    const waiting = t.mock.method(backlog, "whenPublished", () => undefined);
    await startBatch();
    waiting.mock.restore();
    assert.equal(model.catalog.get("t").backlog[0]?.next, 0);
    const { preparer } = model.changes;
    const isLarge = (id: string) => preparer.isLarge({ topic: "t", ids: [id] });
    assert.deepEqual([isLarge("b-7"), isLarge("other")], [true, false]);
    const { onPublishing } = model;
    if (isRefused) {
      model.onPublishing = () => {
        model.onPublishing = onPublishing;
        throw new CronosError("UNAVAILABLE", "The offsets are locked");
      };
    }
    await world.done(cancel());
    assert.deepEqual(await outcome(), [COUNT, "ready"]);
    assert.deepEqual(drafted(), shard === 0 || isRefused ? [COUNT] : [COUNT, COUNT]);
  });
}

test("a prepared cancel keeps its drafts if its children fire during them", async (t) => {
  const { world, cancel, outcome, drafted } = await start(t, 1);
  const batch = largeBatch("b");
  const at = world.all.time.now() + 2_000;
  const children = batch.children.map((child, n) => ({ ...child, at: at + (n % 3) * 100 }));
  await world.done(world.transact((it) => it.startBatch({ ...batch, children })));
  await world.rest(at - 50 - world.all.time.now());
  const { drafts } = world.all.engine(1).shardParts.shard;
  const build = drafts.build.bind(drafts);
  t.mock.method(drafts, "build", async (...args: Parameters<typeof build>) => {
    const result = await build(...args);
    await sleep(world.all.time, 100);
    return result;
  });
  await world.done(cancel());
  assert.deepEqual(drafted(), [COUNT, COUNT]);
  await world.all.restart(1);
  assert.deepEqual(await outcome(), [COUNT, "ready"]);
  assert.equal(await world.done(world.events.cancel({ topic: "t", prefix: "" })), 0);
});

test("a cancel keeps its draft if a large batch is committed meanwhile", async (t) => {
  const { world, startBatch, outcome } = await start(t, 0);
  await world.done(world.transact((it) => it.startBatch(largeBatch("a"))));
  const engine = world.all.engine(0);
  const change = engine.atomicEventChange({ namespaceId: 0, selector: { topic: "t", prefix: "" } });
  await world.done(change.prepare());
  const { backlog } = world.model(0).largeBatches;
  t.mock.method(backlog, "wake", () => {});
  t.mock.method(backlog, "whenPublished", () => undefined);
  await startBatch();
  assert.equal(world.model(0).catalog.get("t").backlog.length, 1);
  const count = engine.shardParts.shard.run((tx) => change.applyPrepared(tx));
  change.release();
  assert.deepEqual([count, await outcome()], [2 * COUNT, [COUNT, "ready"]]);
});

for (const shard of [0, 1]) {
  test(`a drafted cancel of runs on shard ${shard} is complete after a kill`, async (t) => {
    const { world, drafted } = await start(t, shard);
    const topic = "workflow.w";
    await world.create(topic, shard);
    const runs = Array.from({ length: 20 }, (_, n) => ({ topic, id: `r${n}` }));
    const children = runs.map((run) => ({ ...run, payload: "1" }));
    const join = { topic: "joins", id: "b", payload: "x" };
    await world.done(world.transact((it) => it.startBatch({ id: "b", children, join })));
    for (const run of runs)
      await world.done(world.events.signalRun({ ...run, name: "go", data: "1" }));
    t.mock.method(ChangePreparer.prototype, "isLarge", () => true);
    const { drafts } = world.all.engine(shard).shardParts.shard;
    const build = drafts.build.bind(drafts);
    let count = 0;
    t.mock.method(drafts, "build", (...args: Parameters<typeof build>) => {
      if (++count === 2) queueMicrotask(() => world.all.kill(shard));
      return build(...args);
    });
    await world.done(
      world.transact(async (events) => {
        await events.publish({ topic: "u", id: "u", payload: "x" });
        await events.cancel({ topic, prefix: "r" });
      }),
    );
    await world.all.restart(shard);
    await world.rest(1_000);
    assert.deepEqual(drafted(), shard === 0 ? [20] : [20, 20]);
    for (const run of runs)
      assert.equal((await world.done(world.events.getRun(run)))?.state, "cancelled");
    assert.equal((await world.done(world.events.getBatch("b")))?.cancelled, 20);
    assert.equal(await world.done(world.events.eventState("joins", "b")), "ready");
  });
}
