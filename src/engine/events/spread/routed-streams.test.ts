import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/spread-topics.ts";

test("a take waits through moves, and what it took stays with its client", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  const take = (waitMs: number) =>
    world.events.takeEncoded({ topic: "t", group: "g", count: 1, waitMs });
  const [waiting, cancelled] = [take(Infinity), take(60_000)];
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

test("a replay comes in pages, and says so if its topic moves", async (t) => {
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

test("a watch follows its topic, and ends with it", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 0);
  const told: string[] = [];
  const watcher = {
    notice: ({ id }: { id: string }) => told.push(id),
    ended: () => told.push("end"),
  };
  world.all.engine(0).monitors.of("global").watch("t", watcher);
  for (const shard of [0, 1, 2]) {
    await world.move("t", shard);
    await world.publish("t", 1, { from: shard });
  }
  await world.done(world.events.deleteTopic("t"));
  await world.pass(20);
  assert.deepEqual(told, ["t-0", "t-1", "t-2", "end"]);
});
