import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDecimal } from "../bson/decimal-text.ts";
import { Binary, BsonDate, BsonRegex, toBsonDouble, minKey, Timestamp } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";
import { formatFieldForError, formatValueForError } from "./format-value-for-error.ts";

const cases: readonly (readonly [value: BsonValue | undefined, shown: string])[] = [
  [undefined, "MISSING"],
  [null, "null"],
  ['a"b', String.raw`"a\"b"`],
  [5, "5"],
  [5n, "5"],
  [toBsonDouble(5), "5.0"],
  [-0, "-0.0"],
  [1e10, "10000000000.0"],
  [1.5, "1.5"],
  [0.1 + 0.2, "0.3"],
  [1e-5, "1e-05"],
  [1.7976931348623157e308, "1.797693134862316e+308"],
  [Number.NaN, "nan.0"],
  [Number.NEGATIVE_INFINITY, "-inf"],
  [parseDecimal("1.50") ?? null, "1.50"],
  [new BsonDate(7), "new Date(7)"],
  [new BsonRegex("a", "i"), "/a/i"],
  [new Timestamp(1, 2), "Timestamp(1, 2)"],
  [new Binary(0, Buffer.from([10])), "BinData(0, 0A)"],
  [new Binary(4, Buffer.alloc(16, 1)), 'UUID("01010101-0101-0101-0101-010101010101")'],
  [minKey, "MinKey"],
  [[1, ["x"]], '[ 1, [ "x" ] ]'],
  [[], "[]"],
  [new Map(), "{}"],
  [new Map([["a", new Map([["b", true]])]]), "{ a: { b: true } }"],
];

test("formatValueForError() shows values as MongoDB's messages do", () => {
  for (const [value, shown] of cases) assert.equal(formatValueForError(value), shown);
  assert.equal(formatFieldForError("a", "x"), 'a: "x"');
});

test("formatValueForError() truncates long values", () => {
  assert.ok(formatValueForError("x".repeat(10_000)).length < 300);
  assert.ok(formatValueForError(Array.from({ length: 10_000 }, (_, at) => at)).endsWith("…"));
});
