import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";

test("a union is sorted by its entries, and reads documents only for entries without sort keys", async (t) => {
  const rows = numberedDocuments(300, (id) =>
    id < 297 ? { a: id, b: id % 100 } : { b: id - 200, c: 1 },
  );
  const { ids, cost, insert } = await openPlannerFixture(t, [{ a: 1, b: 1 }, { c: 1 }], rows);
  const query = [{ $or: [{ a: { $gte: 100 } }, { c: 1 }] }, { b: -1, _id: 1 }, 4] as const;
  assert.deepEqual(await ids(...query), [199, 299, 198, 298]);
  assert.ok((await cost(...query)).documents <= 3 + 4);
  await insert({ _id: 300, c: [1], d: 0 }, { _id: 301, c: 1, b: [0, 500] });
  assert.deepEqual(await ids(...query), [301, 199, 299, 198]);
});

test("the index on the sort field is tried first if sorting entries would read many documents", async (t) => {
  const rows = numberedDocuments(1_000, (id) => ({ a: id, b: id % 2, c: id }));
  const { cost } = await openPlannerFixture(t, [{ a: 1 }, { b: 1 }], rows);
  const filter = { c: { $gt: 150 }, $or: [{ a: { $gt: 990 } }, { b: 1 }] };
  const { returned, documents } = await cost(filter, { a: 1 }, 5);
  assert.equal(returned, 5);
  assert.ok(documents <= 160, String(documents));
});

test("sorting a union reads a document once, however many branches have it", async (t) => {
  const rows = numberedDocuments(100, (id) => ({ a: id, b: id, ...(id < 20 && { c: 1, d: 1 }) }));
  const indexes = [{ a: 1, b: 1 }, { c: 1 }, { d: 1 }];
  const { ids, cost } = await openPlannerFixture(t, indexes, rows);
  const query = [{ $or: [{ a: { $gte: 98 } }, { c: 1 }, { d: 1 }] }, { b: -1 }, 4] as const;
  assert.deepEqual(await ids(...query), [99, 98, 19, 18]);
  assert.equal((await cost(...query)).documents, 20 + 4);
});
