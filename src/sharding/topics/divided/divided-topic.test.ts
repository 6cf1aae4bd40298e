import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { TaskMoves } from "../../../models/events/changes/task-moves.ts";
import { sleep } from "../../../ports/sleep.ts";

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

for (const [how, keyOf] of Object.entries({
  "in their partitions": () => ({}),
  "with other partition keys": (version: number, n: number) => ({ partition_key: version + n }),
})) {
  test(`a slow cancel takes effect before its events are replaced ${how}`, async (t) => {
    const world = await TopicShards.start(t);
    await world.divide("t", [2, 1, 2, 1]);
    const ids = Array.from({ length: 600 }, (_, n) => `e${n}`);
    const eventsOf = (version: number) =>
      ids.map((id, n) => ({ topic: "t", id, payload: "x", in: 1e6, meta: keyOf(version, n) }));
    await world.done(world.events.publishBatch(eventsOf(0)));
    t.mock.method(world.model(2).reads, "pause", () => sleep(world.all.time, 100), { times: 1 });
    const cancelling = world.events.cancelEvents({ topic: "t", prefix: "e" });
    await world.pass(5);
    const replacing = world.eventsAt(1).publishBatch(eventsOf(1), { replace: true });
    const [{ changed, finished }, { replaced }] = await world.done(
      Promise.all([cancelling, replacing]),
    );
    const left = await world.done(world.events.cancel({ topic: "t", ids }));
    assert.deepEqual([changed, finished, replaced, left], [ids.length, 0, 0, ids.length]);
  });
}

for (const [how, passMs] of Object.entries({ "is stopped": 1, "reaches its limit": 5000 })) {
  test(`no shard notes moves for a task that ${how}`, async (t) => {
    const world = await TopicShards.start(t);
    const monitor = world.all.engine(0).monitors.of("global");
    await world.divide("t", [2, 1, 0, 1]);
    await world.publish("t", 20);
    const request = { action: "cancel", filter: { topic: "t" }, perSecond: 10, limit: 8 } as const;
    const { id, createdAt } = await world.done(monitor.startTask(request));
    await world.pass(passMs);
    await world.done(monitor.setTaskState(id, "stopped"));
    await world.rest(1000);
    const { mock } = t.mock.method(TaskMoves.prototype, "onEdited");
    const moving = world.events.reschedule({ topic: "t", prefix: "" }, createdAt + 3_600_000);
    assert.deepEqual([(await world.done(moving)) >= 12, mock.callCount()], [true, 0]);
  });
}

for (const homes of [[2], [2, 1], [0], [2, 0, 2, 0]]) {
  test(`a task cancels rescheduled events after their topic has moved to ${homes.join()}`, async (t) => {
    const world = await TopicShards.start(t);
    const { events } = world;
    const monitor = world.all.engine(0).monitors.of("global");
    await world.divide("t", [1, 1, 1, 1]);
    await world.done(events.createGroup("g", "t"));
    await world.publish("t", 20);
    const all = { topic: "t", prefix: "" };
    const request = { action: "cancel", filter: { topic: "t" }, perSecond: 10 } as const;
    const { id, createdAt } = await world.done(monitor.startTask(request));
    await world.pass(200);
    await world.done(monitor.setTaskState(id, "paused"));
    await world.done(events.reschedule(all, createdAt + 3_600_000));
    if (homes.length > 2) await world.divide("t", homes);
    else for (const shard of homes) await world.move("t", shard);
    await world.done(monitor.setTaskState(id, "running"));
    await world.rest(5000);
    const { state, matched } = await world.done(monitor.task(id));
    assert.deepEqual([state, matched, await world.done(events.cancel(all))], ["done", 20, 0]);
  });
}
