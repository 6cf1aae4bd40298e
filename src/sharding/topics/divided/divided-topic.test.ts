import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

/** test/simulation/divided-topic.fuzz.test.ts compares all calls with those of a whole topic. */
test("the statistics of a divided topic cover all its shards", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  await world.divide("t", [2, 1, 2, 1]);
  await world.publish("t", 12);
  await world.publish("t", 8, { from: 12, in: 60_000 });
  const { lag } = await world.done(events.createGroup("g", "t"));
  assert.deepEqual([...lag.keys()], [0, 1, 2, 3]);
  assert.equal(
    [...lag.values()].reduce((sum, each) => sum + each),
    12,
  );
  assert.equal((await world.done(events.pauseTopic("t", true))).pending, 8);
  const { pending, ready } = await world.done(events.schedulerStatus());
  assert.deepEqual([pending, ready], [8, 12]);
  await world.done(events.seekGroup("g", "t", { position: "latest" }));
  await world.pass(10);
  const removed = await world.done(events.runRetention({ topic: "t", maxAgeMs: 1 }));
  assert.equal(removed.eventsRemoved, 12);
  assert.equal(await world.done(events.deleteTopic("t")), true);
  await world.pass(10);
  assert.deepEqual(world.blockCounts(), [0, 0, 0]);
});

test("an id with events on several shards does not hide an unknown id", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  await world.divide("t", [2, 1, 2, 1]);
  await world.done(events.configureTopic("t", { dedupTtlMs: 0 }));
  for (let key = 0; key < 8; key++) {
    const event = { topic: "t", id: "a", in: 60_000, payload: "x", meta: { partition_key: key } };
    await world.done(events.publish(event));
  }
  const counts = await world.done(events.cancelEvents({ topic: "t", ids: ["a", "none"] }));
  assert.deepEqual([counts.changed, counts.unknown], [8, 1]);
});

test("a task cancels the due events that are rescheduled before it reaches their shard", async (t) => {
  const world = await TopicShards.start(t);
  const { events } = world;
  const monitor = world.all.engine(0).monitors.of("global");
  await world.divide("t", [2, 1, 0, 1]);
  await world.done(events.createGroup("g", "t"));
  await world.publish("t", 20);
  const all = { topic: "t", prefix: "" };
  const request = { action: "cancel", filter: { topic: "t" }, perSecond: 10 } as const;
  const { id, createdAt } = await world.done(monitor.startTask(request));
  await world.pass(1);
  await world.done(events.reschedule(all, createdAt + 3_600_000));
  await world.rest(5000);
  const { state, matched } = await world.done(monitor.task(id));
  assert.deepEqual([state, matched, await world.done(events.cancel(all))], ["done", 20, 0]);
});
