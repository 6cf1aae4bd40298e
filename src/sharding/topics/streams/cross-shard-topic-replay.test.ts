import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

test("a replay arrives in pages, and fails with a clear error if its topic moves", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 2_500);
  const read = async (onEvent: (count: number) => unknown) => {
    let count = 0;
    for await (const { id } of world.events.replay({ topic: "t" })) {
      assert.equal(id, `t-${count}`);
      await onEvent(++count);
    }
    return count;
  };
  assert.equal(await world.done(read(() => {})), 2_500);
  let goOn = (): void => {};
  const paused = read((count) => count === 1 && new Promise<void>((resolve) => (goOn = resolve)));
  await world.pass(50);
  await world.move("t", 2);
  goOn();
  await assert.rejects(world.done(paused), /Replay ended: its topic has moved/);
});

test("the partitions of a divided topic are replayed in time order, at a common pace", async (t) => {
  const world = await TopicShards.start(t);
  await world.divide("t", [0, 1, 2, 1]);
  const { time } = world.all;
  const events = Array.from({ length: 2_500 }, (_, n) => {
    return { topic: "t", id: `e${n}`, payload: "x", at: time.now() + 3_000_000 - 1_000 * n };
  });
  await world.done(world.events.publishBatch(events));
  const read = async (options: { count?: number; speed?: number }) => {
    const seen: [string, number][] = [];
    for await (const { id } of world.events.replay({ topic: "t", ...options })) {
      seen.push([id, time.now()]);
    }
    return seen;
  };
  const ids = (await world.done(read({}))).map(([id]) => id);
  assert.deepEqual(ids, events.map(({ id }) => id).toReversed());
  const times = (await world.done(read({ count: 5, speed: 10 }))).map(([, at]) => at);
  assert.deepEqual(
    times.map((at) => at - (times[0] ?? 0)),
    [0, 100, 200, 300, 400],
  );
});
