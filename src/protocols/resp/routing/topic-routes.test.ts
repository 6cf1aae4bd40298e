import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { seeds } from "../../../../test/support/torture.ts";

const publish = (id: number): string[] => ["EVENT.PUBLISH", "t", `${id}`, "IN", "0", "x"];

test("a pipeline shares records on its topic's shard, and needs no meta shard", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const client = world.all.connect(2);
  world.all.processes[0]?.clock.pause();
  const before = world.all.engine(1).durableRows.index;
  await world.done(Promise.all(Array.from({ length: 100 }, (_, n) => client.call(publish(n)))));
  assert.ok(world.all.engine(1).durableRows.index - before < 10);
  const taken = await world.done(client.call(["EVENT.TAKE", "t", "GROUP", "g"]));
  const [id = ""] = /[\w-]{48}/.exec(String(taken)) ?? [];
  assert.equal(String(await world.done(client.call(["EVENT.ACK", id]))), "1");
});

for (const seed of seeds(1, 30)) {
  test(`a pipeline keeps its order while its topic moves, seed ${seed}`, async (t) => {
    const world = await TopicShards.start(t, { seed, delayMsMax: 3 });
    const { all } = world;
    await world.create("t", 1);
    const client = all.connect(all.random.below(3));
    const sent: Promise<unknown>[] = [];
    const cancelled: Promise<unknown>[] = [];
    for (let n = 0; n < 200; n++) {
      const shard = all.random.below(3);
      if (n % 20 === 0) all.shards(0).moveTopic({ namespace: "global", topic: "t", shard });
      sent.push(client.call(publish(n)));
      if (n % 2 === 1) cancelled.push(client.call(["EVENT.CANCEL", "t", `${n}`]));
      await world.pass(all.random.below(4));
    }
    const offsets = (await world.done(Promise.all(sent))).map((reply) => {
      return Number(/offset\D+(\d+)/.exec(String(reply))?.[1]);
    });
    assert.deepEqual(offsets, [...offsets.keys()]);
    assert.equal((await world.done(Promise.all(cancelled))).join(""), "1".repeat(100));
  });
}
