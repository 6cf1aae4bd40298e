import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";

test("reading a deleted topic returns nothing instead of an error", async (t) => {
  const world = await TopicShards.start(t, { count: 1 });
  await world.publish("t", 1);
  const { id } = world.model(0).catalog.get("t");
  const { local: own } = world.all.engine(0).monitors;
  const read = () => {
    const all = [own.topics([id]), own.life(id, "t-0"), own.search([id], { topic: "t" })] as const;
    return world.done(Promise.all(all));
  };
  const [[standing], life, page] = await read();
  assert.deepEqual(
    [standing?.published, life?.whereabouts?.state, page.items.length],
    [1, "ready", 1],
  );
  await world.done(world.events.deleteTopic("t"));
  assert.deepEqual(await read(), [
    [undefined],
    undefined,
    { items: [], scanned: 0, complete: true },
  ]);
});
