import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";

test("the pump continues in later ticks, and serves the highest priority first", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 200);
  await db.publish("urgent", db.now, { priority: 9 });
  const { ids } = await db.subscribe();
  assert.deepEqual(ids, ["urgent", ...Array.from({ length: 200 }, (_, n) => `e${n}`)]);
});
