import assert from "node:assert/strict";
import { test } from "node:test";
import { compareValues } from "../../bson/compare.ts";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { BsonDate, BsonSymbol, toBsonDouble, maxKey, minKey, ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import { compileComparisonTest } from "./compare-test.ts";
import type { CompareOperator } from "./filter-node.ts";
import { MISSING_TYPE } from "./value-test.ts";

const holds: Readonly<Record<CompareOperator, (order: number) => boolean>> = {
  eq: (order) => order === 0,
  gt: (order) => order > 0,
  gte: (order) => order >= 0,
  lt: (order) => order < 0,
  lte: (order) => order <= 0,
};
const operators = Object.keys(holds) as readonly CompareOperator[];

/** The values to compare with each other, grouped by type class. */
const classes: readonly (readonly BsonValue[])[] = [
  [1, 2n, toBsonDouble(2), 2.5, 2n ** 53n + 1n, 2 ** 53, parseDecimal("0.1") ?? 0, 0.1, -0, 0],
  ["", "a", "ab", "B", "\uffee", "\u{1f600}", new BsonSymbol("a")],
  [new BsonDate(-1), new BsonDate(1.7e12)],
  [new ObjectId("0".repeat(24)), new ObjectId(`${"0".repeat(23)}1`)],
  [true, false],
  [new Map([["a", 1]]), new Map([["a", 2]])],
  [[1, 2], [2]],
];

function isMatch(operator: CompareOperator, value: BsonValue, wanted: BsonValue): boolean {
  const { bytes, type, at } = encodeValue(value);
  return compileComparisonTest({ operator, value: wanted })(bytes, type, at);
}

test("compileComparisonTest() compares values of one class only", () => {
  for (const operator of operators) {
    for (const own of classes) {
      for (const value of own) {
        for (const wanted of classes.flat()) {
          const isRight = own.includes(wanted) && holds[operator](compareValues(value, wanted));
          assert.equal(isMatch(operator, value, wanted), isRight, `${value} ${operator} ${wanted}`);
        }
      }
    }
  }
});

test("NaN is equal to itself, and neither above nor below other numbers", () => {
  const numbers = [Number.NaN, parseDecimal("NaN") ?? 0, 1, parseDecimal("0.1") ?? 0];
  for (const [wanted, found] of [
    [Number.NaN, { eq: 2, gt: 0, gte: 2, lt: 0, lte: 2 }],
    [1, { eq: 1, gt: 0, gte: 1, lt: 1, lte: 2 }],
  ] as const) {
    for (const operator of operators) {
      const count = numbers.filter((value) => isMatch(operator, value, wanted)).length;
      assert.equal(count, found[operator], `${operator} ${wanted}`);
    }
  }
});

test("null is equal to missing, and everything is between MinKey and MaxKey", () => {
  const isMissing = (operator: CompareOperator, value: BsonValue) => {
    return compileComparisonTest({ operator, value })(Buffer.alloc(0), MISSING_TYPE, 0);
  };
  assert.deepEqual(
    operators.filter((each) => isMissing(each, null)),
    ["eq", "gte", "lte"],
  );
  assert.deepEqual(
    operators.filter((each) => isMissing(each, 1)),
    [],
  );
  assert.deepEqual(
    operators.filter((each) => isMatch(each, "x", minKey)),
    ["gt", "gte"],
  );
  assert.deepEqual(
    operators.filter((each) => isMatch(each, "x", maxKey)),
    ["lt", "lte"],
  );
  assert.deepEqual(
    operators.filter((each) => isMatch(each, maxKey, maxKey)),
    ["eq", "gte", "lte"],
  );
});
