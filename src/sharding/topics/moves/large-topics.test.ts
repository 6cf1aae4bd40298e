/** Moves of topics whose groups have more rows than one step reads. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { latch } from "../../../../test/support/library-database.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { CronosError } from "../../../base/errors.ts";
import type { EncodedDeliveryOutcome } from "../../../engine/events/encoded-events.ts";
import { ConcurrencyAndRateLimiter } from "../../../models/events/groups/concurrency-and-rate-limiter.ts";
import { ParkedEventQueue } from "../../../models/events/groups/parked-queue.ts";
import { RetryQueue } from "../../../models/events/groups/retry-queue.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import { ScheduleRunner } from "../../../models/events/schedules/schedule-runner.ts";
import { TopicLifecycle } from "../../../models/events/topic-lifecycle.ts";
import { ROWS_PER_STEP } from "../../../models/events/topics/stepped-row-reader.ts";
import { RetryingTaskRunner } from "../../links/retrying-task-runner.ts";
import { RowMover } from "../../moves/row-mover.ts";

const COUNT = 2.5 * ROWS_PER_STEP;
const MINUTE_MS = 60_000;
const retryLater = { ok: false, error: "no", delayMs: MINUTE_MS } as const;

/** Tracks how often a method was called without a pause. `onFirst` runs in the first pause. */
function longestBurst(t: TestContext, [prototype, name]: [object, string], onFirst = () => {}) {
  const original = Reflect.get(prototype, name);
  t.after(() => Reflect.set(prototype, name, original));
  const bursts = { current: 0, longest: 0 };
  Reflect.set(prototype, name, function (this: object, ...args: unknown[]) {
    if (bursts.longest === 0) queueMicrotask(onFirst);
    if (bursts.current++ === 0) queueMicrotask(() => (bursts.current = 0));
    bursts.longest = Math.max(bursts.longest, bursts.current);
    return original.apply(this, args);
  });
  return bursts;
}

function assertInSteps({ longest }: { readonly longest: number }): void {
  assert.ok(longest > 0 && longest <= ROWS_PER_STEP, `${longest} rows in one step`);
}

/** Gives every available event the outcome, and returns their ids. */
async function settleAll(world: TopicShards, outcome: EncodedDeliveryOutcome): Promise<string[]> {
  const { events } = world;
  const ids: string[] = [];
  for (;;) {
    const request = { topic: "t", group: "g", count: 1000, waitMs: 50 };
    const taken = await world.done(events.takeEncoded(request).taken);
    if (taken.length === 0) return ids;
    ids.push(...taken.flatMap((each) => each.events.map((event) => decodeEvent(event).id)));
    await world.done(
      Promise.all(taken.map((each) => events.settleEncoded(each.deliveryId, outcome))),
    );
  }
}

async function startWithRetries(t: TestContext): Promise<TopicShards> {
  const world = await TopicShards.start(t);
  await world.done(world.events.configureTopic("t", { partitions: 2 }));
  await world.publish("t", 30, { from: COUNT });
  await settleAll(world, { ...retryLater, isFinal: true });
  await world.publish("t", COUNT);
  assert.equal((await settleAll(world, retryLater)).length, COUNT);
  return world;
}

async function assertRetriedOnce(world: TopicShards): Promise<void> {
  assert.deepEqual(await settleAll(world, { ok: true }), []);
  await world.pass(MINUTE_MS);
  const ids = await settleAll(world, { ok: true });
  assert.deepEqual([ids.length, new Set(ids).size], [COUNT, COUNT]);
  let deadLetters = 0;
  for (const shard of new Set(world.homesOf("t"))) {
    const { groups, catalog } = world.model(shard);
    deadLetters += groups.get(catalog.get("t"), "g").deadLetters;
  }
  assert.equal(deadLetters, 30);
}

test("retries are read in steps when a topic is moved, divided and joined", async (t) => {
  const world = await startWithRetries(t);
  const added = longestBurst(t, [RetryQueue.prototype, "added"]);
  await world.move("t", 1);
  await world.divide("t", [1, 0]);
  await world.move("t", 0);
  await world.divide("t", [0, 2]);
  assertInSteps(added);
  await assertRetriedOnce(world);
});

test("a move survives a restart of its target while that reads the retries", async (t) => {
  const world = await startWithRetries(t);
  const reading = new Promise<void>((resolve) => {
    longestBurst(t, [RetryQueue.prototype, "added"], () => resolve(world.all.kill(1)));
  });
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 });
  await world.done(reading);
  await world.all.restart(1);
  await world.move("t", 1);
  await assertRetriedOnce(world);
});

for (const [name, before] of Object.entries({
  "the meta shard": [0, 0],
  "another shard": [2, 2],
  "a part of a divided topic": [2, 1],
})) {
  test(`retries are read in steps when a move from ${name} fails in its last step`, async (t) => {
    const world = await startWithRetries(t);
    await world.divide("t", before);
    const added = longestBurst(t, [RetryQueue.prototype, "added"]);
    const { pull } = RowMover.prototype;
    const pulls = t.mock.method(
      RowMover.prototype,
      "pull",
      async function (this: RowMover<unknown, unknown>, ...args: Parameters<typeof pull>) {
        const progress = await pull.apply(this, args);
        if (args[1].isFinal) throw new CronosError("IO", "Disk is gone");
        return progress;
      },
    );
    world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 });
    assert.match((await world.waitForMove()) ?? "", /Disk is gone/);
    pulls.mock.restore();
    assert.deepEqual(world.homesOf("t"), before);
    assertInSteps(added);
    await assertRetriedOnce(world);
  });
}

