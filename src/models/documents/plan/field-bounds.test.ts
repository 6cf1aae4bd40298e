import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";

test("conditions on arrays bound one entry only if they hold for one element", async (t) => {
  const { ids, cost } = await openPlannerFixture(
    t,
    [{ "x.a": 1, "x.b": 1 }],
    [
      {
        _id: 0,
        x: [
          { a: 1, b: 1 },
          { a: 2, b: 2 },
        ],
      },
      { _id: 1, x: [{ a: 1, b: 2 }] },
      { _id: 2, x: [{ a: [0, 9] }] },
    ],
  );
  assert.deepEqual(await ids({ "x.a": 1, "x.b": 2 }), [0, 1]);
  const { returned, documents } = await cost({ x: { $elemMatch: { a: 1, b: 2 } } });
  assert.deepEqual([returned, documents], [1, 1]);
  assert.deepEqual(await ids({ x: { $elemMatch: { a: { $gt: 3, $lt: 5 } } } }), [2]);
});

test("a range on a field of one element is one range until that field has an array", async (t) => {
  const rows = numberedDocuments(100, (id) => ({ x: [{ a: id }, { a: id + 100 }] }));
  const { ids, cost, insert } = await openPlannerFixture(t, [{ "x.a": 1 }], rows);
  const filter = { x: { $elemMatch: { a: { $gt: 98, $lt: 101 } } } };
  assert.deepEqual(await cost(filter), { returned: 2, documents: 2, keys: 2 });
  await insert({ _id: 100, x: [{ a: [0, 999] }] });
  assert.deepEqual(new Set(await ids(filter)), new Set([0, 99, 100]));
});
