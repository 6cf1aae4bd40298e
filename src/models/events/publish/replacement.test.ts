import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";

const dayMs = 24 * 3_600_000;

test("replace finds an event whose id was forgotten, because it is due so late", async (t) => {
  const db = await EngineFixture.start(t, { topic: { dedupTtlMs: dayMs } });
  const at = db.now + 30 * dayMs;
  for (const id of ["a", "b"]) await db.publish(id, at);
  await db.advance(20 * dayMs);
  const event = db.event("a", at + 1000, { payload: "new" });
  assert.equal((await db.events.publish(event, { replace: true })).replaced, "pending");
  const { items } = await db.events.listPending({ topic: "t" });
  assert.deepEqual(
    items.map(({ id, at: due }) => [id, due - at]),
    [
      ["b", 0],
      ["a", 1000],
    ],
  );
});

test("replace leaves events of other topics with the same id alone", async (t) => {
  const db = await EngineFixture.start(t);
  const at = db.now + 1000;
  await db.publish("a", at);
  const elsewhere = db.event("a", at, { topic: "other" });
  const batch = await db.events.publishBatch([elsewhere, db.event("b", at)], { replace: true });
  assert.deepEqual([batch.published, batch.replaced], [2, 0]);
  assert.equal((await db.events.listPending({ topic: "t" })).items.length, 2);
});
