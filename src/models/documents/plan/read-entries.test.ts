import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";
import { BsonDate } from "../../../bson/types.ts";

test("a scan seeks past entries that fail the bounds of a later field, in both directions", async (t) => {
  const rows = numberedDocuments(1_000, (id) => ({ a: id % 5, b: Math.floor(id / 5) }));
  const { ids, cost } = await openPlannerFixture(t, [{ a: 1, b: -1 }], rows);
  const filter = { a: { $gt: 1 }, b: 100 };
  assert.deepEqual(await ids(filter, { a: 1 }), [502, 503, 504]);
  assert.deepEqual(await ids(filter, { a: -1 }), [504, 503, 502]);
  for (const a of [1, -1]) assert.ok((await cost(filter, { a })).keys < 70);
});

test("a descending key that ends with ff can be followed by another field", async (t) => {
  const at = new BsonDate(255);
  const { ids } = await openPlannerFixture(t, [{ at: -1, b: 1 }], [{ _id: 0, at, b: 1 }]);
  assert.deepEqual(await ids({ at, b: 1 }), [0]);
});

test("a scan seeks past entries whose value fails a predicate, in both directions", async (t) => {
  const rows = numberedDocuments(1_000, (id) => ({ a: id < 3 ? 2 * id + 1 : 2 * (id % 4) }));
  const filter = { a: { $mod: [2, 1] } };
  for (const direction of [1, -1]) {
    const { ids, cost } = await openPlannerFixture(t, [{ a: direction }], rows);
    assert.deepEqual(await ids(filter, { a: 1 }), [0, 1, 2]);
    assert.deepEqual(await ids(filter, { a: -1 }), [2, 1, 0]);
    for (const a of [1, -1]) assert.ok((await cost(filter, { a })).keys < 70);
  }
});
