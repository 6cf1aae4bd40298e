import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { withIndex } from "./bucket.ts";
import type { Bucket } from "./bucket.ts";
import { defaultBucketSettings } from "./catalog.ts";
import { newIndexFromDefinition } from "./define-index.ts";
import type { IndexDefinition } from "./define-index.ts";

const place = { id: 1, namespaceId: 0, name: "b", uuid: Buffer.alloc(16) };
const state = { settings: defaultBucketSettings, indexes: [], isRemoved: false, hasLongIds: false };
const empty: Bucket = { ...place, ...state };

function define(key: object, more: Partial<IndexDefinition> = {}, bucket = empty) {
  return newIndexFromDefinition(bucket, { key: documentOf({ ...key }), ...more });
}

test("newIndexFromDefinition() names an index after its key", () => {
  const cases = [
    [{ a: 1 }, "a_1"],
    [{ "a.b": -1, c: "hashed" }, "a.b_-1_c_hashed"],
  ] as const;
  for (const [key, name] of cases) assert.equal(define(key)?.name, name);
  assert.equal(define({ _id: 1 }), undefined);
  assert.equal(define({ _id: -1 })?.name, "_id_-1");
});

test("newIndexFromDefinition() rejects the definitions that MongoDB rejects", () => {
  const partialFilter = documentOf({ a: 1 });
  const cases: readonly (readonly [object, Partial<IndexDefinition>, number])[] = [
    [{}, {}, 67],
    [{ a: 0 }, {}, 67],
    [{ a: "nope" }, {}, 67],
    [{ "a..b": 1 }, {}, 67],
    [{ $a: 1 }, {}, 67],
    [{ a: 1 }, { name: "_id_" }, 67],
    [{ a: 1, b: 1 }, { expireAfterSeconds: 5 }, 67],
    [{ a: 1 }, { expireAfterSeconds: -1 }, 67],
    [{ a: 1 }, { partialFilter, isSparse: true }, 67],
    [Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`f${at}`, 1])), {}, 67],
  ];
  for (const [key, more, code] of cases) {
    assert.throws(
      () => define(key, more),
      (error) => mongoCodeOf(error) === code,
      String(key),
    );
  }
});

test("newIndexFromDefinition() detects existing and conflicting indexes", () => {
  const index = define({ a: 1 }, { isUnique: true });
  const bucket = withIndex(empty, { ...(index ?? assert.fail()), id: 2 });
  assert.equal(define({ a: 1 }, { isUnique: true }, bucket), undefined);
  const codeOf = (key: object, more: Partial<IndexDefinition>): number | undefined => {
    try {
      define(key, more, bucket);
      return undefined;
    } catch (error) {
      return mongoCodeOf(error);
    }
  };
  assert.equal(codeOf({ a: 1 }, {}), 86);
  assert.equal(codeOf({ a: 1 }, { isUnique: true, expireAfterSeconds: 5 }), 85);
  assert.equal(codeOf({ a: 1 }, { isUnique: true, name: "x" }), 85);
  assert.equal(codeOf({ b: 1 }, { name: "a_1" }), 86);
  assert.equal(codeOf({ a: -1 }, {}), undefined);
});
