import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../../test/support/documents-fixture.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { CompiledIndexRules } from "../bucket-rules.ts";
import type { Bucket, Index } from "../bucket.ts";
import { defaultBucketSettings } from "../catalog.ts";
import { newIndexFromDefinition } from "../define-index.ts";
import type { IndexDefinition } from "../define-index.ts";
import { indexAccessPaths } from "./access-path.ts";
import { collectFilterConditions } from "./conditions.ts";

const place = { id: 1, namespaceId: 0, name: "b", uuid: Buffer.alloc(16) };
const state = { settings: defaultBucketSettings, indexes: [], isRemoved: false, hasLongIds: false };
const bucket: Bucket = { ...place, ...state };

/** Summarizes the access path as "points/bound ranges", or returns "none". */
function pathOf(key: object, filter: object, more: Partial<IndexDefinition & Index> = {}): string {
  const defined = newIndexFromDefinition(bucket, { key: documentOf({ ...key }), ...more });
  assert.ok(defined);
  const rules = new CompiledIndexRules({ ...defined, id: 1, state: "ready", ...more } as Index);
  const conditions = collectFilterConditions(
    compileFilter(documentOf({ ...filter }), { now: 0 }).node,
  );
  const wanted = { conditions, sort: undefined, collation: undefined, hasLongIds: false };
  const [path] = indexAccessPaths(rules, wanted);
  if (path === undefined) return "none";
  return `${path.pointFields}/${path.boundFields} ${path.ranges.length}`;
}

test("index fields bound the scan up to the first field without an equality", () => {
  const key = { a: 1, b: -1, c: 1 };
  assert.equal(pathOf(key, { a: 1, b: 2, c: 3 }), "3/3 1");
  assert.equal(pathOf(key, { a: 1, b: { $gt: 2 }, c: 3 }), "1/2 1");
  assert.equal(pathOf(key, { a: { $in: [1, 2] }, b: { $in: [1, 2, 3] } }), "2/2 6");
  assert.equal(pathOf(key, { b: 2, c: 3 }), "0/0 1");
  const many = Array.from({ length: 40 }, (_, at) => at);
  assert.equal(pathOf(key, { a: { $in: many }, b: { $in: many } }), "1/1 40");
});

test("sparse and partial indexes are used only if they contain all matches", () => {
  const sparse = { isSparse: true };
  assert.equal(pathOf({ a: 1 }, { b: 1 }, sparse), "none");
  assert.equal(pathOf({ a: 1 }, { a: null }, sparse), "none");
  assert.equal(pathOf({ a: 1 }, { a: 1 }, sparse), "1/1 1");
  const partial = { partialFilter: documentOf({ b: { $gt: 5 } }) };
  assert.equal(pathOf({ a: 1 }, { a: 1 }, partial), "none");
  assert.equal(pathOf({ a: 1 }, { a: 1, b: { $gt: 4 } }, partial), "none");
  assert.equal(pathOf({ a: 1 }, { a: 1, b: 6 }, partial), "1/1 1");
  assert.equal(pathOf({ a: 1 }, { a: 1 }, { state: "building" }), "none");
  assert.equal(pathOf({ a: 1 }, { a: 1 }, { isHidden: true }), "none");
});
