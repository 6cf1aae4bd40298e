import assert from "node:assert/strict";
import { test } from "node:test";
import { numberedDocuments } from "../../../test/support/documents-database.ts";
import { drainCursor, documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { openPlannerFixture } from "../../../test/support/planned-bucket.ts";

const expression = { a: 1, $expr: { $gt: ["$n", 5] } };

// Each case has the transaction's read and another client's concurrent write to document 0.
const cases = [
  ["count", {}, { n: "longer than before" }, "commits"],
  ["count", { n: { $lt: 5 } }, { n: 1 }, "commits"],
  ["count", { n: { $lt: 5 } }, { n: 5 }, "CONFLICT"],
  ["find", { n: { $lt: 5 } }, { n: 1 }, "CONFLICT"],
  ["find", { _id: 0, n: 7 }, { n: 1 }, "commits"],
  ["find", { a: 0, n: 7 }, { a: [1, 2] }, "commits"],
  ["find", { a: { $gt: 2, $lt: 4 }, n: 0 }, { a: [1, 9] }, "CONFLICT"],
  ["find", expression, { n: 9 }, "commits"],
  ["find", expression, { a: 1, n: 9 }, "CONFLICT"],
] as const;

test("a write conflicts with a query only if it can change the result", async (t) => {
  for (const [kind, filter, $set, expected] of cases) {
    const rows = numberedDocuments(3, (id) => ({ a: id, n: 0 }));
    const { engine, documents, update } = await openPlannerFixture(t, [{ a: 1 }], rows);
    const inside = engine.openSession();
    await inside.begin();
    await documents.insert(inside.context, {
      bucket: "b",
      documents: [encodeObject({ _id: 9, a: 9 })],
    });
    const request = { bucket: "b", filter: documentOf(filter) };
    if (kind === "count") await documents.count(inside.context, request);
    else await drainCursor(await documents.find(inside.context, request));
    await update({ _id: 0 }, { $set });
    const committed = inside.commit(inside.transaction ?? assert.fail());
    const outcome = await committed.then(
      () => "commits",
      (error) => error.code,
    );
    assert.equal(outcome, expected, JSON.stringify([kind, filter, $set]));
  }
});

test("multikey flags that two transactions set on different indexes are both kept", async (t) => {
  const { engine, documents, session, ids } = await openPlannerFixture(
    t,
    [{ a: 1 }, { b: 1 }],
    [{}],
  );
  const writers = [engine.openSession(), engine.openSession()];
  for (const [_id, writer] of writers.entries()) {
    await writer.begin();
    const row = { _id, [_id === 0 ? "a" : "b"]: [1, 9] };
    await documents.insert(writer.context, { bucket: "b", documents: [encodeObject(row)] });
  }
  for (const writer of writers) await writer.commit(writer.transaction ?? assert.fail());
  await session.settled();
  const between = { $gt: 2, $lt: 4 };
  assert.deepEqual([await ids({ a: between }), await ids({ b: between })], [[0], [1]]);
});
