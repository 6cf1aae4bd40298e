import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";

const rows = numberedDocuments(1_000, (id) => ({ a: id % 2, b: id % 100, c: id }));

test("a merge reads only as many entries as the limit needs", async (t) => {
  const { ids, cost } = await openPlannerFixture(t, [{ b: 1, c: -1 }], rows);
  const query = [{ b: { $in: [3, 50] } }, { c: -1 }, 3] as const;
  assert.deepEqual(await ids(...query), [950, 903, 850]);
  assert.ok((await cost(...query)).keys <= 5);
});

test("a branch with two indexes is read through the shorter one", async (t) => {
  const { cost } = await openPlannerFixture(t, [{ a: 1 }, { b: 1 }, { c: 1 }], rows);
  const { returned, documents } = await cost({ $or: [{ a: 1, b: { $gt: 97 } }, { c: 0 }] });
  assert.equal(returned, 11);
  assert.ok(documents <= 25, String(documents));
});

test("a source with more rows but far fewer candidates wins, at a bounded cost", async (t) => {
  const { cost } = await openPlannerFixture(t, [{ b: 1 }, { c: 1, b: 1 }], rows);
  const filter = { b: { $in: [7, 8] }, c: { $gt: 850 } };
  const alone = await cost(filter);
  const inBranch = await cost({ $or: [filter, { _id: -1 }] });
  assert.deepEqual([alone.returned, inBranch.returned], [2, 2]);
  for (const { documents } of [alone, inBranch]) assert.ok(documents <= 6, String(documents));
  const { keys } = await cost({ b: 7, c: { $gt: 300 } });
  assert.ok(keys < 200, String(keys));
});
