import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { documentOf, encodeObject } from "../../../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { toDescendingKey, encodeOrderedKey } from "../../../bson/ordered-key.ts";
import { BsonDate, BsonRegex, maxKey, minKey, undefinedValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import {
  intersectKeyRanges,
  invertRangeKeyEncoding,
  mergeRanges,
  keyRangesOf,
} from "./key-ranges.ts";
import type { RowRange } from "../rows.ts";

const isIn = (key: string, ranges: readonly RowRange[]): boolean => {
  return ranges.some(({ start, end }) => start <= key && key < end);
};

const plain = [null, true, false, 0, 1, -1, 2.5, 5n, Number.NaN, Number.POSITIVE_INFINITY];
const texts = ["", "a", "ab", "b", "é", "a\0b"];
const others = [new BsonDate(0), new BsonDate(5), minKey, maxKey, undefinedValue];
const documents = [documentOf({ a: 1 }), documentOf({})];
const values: readonly BsonValue[] = [
  ...plain,
  ...texts,
  ...others,
  ...documents,
  new BsonRegex("^a", ""),
];

test("keyRangesOf() includes all matching values, and exact ranges include no others", () => {
  const operators = ["$eq", "$gt", "$gte", "$lt", "$lte", "$in", "$type", "$regex"];
  let looked = 0;
  for (const operator of operators) {
    for (const value of operator === "$type" ? ["string", "number", "date"] : values) {
      // The filter compiler rejects this condition.
      if (value === undefinedValue || (value instanceof BsonRegex && operator !== "$in")) continue;
      const isPattern = typeof value === "string" && !value.includes("\0");
      if (operator === "$regex" && !isPattern) continue;
      const isList = operator === "$in";
      const condition = new Map<string, BsonValue>([[operator, isList ? [value, 1] : value]]);
      const filter = compileFilter(new Map([["f", condition]]), { now: 0 });
      const found = keyRangesOf(filter.node);
      if (found === undefined) continue;
      for (const other of values) {
        const isMatch = filter.matches(encodeObject({ f: other }));
        const isFound = isIn(encodeOrderedKey(other), found.ranges);
        const shown = `${operator} ${String(value)} for ${String(other)}`;
        if (isMatch) assert.ok(isFound, shown);
        else if (found.isExact) assert.ok(!isFound, shown);
        const isInOther = isIn(
          toDescendingKey(encodeOrderedKey(other)),
          invertRangeKeyEncoding(found.ranges),
        );
        assert.equal(isInOther, isFound, `${shown} in the opposite order`);
        looked++;
      }
    }
  }
  assert.ok(looked > 1_000);
});

test("mergeRanges() and intersectKeyRanges() compute the union and the intersection of ranges", () => {
  const letters = fc.string({ unit: fc.constantFrom("a", "b", "c"), minLength: 1, maxLength: 3 });
  const range = fc.tuple(letters, letters).map(([start, end]) => ({ start, end }));
  const ranges = fc.array(
    range.filter(({ start, end }) => start < end),
    { maxLength: 4 },
  );
  const property = fc.property(ranges, ranges, letters, (one, other, key) => {
    const all = mergeRanges([...one, ...other]);
    assert.equal(isIn(key, all), isIn(key, one) || isIn(key, other));
    for (const [at, { start }] of all.entries()) {
      assert.ok(at === 0 || (all[at - 1]?.end ?? "") < start);
    }
    const [a, b] = [one, other].map((each) => {
      return { ranges: mergeRanges(each), arePoints: false, isExact: true };
    });
    assert.ok(a && b);
    assert.equal(isIn(key, intersectKeyRanges(a, b).ranges), isIn(key, one) && isIn(key, other));
  });
  fc.assert(property);
});

test("keyRangesOf() reads only the beginning of a large value", () => {
  const value = documentOf({ list: Array.from({ length: 20_000 }, (_, at) => at) });
  const before = cpuWorkMeter.done;
  const keys = keyRangesOf({ kind: "compare", path: "a", operator: "eq", value });
  assert.ok(cpuWorkMeter.done - before < 1_000);
  assert.ok(keys?.isExact === false && isIn(encodeOrderedKey(value), keys.ranges));
});

test("keyRangesOf() gives up on a $in whose keys take too long to encode", () => {
  const rangesOfList = (length: number) => {
    const list = Array.from({ length }, (_, at) => new Map([["a", `${at}`.padEnd(1_000)]]));
    return keyRangesOf({ kind: "in", path: "v", values: list, regexes: [] })?.ranges.length;
  };
  assert.deepEqual([rangesOfList(1_000), rangesOfList(1_100)], [1_000, undefined]);
});

test("the ranges of a large $in are computed once for each kind of index field", () => {
  const numbers = Array.from({ length: 2_000 }, (_, n) => n);
  const { node } = compileFilter(documentOf({ a: { $in: [...numbers, [-1]] } }), { now: 0 });
  const scalar = keyRangesOf(node, { isScalar: true });
  assert.equal(keyRangesOf(node, { isScalar: true }), scalar);
  assert.deepEqual([scalar?.ranges.length, keyRangesOf(node)?.ranges.length], [2_001, 2_002]);
});
