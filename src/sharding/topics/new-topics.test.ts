import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/spread-topics.ts";
import { sleep } from "../../ports/sleep.ts";

test("new topics go to the shards with the fewest, with their events and consumers", async (t) => {
  const world = await TopicShards.start(t, { balancer: "new" });
  const rest = () => world.all.until(sleep(world.all.time, 1_500));
  const { inbox } = await world.subscribe({ topic: "awaited", group: "g", batchSize: 1 }, 2);
  const topics = ["a", "b", "c", "d"];
  const events = topics.map((topic) => ({ topic, id: "1", payload: "x" }));
  await world.done(world.events.publishBatch(events));
  await rest();
  assert.deepEqual(topics.map((topic) => world.shardOf(topic)), [0, 1, 2, 0]);
  await world.publish("awaited", 1);
  await rest();
  await world.publish("awaited", 1, { from: 1 });
  await world.done(world.events.settleEncoded(inbox.deliveries[0]?.deliveryId ?? "", { ok: true }));
  await world.create("manual", 0);
  await rest();
  assert.deepEqual([world.shardOf("awaited"), world.shardOf("manual")], [1, 0]);
  assert.deepEqual([inbox.ids, inbox.told], [["awaited-0", "awaited-1"], []]);
});

test("a new topic stays for a RESP transaction that has named it", async (t) => {
  const world = await TopicShards.start(t, { balancer: "new" });
  const client = world.all.connect(1);
  await world.publish("first", 1);
  await world.done(client.pipeline("BEGIN", "EVENT.PUBLISH t 1 IN 0 x"));
  await world.publish("t", 1);
  await world.all.until(sleep(world.all.time, 300));
  assert.equal(await world.done(client.call("COMMIT")), "OK");
});
