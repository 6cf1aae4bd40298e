/** A bucket with indexes and documents, for testing how the planner executes filters. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { BucketCatalog } from "../../src/models/documents/catalog.ts";
import { collectFilterConditions } from "../../src/models/documents/plan/conditions.ts";
import type { FilterConditions } from "../../src/models/documents/plan/conditions.ts";
import { parseFilter } from "../../src/mql/filter/parse-filter.ts";
import { documentsDatabase } from "./documents-database.ts";
import { drainCursor, documentOf } from "./documents-fixture.ts";

type Plain = Readonly<Record<string, unknown>>;

export function filterConditions(filter: Plain): FilterConditions {
  return collectFilterConditions(parseFilter(documentOf(filter)), { context: { now: 0 } });
}

export async function openPlannerFixture(
  t: TestContext,
  keys: readonly Plain[],
  rows: readonly Plain[],
) {
  const database = await documentsDatabase();
  const { engine, documents, session, insert } = database;
  t.after(() => engine.close());
  await documents.createIndexes(
    session.context,
    "b",
    keys.map((key) => ({ key: documentOf(key) })),
  );
  await insert(...rows);
  await session.settled();
  const requestOf = (filter: Plain, sort: Plain = {}, limit?: number) => {
    return { bucket: "b", filter: documentOf(filter), sort: documentOf(sort), limit };
  };
  return {
    ...database,
    bucket: [...new BucketCatalog().list(session.view())][0] ?? assert.fail(),
    async ids(...query: Parameters<typeof requestOf>): Promise<readonly unknown[]> {
      const found = await drainCursor(await documents.find(session.context, requestOf(...query)));
      return found.map((each) => (each as Plain)["_id"]);
    },
    /** Counts the documents that a query returns, and the documents and keys that it examines. */
    async cost(...query: Parameters<typeof requestOf>) {
      const result = await documents.explain(session.context, {
        ...requestOf(...query),
        isRun: true,
      });
      const { documentsReturned = 0, documentsExamined = 0, keysExamined = 0 } = result;
      return { returned: documentsReturned, documents: documentsExamined, keys: keysExamined };
    },
  };
}
