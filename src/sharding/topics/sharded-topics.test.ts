import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { must } from "../../base/assert.ts";

test("a RESP transaction changes topics on their shards, from any process", async (t) => {
  const world = await TopicShards.start(t);
  const [own, , far] = world.all.keys();
  const ways = [
    ["MULTI", "EXEC"],
    ["BEGIN", "COMMIT"],
  ] as const;
  const cases = [0, 1].flatMap((door) =>
    [own, far].flatMap((key) => ways.map((way) => ({ door, key, way }))),
  );
  for (const [n, { door, key, way }] of cases.entries()) {
    const client = world.all.connect(door);
    const from = `from${n}`;
    const to = `to${n}`;
    await world.create(from, 1);
    await world.create(to, 2);
    await world.publish(from, 1);
    const { inbox } = await world.subscribe({ topic: from, group: "g" });
    const commands = [
      [way[0]],
      ["EVENT.ACK", must(inbox.deliveries[0]).deliveryId],
      ["SET", key, `${n}`],
      ["EVENT.PUBLISH", to, "next", "IN", "0", "x"],
      [way[1]],
    ];
    for (const words of commands) await world.done(client.call(words));
    const states = [
      world.events.eventState(from, `${from}-0`),
      world.events.eventState(to, "next"),
    ];
    assert.deepEqual(await world.done(Promise.all(states)), ["acknowledged", "ready"], `Case ${n}`);
    assert.deepEqual([world.shardOf(from), world.shardOf(to), inbox.notifications], [1, 2, []]);
  }
});

test("if a topic's shard is down, nothing of a MULTI is done", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  world.all.kill(1);
  const client = world.all.connect(0);
  const [key] = world.all.keys();
  for (const words of [["MULTI"], ["SET", key, "1"], ["EVENT.CANCEL", "t", "1"]]) {
    await world.done(client.call(words));
  }
  assert.match(String(await world.all.until(client.call("EXEC"), 500)), /Shard 1 is not running/);
  assert.equal(await world.done(world.all.engine(0).keys.get(key)), undefined);
});

test("neither a single command nor a transaction of the library moves a topic", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 3);
  assert.equal(
    String(await world.done(world.all.connect(2).call(["EVENT.CANCEL", "t", "t-0"]))),
    "1",
  );
  assert.equal(world.shardOf("t"), 1);
  const conversation = world.all.engine(0).converse();
  await world.done(conversation.begin());
  await world.done(conversation.eventsIn("global").cancel({ topic: "t", prefix: "t" }));
  await world.done(conversation.commit("token"));
  assert.equal(await world.done(world.events.eventState("t", "t-2")), undefined);
  assert.equal(world.shardOf("t"), 1);
});

test("a shard that is down is reported with its last statistics", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 3, { in: 60_000 });
  const pending = async () => (await world.done(world.all.engine(0).stats())).eventsPending;
  assert.equal(await pending(), 3);
  world.all.kill(1);
  assert.equal(await pending(), 3);
});

for (const isOldRouter of [false, true]) {
  test(`during an upgrade, transactions use shard 0, old router: ${isOldRouter}`, async (t) => {
    const world = await TopicShards.start(t);
    const { all } = world;
    const topics = ["begin", "multi", "spread", "library", "source", "dead"];
    for (const topic of topics) await world.create(topic, 2);
    for (const shard of [0, 1, 2]) {
      all.shards(shard).links.supports = () => false;
    }
    // The process then sends its commands as the previous release does.
    if (isOldRouter) all.shards(1).links.shardSupports = () => false;
    const publish = (topic: string): string => `EVENT.PUBLISH ${topic} 1 IN 0 x`;
    const commands = [
      ["BEGIN", publish("begin"), "COMMIT"],
      ["MULTI", publish("multi"), "EXEC"],
      ["MULTI", `SET ${all.keyOn(1)} 1`, publish("spread"), "EXEC"],
    ];
    await world.done(all.connect(1).pipeline(...commands.flat()));
    await world.done(world.transact((tx) => tx.publish({ topic: "library", id: "1", payload: 1 })));
    await world.done(world.events.setFailurePolicy("source", { deadLetterTopic: "dead" }));
    assert.equal((await world.done(all.engine(0).stats())).eventsReady, 4);
    assert.deepEqual(
      topics.filter((topic) => world.shardOf(topic) !== 0),
      [],
    );
  });
}
