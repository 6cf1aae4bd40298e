import assert from "node:assert/strict";
import { test } from "node:test";
import type { BsonValue } from "../../bson/types.ts";
import {
  checkElementCount,
  checkStringLength,
  checkValueSize,
  IncrementalValueSizeChecker,
  ExpressionIterationBudget,
} from "./expression-limits.ts";

test("ExpressionIterationBudget limits the iterations per document if the expression has loops", () => {
  const work = new ExpressionIterationBudget();
  work.count(1e9);
  work.expectLoop();
  work.begin();
  work.count(9_999_999);
  work.countCopies(10);
  assert.throws(() => work.count(), /needs more than 10000000 steps/);
  work.begin();
  work.count();
});

test("values that no document could hold are refused", () => {
  let value: BsonValue = "x".repeat(1000);
  const steps = new IncrementalValueSizeChecker("$reduce");
  for (let at = 0; at < 10; at++) {
    value = [value, value];
    steps.check(value);
    assert.equal(checkValueSize(value, "$let"), value);
  }
  for (let at = 0; at < 10; at++) value = [value, value];
  const large = value;
  assert.throws(() => checkValueSize(large, "$let"), /Result of \$let is larger/);
  assert.throws(() => steps.check(large), /Result of \$reduce is larger/);
  assert.throws(() => checkElementCount(5_000_001, "$range"), /\$range would use too much memory/);
  assert.throws(() => checkStringLength(2 ** 27, "$concat"), /Result of \$concat is larger/);
});
