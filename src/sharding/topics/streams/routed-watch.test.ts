import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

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
