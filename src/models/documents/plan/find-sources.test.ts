import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { parseFilter } from "../../../mql/filter/parse-filter.ts";
import { choosePlan } from "./choose-plan.ts";

test("each branch of an $or is planned with the enclosing conditions", async (t) => {
  const rows = numberedDocuments(600, (id) => ({ tenant: id % 3, name: id % 50, mail: id % 100 }));
  const { cost } = await openPlannerFixture(
    t,
    [
      { tenant: 1, name: 1 },
      { tenant: 1, mail: 1 },
    ],
    rows,
  );
  const two = await cost({ tenant: 1, $or: [{ name: 7 }, { mail: 8 }] });
  assert.deepEqual([two.returned, two.documents], [6, 6]);
  const pairs = numberedDocuments(300, () => ({})).map((_, at) => ({ tenant: 0, mail: at + 90 }));
  const many = await cost({ $or: pairs });
  assert.deepEqual([many.returned, many.documents], [20, 20]);
});

test("an $or with too many branches to plan uses an index on a path that all compare", async (t) => {
  const rows = numberedDocuments(45, (id) => ({ a: id % 2 === 0 ? id : [id, -1], b: id % 3 }));
  const { cost, ids } = await openPlannerFixture(t, [{ a: 1 }], rows);
  for (const length of [6_000, 7_000]) {
    const branches = Array.from({ length }, (_, n) => ({ b: 0, a: 15 + n }));
    const found = await cost({ $or: branches });
    assert.deepEqual([found.returned, found.documents], [10, 30]);
    // Only the array of document 3 has an element for each comparison.
    const more = await ids({ $or: [...branches, { a: { $lte: -1, $eq: 3 }, b: 0 }] });
    assert.deepEqual([more.length, more.includes(3)], [11, true]);
  }
});

test("a long $or finds the documents of a branch that lacks the indexed path", async (t) => {
  const rows = numberedDocuments(10, (id) => ({ a: id, b: id }));
  const { ids } = await openPlannerFixture(t, [{ a: 1 }], rows);
  const branches = Array.from({ length: 7_000 }, (_, n) => ({ a: 9 + n, b: 9 }));
  assert.deepEqual(await ids({ $or: [...branches, { b: 2, a: { $ne: 7 } }] }), [2, 9]);
});

test("planning a huge filter takes bounded work, and the result is still correct", async (t) => {
  const rows = numberedDocuments(3, (id) => ({ a: id, b: id }));
  const { ids, bucket } = await openPlannerFixture(t, [{ a: 1, b: 1 }, { b: 1 }], rows);
  const values = Array.from({ length: 5_000 }, (_, at) => at + 2);
  const filters = [
    { a: { $in: values }, $or: values.map((b) => ({ b, _id: b })) },
    { $and: values.map((a) => ({ a: { $lte: a, $gte: 2 } })) },
  ];
  for (const given of filters) {
    const filter = parseFilter(documentOf(given));
    const before = cpuWorkMeter.done;
    choosePlan({ bucket, filter, collation: undefined });
    assert.ok(cpuWorkMeter.done - before < 1_500_000);
    assert.deepEqual(await ids(given), [2]);
  }
});

test("a partial index that starts with the sort field is a source even without bounds", async (t) => {
  const rows = numberedDocuments(600, (id) => ({ a: id, ...(id % 20 === 0 ? { rare: id } : {}) }));
  const { cost, documents, session } = await openPlannerFixture(t, [{ a: 1 }], rows);
  const partialFilter = documentOf({ rare: { $exists: true } });
  await documents.createIndexes(session.context, "b", [
    { key: documentOf({ a: 1, b: 1 }), partialFilter },
  ]);
  await session.settled();
  const found = await cost({ rare: { $gte: 500 } }, { a: 1 }, 10);
  assert.deepEqual([found.returned, found.documents], [5, 30]);
});
