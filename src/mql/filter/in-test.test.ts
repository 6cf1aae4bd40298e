import assert from "node:assert/strict";
import { test } from "node:test";
import { areEqual } from "../../bson/compare.ts";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { BsonSymbol, toBsonDouble, minKey, ObjectId } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import { makeCollation } from "../make-collation.ts";
import { compileMembershipTest } from "./in-test.ts";
import { MISSING_TYPE } from "./value-test.ts";

const numbers: readonly BsonValue[] = [1, 2n, toBsonDouble(1), 1.5, Number.NaN, 0.1, 2 ** 53];
const largeNumbers: readonly BsonValue[] = [2n ** 53n, 2n ** 53n + 1n, parseDecimal("0.1") ?? 0];
const others: readonly BsonValue[] = ["", "a", "é", new BsonSymbol("a"), null, true, minKey, [1]];
const ids = ["ab".repeat(12), "cd".repeat(12)].map((hex) => new ObjectId(hex));
const values = [...numbers, ...largeNumbers, ...others, ...ids, new Map([["a", "x"]])];

test("compileMembershipTest() finds the values that are equal to one of the list", () => {
  for (const [at, wanted] of values.entries()) {
    const list = [wanted, values[(at * 7 + 3) % values.length] as BsonValue];
    const isFound = compileMembershipTest(list);
    for (const value of values) {
      const { bytes, type, at: start } = encodeValue(value);
      const isRight = list.some((each) => areEqual(each, value));
      assert.equal(isFound(bytes, type, start), isRight, `${value} in ${list}`);
    }
    assert.equal(isFound(Buffer.alloc(0), MISSING_TYPE, 0), list.includes(null));
  }
});

test("compileMembershipTest() uses the collation, also for nested strings", () => {
  const isFound = compileMembershipTest(["A", new Map([["a", "X"]])], makeCollation(insensitive));
  const found = ["a", "A", "b", new Map([["a", "x"]]), ["a"]].map((value) => {
    const { bytes, type, at } = encodeValue(value);
    return isFound(bytes, type, at);
  });
  assert.deepEqual(found, [true, true, false, true, false]);
});

const insensitive = new Map<string, BsonValue>([
  ["locale", "en"],
  ["strength", 2],
]);
