import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { BucketCatalog } from "../catalog.ts";
import { choosePlan } from "./choose-plan.ts";
import { executeReadPlan, candidateIdKeys } from "./scan.ts";

test("scans pause and return each document once", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  await insert(...numberedDocuments(1_000, (id) => ({ a: [id, id + 1, id + 2] })));
  await session.settled();
  const view = session.view();
  const bucket = [...new BucketCatalog().list(view)][0] ?? assert.fail();
  const cases = [
    [{ a: { $gte: 10, $lt: 600 } }, 592],
    [{ _id: { $lt: 602 } }, 602],
    [{ $or: [{ a: 5 }, { a: 6 }] }, 4],
  ] as const;
  for (const [query, expected] of cases) {
    const filter = compileFilter(documentOf(query), { now: 0 });
    const { read } = choosePlan({ bucket, filter: filter.node, collation: undefined });
    const counts = { keys: 0, documents: 0 };
    const found = [...executeReadPlan(read, { view, bucketId: bucket.id, filter, counts })];
    const rows = found.filter((each) => each !== undefined);
    assert.equal(new Set(rows.map((row) => row.toString("hex"))).size, rows.length);
    assert.equal(rows.length, expected);
    assert.equal(found.length > rows.length, expected > 100);
    if (read.kind !== "path" || !read.path.isCovered) continue;
    const steps = [...candidateIdKeys(read, { view, bucketId: bucket.id, counts })];
    assert.equal(steps.filter((each) => each !== undefined).length, expected);
  }
  await engine.close();
});
