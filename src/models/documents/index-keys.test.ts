import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { missingValueKey, encodeOrderedKey } from "../../bson/ordered-key.ts";
import { undefinedValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mongoCodeOf } from "../../mql/mql-error.ts";
import { CompiledIndexRules } from "./bucket-rules.ts";
import { indexFieldsOf } from "./bucket.ts";
import type { Index } from "./bucket.ts";

function rulesOf(key: object, more: Partial<Index> = {}): CompiledIndexRules {
  const given = documentOf({ ...key });
  return new CompiledIndexRules({
    id: 1,
    name: "i",
    key: given,
    fields: indexFieldsOf(given),
    isUnique: false,
    isSparse: false,
    partialFilter: undefined,
    expireAfterSeconds: undefined,
    collation: undefined,
    isHidden: false,
    types: undefined,
    others: undefined,
    state: "ready",
    error: undefined,
    preparesUnique: false,
    hasLongKeys: false,
    ...more,
  });
}

const keyOf = (...values: readonly (BsonValue | undefined)[]): string => {
  return values
    .map((value) => (value === undefined ? missingValueKey : encodeOrderedKey(value)))
    .join("");
};

test("a document has a key for each element of an array", () => {
  const cases: readonly (readonly [object, object, readonly string[]])[] = [
    [{ a: 1 }, { a: 5 }, [keyOf(5)]],
    [{ a: 1 }, {}, [keyOf(undefined)]],
    [{ a: 1 }, { a: [1, 2, 1] }, [keyOf(1), keyOf(2)]],
    [{ a: 1 }, { a: [] }, [keyOf(undefinedValue)]],
    [{ a: 1 }, { a: [[1, 2]] }, [keyOf([1, 2])]],
    [{ "a.b": 1 }, { a: { b: "x" } }, [keyOf("x")]],
    [{ "a.b": 1 }, { a: [{ b: 1 }, { b: [2, 3] }, 4] }, [1, 2, 3, undefined].map((b) => keyOf(b))],
    [{ "a.0": 1 }, { a: [7, 8] }, [keyOf(7)]],
    [{ "a.0": 1 }, { a: [{ 0: 5 }, 8] }, [keyOf(5), keyOf(undefined)]],
    [{ a: 1, b: 1 }, { a: [1, 2], b: 3 }, [keyOf(1, 3), keyOf(2, 3)]],
    [{ "a.b": 1, "a.c": 1 }, { a: [{ b: 1, c: 2 }, { b: 3 }] }, [keyOf(1, 2), keyOf(3, undefined)]],
  ];
  for (const [key, document, expected] of cases) {
    assert.deepEqual(rulesOf(key).keysOf(encodeObject({ ...document })).keys, expected);
  }
});

test("parallel arrays are rejected", () => {
  const { finder } = rulesOf({ a: 1, b: 1 });
  const isParallel = (error: unknown): boolean => mongoCodeOf(error) === 171;
  assert.throws(() => finder.keysOf(encodeObject({ a: [1], b: [2] })), isParallel);
  assert.deepEqual(finder.keysOf(encodeObject({ a: 1, b: [2] })).multikey, [0, 1]);
});

test("sparse and partial indexes exclude documents, and array elements that lack the field", () => {
  const sparse = rulesOf({ "a.b": 1 }, { isSparse: true });
  const keysOf = (fields: object) => sparse.keysOf(encodeObject({ ...fields })).keys;
  assert.deepEqual(keysOf({ c: 1 }), []);
  assert.deepEqual(keysOf({ a: { b: null } }), [keyOf(null)]);
  assert.deepEqual(keysOf({ a: [{ c: 1 }] }), []);
  assert.deepEqual(keysOf({ a: [] }), []);
  assert.equal(keysOf({ a: [{ b: [] }] }).length, 1);
  assert.deepEqual(keysOf({ a: [{ b: 1 }, { c: 1 }] }), [keyOf(1)]);
  const partial = rulesOf({ a: 1 }, { partialFilter: documentOf({ a: { $gt: 5 } }) });
  assert.deepEqual(partial.keysOf(encodeObject({ a: 5 })).keys, []);
  assert.deepEqual(partial.keysOf(encodeObject({ a: 6 })).keys, [keyOf(6)]);
});

test("a typed index accepts only its type, narrower numeric types and null", () => {
  const { finder } = rulesOf({ a: 1 }, { types: [0x12] });
  for (const a of [1, 5n, null]) assert.equal(finder.keysOf(encodeObject({ a })).keys.length, 1);
  assert.throws(() => finder.keysOf(encodeObject({ a: "x" })), /field a has the type string/);
});
