import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";
import { BucketCatalog } from "../catalog.ts";
import { trySingleRangePlan } from "./single-range-plan.ts";

test("trySingleRangePlan() handles only single-field queries that an index answers exactly", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  const indexes = [
    { key: documentOf({ a: 1, b: 1 }) },
    { key: documentOf({ a: 1 }) },
    { key: documentOf({ down: -1 }) },
    { key: documentOf({ list: 1 }) },
    { key: documentOf({ rare: 1 }), isSparse: true },
    { key: documentOf({ part: 1 }), partialFilter: documentOf({ a: 1 }) },
    { key: documentOf({ folded: 1 }), collation: documentOf({ locale: "en", strength: 2 }) },
  ];
  await documents.createIndexes(session.context, "b", indexes);
  await insert(...numberedDocuments(2, (id) => ({ a: id, list: [id] })));
  const plan = (filter: object, sort?: object, hint?: string): string | undefined => {
    const [bucket] = new BucketCatalog().list(session.view());
    const request = {
      filter: documentOf({ ...filter }),
      sort: sort && documentOf({ ...sort }),
      hint,
    };
    const found = trySingleRangePlan(bucket ?? assert.fail(), request);
    return found && `${found.index?.name ?? "_id_"}${found.isReversed ? " reversed" : ""}`;
  };
  assert.equal(plan({ a: 1 }), "a_1");
  assert.equal(plan({ a: { $gte: 1, $lt: 5 } }, { a: -1 }), "a_1 reversed");
  assert.equal(plan({}, { down: 1 }), "down_-1 reversed");
  assert.equal(plan({ _id: { $gt: 1 } }, { _id: 1 }), "_id_");
  assert.equal(plan({ rare: "x" }), "rare_1");
  assert.equal(plan({}, { a: 1 }, "a_1"), "a_1");
  const others: readonly Parameters<typeof plan>[] = [
    [{}],
    [{ a: 1, b: 1 }],
    [{ a: 1 }, { b: 1 }],
    [{ a: null }],
    [{ a: { $in: [1] } }],
    [{ a: { $gt: 1, $lt: 0 } }],
    [{ a: "x".repeat(1_000) }],
    [{ list: 1 }],
    [{}, { rare: 1 }],
    [{ part: 1 }],
    [{ folded: "x" }],
    [{ $or: [] }],
    [{ a: 1 }, undefined, "a_1_b_1"],
    [{ _id: 1 }, undefined, "a_1"],
  ];
  for (const each of others) assert.equal(plan(...each), undefined, JSON.stringify(each));
  await engine.close();
});