/** Moves the topic to shard 1, and kills the meta shard just before or after it stores that. */
async function killMetaShardInMove(t: TestContext, world: TopicShards, isStored: boolean) {
  const { retryUntilDone } = RetryingTaskRunner.prototype;
  const { opened: killed, open } = latch();
  const { mock } = t.mock.method(
    RetryingTaskRunner.prototype,
    "retryUntilDone",
    async function (this: RetryingTaskRunner, ...args: Parameters<typeof retryUntilDone>) {
      if (args[0] !== "Storing the new owner") return retryUntilDone.apply(this, args);
      if (isStored) await retryUntilDone.apply(this, args);
      world.all.kill(0);
      open();
      return new Promise<never>(() => {});
    },
  );
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 1 });
  await world.done(killed);
  mock.restore();
}

for (const [name, before, isStored] of [
  ["the source", [2, 2], false],
  ["the target", [2, 2], true],
  ["both shards of a divided topic", [2, 1], false],
] as const) {
  test(`retries are read in steps on ${name} if the meta shard crashes in a move`, async (t) => {
    const world = await startWithRetries(t);
    await world.divide("t", before);
    const added = longestBurst(t, [RetryQueue.prototype, "added"]);
    await killMetaShardInMove(t, world, isStored);
    await world.pass(1000);
    await world.all.restart(0);
    await world.move("t", 1);
    assertInSteps(added);
    assert.equal((await world.publish("t", COUNT)).duplicates, COUNT);
    await assertRetriedOnce(world);
  });
}

for (const [name, before, isStored] of [
  ["the meta shard", [0, 0], false],
  ["the source", [2, 2], false],
  ["the target", [2, 2], true],
  ["the shards of a divided topic", [0, 1], false],
] as const) {
  test(`retries are read before their topic opens on ${name} if all shards crash in a move`, async (t) => {
    const world = await startWithRetries(t);
    // The meta shard tidies up after this topic too.
    await world.publish("other", 1);
    await world.move("other", 2);
    await world.divide("t", before);
    await killMetaShardInMove(t, world, isStored);
    for (const shard of [1, 2]) world.all.kill(shard);
    const opens = t.mock.method(TopicLifecycle.prototype, "openTopic").mock;
    for (const shard of [0, 1, 2]) await world.all.restart(shard);
    await world.move("t", 1);
    const preloadedGroups = opens.calls.map((it) => it.arguments[2]?.preloaded?.groups.size);
    assert.deepEqual(new Set(preloadedGroups), new Set([1]));
    assert.equal((await world.publish("t", COUNT)).duplicates, COUNT);
    await assertRetriedOnce(world);
  });
}

test("a closed topic keeps its retries if its shard loses writes while the meta shard is down", async (t) => {
  const world = await startWithRetries(t);
  await world.move("t", 2);
  await killMetaShardInMove(t, world, false);
  await world.pass(1000);
  const { shard, log } = world.all.engine(2).shardParts;
  const fail = () => Promise.reject(new CronosError("IO", "Disk broke"));
  t.mock.method(log, "append", fail, { times: 1 });
  await assert.rejects(world.done(shard.execute((tx) => tx.delete("x"))));
  await world.all.restart(0);
  await world.pass(5000);
  await world.move("t", 1);
  await assertRetriedOnce(world);
});

test("the meta shard stops reading a moved topic when it closes", async (t) => {
  const world = await startWithRetries(t);
  await world.move("t", 1);
  const closing = new Promise<void>((resolve) => {
    longestBurst(t, [RetryQueue.prototype, "added"], () => resolve(world.all.shards(0).close()));
  });
  const loads = t.mock.method(ParkedEventQueue.prototype, "load");
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 0 });
  await world.done(closing);
  await world.done(world.all.engine(0).close());
  await world.pass(1000);
  assert.equal(loads.mock.callCount(), 0, "The parked events are read after the retries");
  await world.all.restart(0);
  await world.move("t", 0);
  await assertRetriedOnce(world);
});

test("parked events and the usage of their keys are read in steps, and the limit holds", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  const perKey = { tag: "k", rate: { events: 1, perMs: MINUTE_MS } };
  await world.done(events.limitGroup("g", "t", { perKey }));
  for (const round of [1, 2]) {
    const batch = Array.from({ length: COUNT }, (_, n) => {
      return { topic: "t", id: `${round}-${n}`, payload: "x", meta: { k: `k${n}` } };
    });
    await world.done(events.publishBatch(batch));
  }
  assert.equal((await settleAll(world, { ok: true })).length, COUNT);
  const added = longestBurst(t, [ParkedEventQueue.prototype, "added"]);
  const restored = longestBurst(t, [ConcurrencyAndRateLimiter.prototype, "restore"]);
  await world.move("t", 1);
  assertInSteps(added);
  assertInSteps(restored);
  const { inbox } = await world.subscribe({ topic: "t", group: "g" });
  await world.pass(1000);
  assert.deepEqual(inbox.ids, []);
  await world.pass(MINUTE_MS);
  assert.match(inbox.ids[0] ?? "", /^2-/);
});

test("schedules are read before their topic opens, and run on the target", async (t) => {
  const world = await TopicShards.start(t);
  await world.done(
    world.events.schedule({ topic: "t", name: "s", cron: "* * * * *", payload: "x" }),
  );
  const reads = t.mock.method(ScheduleRunner.prototype, "loadTopic");
  await world.move("t", 1);
  assert.equal(reads.mock.callCount(), 0);
  const { inbox } = await world.subscribe({ topic: "t", group: "g" });
  await world.pass(MINUTE_MS);
  assert.equal(inbox.ids.length, 1);
});
