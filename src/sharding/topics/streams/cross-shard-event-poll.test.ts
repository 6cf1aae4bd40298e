import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a take keeps waiting across moves, and its deliveries stay with its client", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  const take = (waitMs: number) =>
    world.events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs });
  const waiting = take(Infinity);
  const cancelled = take(60_000);
  await world.move("t", 1);
  await world.move("t", 2);
  cancelled.cancel();
  assert.deepEqual(await world.done(cancelled.taken), []);
  await world.publish("t", 1);
  const [delivery] = await world.done(waiting.taken);
  await world.move("t", 0);
  await world.pass(20_000);
  assert.deepEqual(await world.done(take(0).taken), []);
  assert.equal(
    await world.done(world.events.settleEncoded(delivery?.deliveryId ?? "", { ok: true })),
    1,
  );
});

test("a take from a divided topic uses all shards, and never exceeds its count", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2]);
  const take = (count: number, waitMs: number) => {
    return world.events.takeEncoded({ topic: "t", group: "g", count, waitMs });
  };
  const waiting = take(1, 60_000);
  const cancelled = take(1, 60_000);
  await world.pass(20);
  cancelled.cancel();
  assert.deepEqual(await world.done(cancelled.taken), []);
  await world.publish("t", 30);
  assert.equal((await world.done(waiting.taken)).length, 1);
  await world.pass(20);
  const most = await world.done(take(25, 0).taken);
  const rest = await world.done(take(25, 0).taken);
  assert.deepEqual([most.length, rest.length], [25, 4]);
  assert.ok([...most, ...rest].every(({ attempt }) => attempt === 1));
  assert.deepEqual(await world.done(take(1, 50).taken), []);
});
