import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";

test("deliveries of any size can be acknowledged through another process", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  await world.publish("t", 30);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 99, batchSize: 9 }, 1);
  assert.equal(new Set(inbox.ids).size, 30);
  const other = world.eventsAt(2);
  for (const { deliveryId } of inbox.deliveries) {
    assert.deepEqual(other.topicOfDelivery(deliveryId), { topic: "t", namespace: "global" });
    assert.equal(await world.done(other.extendEncoded(deliveryId, 5_000)), 5_000);
    await world.done(other.settleEncoded(deliveryId, { ok: true }));
  }
  const [group] = await world.done(world.events.getGroup("g"));
  assert.deepEqual([...(group?.lag.values() ?? [])], [0, 0, 0]);
  assert.equal((await world.done(world.all.engine(0).stats())).subscriptions, 1);
  const real = inbox.deliveries[0]?.deliveryId ?? "";
  for (const id of ["", "no id", "A".repeat(48), `${real.slice(0, 20)}${"A".repeat(12)}`]) {
    await assert.rejects(world.done(other.settleEncoded(id, { ok: true })), { code: "NOT_FOUND" });
  }
});

test("a subscriber on another shard is warned of a mistyped topic, unless permissions hide topics", async (t) => {
  const world = await TopicShards.start(t);
  await world.publish("orders", 1);
  const { subscription, inbox } = await world.subscribe({ topic: "ordres" }, 1);
  assert.match(subscription.warning ?? "", /did you mean orders/);
  const limited = world.eventsAt(1).withTopics(() => false);
  const opened = await world.done(limited.subscribeEncoded({ topic: "ordres" }, inbox));
  assert.equal(opened.warning, undefined);
});

test("deliveries and acknowledgements bypass the meta shard", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const { inbox, subscription } = await world.subscribe({ topic: "t", group: "g" }, 2);
  world.all.processes[0]?.clock.pause();
  await world.done(world.eventsAt(2).publish({ topic: "t", id: "1", payload: "x" }));
  await world.pass(20);
  assert.deepEqual(inbox.ids, ["1"]);
  await world.done(subscription.ack(inbox.deliveries[0]?.deliveryId ?? ""));
});

test("an acknowledgement waits for a restart of the meta shard", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 1);
  const other = world.eventsAt(2);
  const take = other.takeEncoded({ topic: "t", group: "g", count: 1, waitMs: 1_000 });
  const id = (await world.done(take.taken))[0]?.deliveryId ?? "";
  world.all.kill(0);
  await world.pass(20);
  assert.deepEqual(other.topicOfDelivery(id), { topic: "t", namespace: "global" });
  const acknowledged = other.settleEncoded(id, { ok: true });
  await world.done(Promise.all([acknowledged, world.all.open(0)]));
  assert.equal(await world.done(world.events.eventState("t", "t-0")), "acknowledged");
});

test("any process reads new, divided and whole topics, and needs no meta shard for the last", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("divided", [0, 1]);
  await world.create("workflow.w", 1);
  for (const topic of ["divided", "workflow.w"]) await world.publish(topic, 4, { in: 60_000 });
  const other = world.eventsAt(2);
  assert.equal((await world.done(other.listPending({ topic: "divided" }))).items.length, 4);
  assert.equal(await world.done(other.get("new", "1")), undefined);
  world.all.processes[0]?.clock.pause();
  assert.equal(
    (await world.done(other.result("workflow.w", "workflow.w-0", { waitMs: 5 })))?.state,
    "pending",
  );
  assert.equal(await world.done(other.getRun({ topic: "workflow.w", id: "none" })), undefined);
});

test("listings and hints that pass through the meta shard name only visible topics", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("orders", 1);
  await world.create("secrets", 2);
  const limited = world.eventsAt(1).withTopics((topic) => topic !== "secrets");
  assert.deepEqual(
    (await world.done(limited.listTopics())).map(({ topic }) => topic),
    ["orders"],
  );
  const typo = { topic: "secrest", ids: ["1"] };
  await assert.rejects(world.done(world.eventsAt(1).cancel(typo)), /did you mean secrets/);
  assert.equal(await world.done(limited.cancel(typo)), 0);
});

for (const process of [1, 2]) {
  test(`a replay in process ${process} fails instead of ending early when its topic moves`, async (t) => {
    const world = await TopicShards.start(t, { delayMsMax: 3 });
    await world.create("t", 1);
    await world.publish("t", 3);
    const replay = (topic: string) =>
      world.eventsAt(process).replay({ topic, speed: 1 })[Symbol.asyncIterator]();
    await assert.rejects(world.done(replay("missing").next()), { code: "NOT_FOUND" });
    const events = replay("t");
    assert.equal((await world.done(events.next())).done, false);
    await world.move("t", 0);
    await assert.rejects(world.done(events.next()), { code: "UNAVAILABLE" });
  });
}
