import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../../test/support/documents-database.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../../test/support/planned-bucket.ts";

test("distinct() reads one document for each value of an indexed field", async (t) => {
  const rows = numberedDocuments(1_000, (id) => ({ a: id % 10, b: id % 50 }));
  const { documents, session } = await openPlannerFixture(t, [{ a: 1, b: -1 }], rows);
  const cases = [
    ["a", {}, 10],
    ["b", { a: 3 }, 5],
    ["a", { a: { $gt: 6 } }, 3],
  ] as const;
  for (const [path, filter, count] of cases) {
    const request = { bucket: "b", filter: documentOf(filter), path, distinctPath: path };
    assert.equal((await documents.distinct(session.context, request)).length, count);
    const result = await documents.explain(session.context, { ...request, isRun: true });
    assert.equal(result.documentsExamined, count);
    assert.ok((result.keysExamined ?? Infinity) <= 10 * count);
  }
});

test("distinct() through an index returns null only if a document stores null", async (t) => {
  const { documents, session, insert } = await openPlannerFixture(t, [{ a: 1 }], [{ _id: 0 }]);
  const distinct = () => documents.distinct(session.context, { bucket: "b", path: "a" });
  assert.deepEqual(await distinct(), []);
  await insert({ _id: 1, a: null }, { _id: 2, a: 5n });
  assert.deepEqual(await distinct(), [null, 5n]);
});

test("distinct() reads a document once for all values of its indexed array", async (t) => {
  const values = Array.from({ length: 300 }, (_, n) => n);
  const rows = [
    { _id: 0, a: values },
    { _id: 1, a: [] },
    { _id: 2, a: [5, 300, null] },
  ];
  const { documents, session } = await openPlannerFixture(t, [{ a: 1 }], rows);
  const request = { bucket: "b", path: "a", distinctPath: "a" };
  const found = await documents.distinct(session.context, request);
  assert.deepEqual(found.toSorted(), [null, ...values, 300].toSorted());
  const result = await documents.explain(session.context, { ...request, isRun: true });
  assert.equal(result.documentsExamined, 3);
});
