import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";

const ids = Array.from({ length: 60 }, (_, at) => `e${at}`);

for (const homes of [[0], [1], [1, 2]]) {
  test(`a transaction's publishes on shards ${homes} share blocks and keep their order`, async (t) => {
    const world = await TopicShards.start(t);
    await (homes.length > 1 ? world.divide("t", homes) : world.create("t", must(homes[0])));
    await world.create("u", 0);
    const committed = world.transact(async (events) => {
      await events.publish({ topic: "u", id: "u", payload: "x" });
      for (const id of [...ids, "e0", "e30"]) await events.publish({ topic: "t", id, payload: id });
      await events.cancel({ topic: "t", ids: ["e7"] });
    });
    await world.done(committed);
    assert.ok(world.blockCounts().every((count) => count <= 3));
    await world.all.restart(must(homes[0]));
    const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 100 });
    await world.pass(100);
    const expected = ids.filter((id) => id !== "e7");
    if (homes.length === 1) assert.deepEqual(inbox.ids, expected);
    else assert.deepEqual(inbox.ids.toSorted(), expected.toSorted());
  });
}
