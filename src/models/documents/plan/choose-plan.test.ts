import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { compileSort } from "../../../mql/compile-sort.ts";
import { BucketCatalog } from "../catalog.ts";
import type { AccessPath } from "./access-path.ts";
import { choosePlan } from "./choose-plan.ts";
import type { ReadPlan } from "./scan.ts";

function shownPath({ rules, pointFields, order, isCovered }: AccessPath): string {
  const name = rules?.index.name ?? "_id_";
  return [name, pointFields, ...(order ? [order] : []), ...(isCovered ? ["all"] : [])].join(" ");
}

function shown(read: ReadPlan): string {
  if (read.kind === "path") return shownPath(read.path);
  if (read.kind === "merge") return `merge(${read.paths.map(shownPath).join(", ")})`;
  if ("parts" in read) return `${read.kind}(${read.parts.map(shown).join(", ")})`;
  if (read.kind !== "race") return read.kind;
  const inOrder = read.inOrder.map(shownPath);
  return `race(${[...read.sources.map(shown), ...inOrder].join(", ")})`;
}

async function fixture(keys: readonly object[]) {
  const { engine, documents, session, insert } = await documentsDatabase();
  const wanted = keys.map((key) => ({ key: documentOf({ ...key }) }));
  await documents.createIndexes(session.context, "b", wanted);
  await insert(...numberedDocuments(4, (id) => ({ a: id, b: id, c: id, list: [id, id + 1] })));
  await session.settled();
  const plan = (filter: object, sort?: object, limit?: number): string => {
    const [bucket] = new BucketCatalog().list(session.view());
    const context = { now: 0 };
    const { node } = compileFilter(documentOf({ ...filter }), context);
    const fields = sort && compileSort(documentOf({ ...sort }), context).fields;
    const request = { bucket: bucket ?? assert.fail(), filter: node, collation: undefined };
    return shown(choosePlan({ ...request, context, sort: fields, limit }).read);
  };
  return { engine, plan };
}

test("choosePlan() keeps every source that may be the shortest", async () => {
  const { engine, plan } = await fixture([{ a: 1 }, { b: 1 }, { a: 1, c: 1 }]);
  const cases = [
    [{ _id: 5, a: 1 }, "document"],
    [{ a: 1, b: 5 }, "race(a_1 1, b_1 1)"],
    [{ a: 1, c: 5 }, "a_1_c_1 2 all"],
    [{ b: { $gte: 98 } }, "b_1 0 all"],
    [{ b: { $ne: 98 } }, "b_1 0 all"],
    [{ b: null }, "b_1 1 all"],
    [{ b: { $exists: false } }, "b_1 1"],
    [{ $expr: { $eq: [5, "$b"] } }, "b_1 1"],
    [{ d: 1 }, "_id_ 0"],
    [{ b: { $all: [] } }, "union()"],
    [{ $or: [{ b: 5 }, { b: 7 }] }, "b_1 1 all"],
    [{ $or: [{ b: 5 }, { _id: 7 }] }, "union(b_1 1 all, _id_ 1 all)"],
    [{ $or: [{ b: 5 }, { d: 7 }] }, "_id_ 0"],
    [{ $and: [{ $or: [{ b: 5 }] }, { d: 7 }] }, "b_1 1"],
    [{ a: 1, $or: [{ b: 5 }, { c: 7 }] }, "race(union(b_1 1, a_1_c_1 2 all), a_1 1)"],
  ] as const;
  for (const [filter, expected] of cases) assert.equal(plan(filter), expected);
  await engine.close();
});

test("choosePlan() finds the sources that are in the order of the sort", async () => {
  const { engine, plan } = await fixture([{ b: 1 }, { a: 1, c: -1 }, { c: 1 }, { list: 1 }]);
  assert.equal(plan({}, { c: -1 }, 5), "c_1 0 reverse all");
  assert.equal(plan({ a: 1 }, { c: -1 }, 5), "a_1_c_-1 1 forward all");
  assert.equal(plan({ a: 1 }, { a: -1, c: -1 }, 5), "a_1_c_-1 1 forward all");
  assert.equal(plan({ b: 5 }, { c: 1 }, 5), "race(b_1 1 all, c_1 0 forward)");
  assert.equal(plan({ b: 5 }, { c: 1 }), "b_1 1 all");
  assert.equal(plan({ b: 5 }, { _id: -1 }), "b_1 1 reverse all");
  const part = "a_1_c_-1 1 reverse all";
  assert.equal(plan({ a: { $in: [1, 2] } }, { c: 1 }, 5), `merge(${part}, ${part})`);
  assert.equal(plan({}, { list: 1 }, 5), "list_1 0 forward all");
  assert.equal(plan({ list: 1 }, { list: 1 }, 5), "list_1 1 all");
  assert.equal(plan({}, { _id: -1 }), "_id_ 0 reverse all");
  await engine.close();
});
