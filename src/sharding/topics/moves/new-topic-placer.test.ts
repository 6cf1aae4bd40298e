import assert from "node:assert/strict";
import { test } from "node:test";
import { Inbox, TopicShards } from "../../../../test/support/sharded-topics.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { sleep } from "../../../ports/sleep.ts";

test("new topics go to the chosen shards, with their events and consumers", async (t) => {
  const world = await TopicShards.start(t, { balancer: "new" });
  const rest = () => world.all.until(sleep(world.all.time, 1_500));
  const { inbox } = await world.subscribe({ topic: "awaited", group: "g", batchSize: 1 }, 2);
  const topics = ["a", "b", "c", "d"];
  const events = topics.map((topic) => ({ topic, id: "1", payload: "x" }));
  await world.done(world.events.publishBatch(events));
  assert.deepEqual(
    topics.map((topic) => world.shardOf(topic)),
    [0, 1, 2, 0],
  );
  await world.publish("awaited", 1);
  assert.equal(world.shardOf("awaited"), 1);
  await world.publish("awaited", 1, { from: 1 });
  await world.done(world.events.settleEncoded(inbox.deliveries[0]?.deliveryId ?? "", { ok: true }));
  await world.create("manual", 0);
  await rest();
  assert.deepEqual([world.shardOf("awaited"), world.shardOf("manual")], [1, 0]);
  assert.deepEqual([inbox.ids, inbox.notifications], [["awaited-0", "awaited-1"], []]);
});

test("a RESP transaction finds a topic that was created after it was named", async (t) => {
  const world = await TopicShards.start(t, { balancer: "new" });
  const client = world.all.connect(1);
  await world.publish("first", 1);
  await world.done(client.pipeline("BEGIN", "EVENT.PUBLISH t 1 IN 0 x"));
  await world.publish("t", 1);
  await world.all.until(sleep(world.all.time, 300));
  assert.equal(await world.done(client.call("COMMIT")), "OK");
});

test("a topic is on its shard at the first reply, whatever has created it", async (t) => {
  const world = await TopicShards.start(t, { balancer: "new" });
  const { events } = world;
  const client = world.all.connect(1);
  const moved: string[] = [];
  world.all.shards(0).placer.shardForNew = () => 2;
  world.all.shards(0).topics.onMoved = ({ topic }) => moved.push(topic);
  const calls: Record<string, (topic: string) => Promise<unknown>> = {
    publish: (topic) => world.eventsAt(1).publish({ topic, id: "1", payload: "x" }),
    configure: (topic) => events.configureTopic(topic, { partitions: 7 }),
    resp: (topic) => client.call(`EVENT.PUBLISH ${topic} 1 IN 0 x`),
    multi: (topic) => client.pipeline("MULTI", `EVENT.PUBLISH ${topic} 1 IN 0 x`, "EXEC"),
    transact: (topic) => world.transact((tx) => tx.publish({ topic, id: "1", payload: "x" })),
    schedule: (topic) => events.schedule({ topic, name: "s", cron: "* * * * *", payload: "x" }),
  };
  for (const [topic, create] of Object.entries(calls)) {
    assert.equal(await world.done(create(topic).then(() => world.shardOf(topic))), 2, topic);
  }
  assert.deepEqual(moved, ["multi", "transact", "schedule"]);
  await assert.rejects(world.done(events.publish({ topic: "invalid", id: "", payload: "x" })));
  assert.equal(world.model(0).catalog.find("invalid"), undefined);
});

for (const seed of seeds(1, 30)) {
  test(`calls that race with a new topic succeed in their order, seed ${seed}`, async (t) => {
    const world = await TopicShards.start(t, { seed, balancer: "new", delayMsMax: 3 });
    const { random, time } = world.all;
    const soon = () => sleep(time, random.below(8)).then(() => world.eventsAt(random.below(3)));
    for (const topic of "abcdefghi") {
      const inbox = new Inbox();
      const events = world.eventsAt(random.below(3));
      const publish = async (n: number): Promise<number> => {
        await sleep(time, 2 * n);
        const event = { topic, id: `${n}`, payload: "x", meta: { partition_key: "k" } };
        return (await events.publish(event)).offset;
      };
      const [offsets] = await world.done(
        Promise.all([
          Promise.all([0, 1, 2, 3, 4, 5].map(publish)),
          soon().then((at) => at.subscribeEncoded({ topic, group: "g", credits: 9 }, inbox)),
          soon().then((at) => at.takeEncoded({ topic, group: "h", count: 1, waitMs: 900 }).taken),
        ]),
      );
      await world.rest(50);
      assert.deepEqual([offsets.join(""), inbox.ids.join("")], ["012345", "012345"]);
    }
  });

  test(`a topic whose creation was interrupted can be used, seed ${seed}`, async (t) => {
    const world = await TopicShards.start(t, { seed, balancer: "new", delayMsMax: 3 });
    const { all } = world;
    for (const topic of "abcdefghi") {
      world.events.publish({ topic, id: `${topic}-0`, payload: "x" }).catch(() => {});
      await world.done(sleep(all.time, all.random.below(6)));
      await all.restart(all.random.below(3), "power loss");
      await world.publish(topic, 1);
    }
    assert.equal((await world.done(all.engine(0).stats())).eventsReady, 9);
  });
}
