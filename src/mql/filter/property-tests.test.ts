import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { Binary, bsonTypes, toBsonDouble } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import {
  compileBitsTest,
  compileModTest,
  compileSizeTest,
  compileTypeTest,
} from "./property-tests.ts";
import { MISSING_TYPE } from "./value-test.ts";
import type { ValueTest } from "./value-test.ts";

function holds(condition: ValueTest, value: BsonValue): boolean {
  const { bytes, type, at } = encodeValue(value);
  return condition(bytes, type, at);
}

test("compileModTest() truncates fractions and keeps the sign", () => {
  const isRest = (rest: bigint) => compileModTest({ by: 4n, rest });
  const decimal = parseDecimal("6.7") ?? 0;
  for (const value of [2, 6n, 2.9, toBsonDouble(10), decimal]) assert.ok(holds(isRest(2n), value));
  assert.ok(holds(isRest(-2n), -6));
  assert.ok(holds(compileModTest({ by: 2n ** 62n, rest: 1n }), 2n ** 62n + 1n));
  for (const value of [-6, "2", Number.NaN, 1e300]) assert.ok(!holds(isRest(2n), value));
});

test("compileBitsTest() takes numbers with their sign, and binary data", () => {
  const cases: readonly (readonly [value: BsonValue, found: string])[] = [
    [0b1010, "allSet anySet"],
    [0b0010, "anySet anyClear"],
    [0, "allClear anyClear"],
    [-1n, "allSet anySet"],
    [new Binary(0, Buffer.from([0b1000])), "anySet anyClear"],
    [1.5, ""],
    ["x", ""],
  ];
  for (const [value, found] of cases) {
    const operators = (["allSet", "allClear", "anySet", "anyClear"] as const).filter((operator) => {
      return holds(compileBitsTest({ operator, positions: [1, 3] }), value);
    });
    assert.equal(operators.join(" "), found, String(value));
  }
  assert.ok(holds(compileBitsTest({ operator: "allSet", positions: [200] }), -1));
});

test("compileSizeTest() and compileTypeTest() look at the value alone", () => {
  assert.ok(holds(compileSizeTest(2), [1, [2, 3]]));
  assert.ok(holds(compileSizeTest(0), []));
  assert.ok(!holds(compileSizeTest(1), "x"));
  const isText = compileTypeTest(new Set([bsonTypes.string]));
  assert.ok(holds(isText, "x"));
  assert.ok(!isText(Buffer.alloc(0), MISSING_TYPE, 0));
});
