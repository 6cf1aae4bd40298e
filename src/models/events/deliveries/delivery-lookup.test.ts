import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("the id of a cancelled event does not match the same offset in another partition", async (t) => {
  const world = await TopicShards.start(t, { count: 1 });
  const { events } = world;
  await world.done(events.configureTopic("t", { partitions: 2 }));
  const options = { topic: "t", group: "g", credits: 2, handlers: 2, batchSize: 1 };
  const { inbox, subscription } = await world.subscribe(options);
  const ack = (at: number) => world.done(subscription.ack(inbox.deliveries[at]?.deliveryId ?? ""));
  for (const id of ["a0", "a1", "b0", "b1"]) {
    const meta = { partition_key: id.slice(0, 1) };
    await world.done(events.publish({ topic: "t", id, payload: "x", meta }));
    await world.pass(20);
    if (id === "a0") await ack(0);
  }
  await world.done(events.cancel({ topic: "t", ids: ["a1"] }));
  await world.pass(20);
  assert.deepEqual(inbox.ids, ["a0", "a1", "b0", "b1"]);
  await assert.rejects(ack(1), { code: "NOT_FOUND" });
  assert.equal(await world.done(events.eventState("t", "b1")), "running");
});
