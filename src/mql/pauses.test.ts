import assert from "node:assert/strict";
import { test } from "node:test";
import { bson } from "../../test/support/documents-fixture.ts";
import { cpuWorkMeter } from "../base/work-meter.ts";
import { compileExpression } from "./expression/compile-expression.ts";
import type { ValueOrMissing } from "./expression/scope.ts";
import { computeYieldingIfSlow, withYieldingEnabled } from "./pauses.ts";
import type { SharedMemoryBudget } from "./query-context.ts";

function paused(
  expression: unknown,
  memory?: SharedMemoryBudget,
): { value: ValueOrMissing; work: number } {
  const { evaluate } = compileExpression(bson(expression), { now: 0 });
  const start = cpuWorkMeter.done;
  const steps = computeYieldingIfSlow((document) => evaluate(document), new Map());
  for (;;) {
    const { done, value } = withYieldingEnabled(memory, () => steps.next());
    if (done === true) return { value, work: cpuWorkMeter.done - start };
  }
}

test("the limit of steps applies only where an expression cannot pause", () => {
  const one = { $size: { $slice: ["$$all", "$$this", 1] } };
  const long = { $sum: { $map: { input: { $range: [0, 1_000] }, in: one } } };
  const expression = { $let: { vars: { all: { $range: [0, 700_000] } }, in: long } };
  assert.equal(paused(expression).value, 1_000);
  const direct = compileExpression(bson(expression), { now: 0 });
  assert.throws(() => direct.evaluate(new Map()), /needs more than 10000000 steps/);
});

test("$reduce appends to its array in linear time", () => {
  const count = 50_000;
  const body = { $concatArrays: ["$$value", ["$$this"], [[0]]] };
  const all = { $reduce: { input: { $range: [0, count] }, initialValue: [-1], in: body } };
  const { value, work } = paused({ $size: all });
  assert.equal(value, 2 * count + 1);
  assert.ok(work < 50 * count, `${work} units`);
});

test("a constant that takes long is not computed by the compiler", () => {
  const start = cpuWorkMeter.done;
  const count = 1_000_000;
  const sorted = { $sortArray: { input: { $range: [0, count] }, sortBy: -1 } };
  assert.ok(compileExpression(bson(sorted), { now: 0 }).isConstant);
  assert.ok(cpuWorkMeter.done - start < count / 2);
});

test("intermediate values count against the memory of all queries", () => {
  let held = 0;
  const memory = {
    hold: (bytes: number) => assert.ok((held += bytes) < 20_000_000, "full"),
    release: (bytes: number) => void (held -= bytes),
  };
  const part = (at: number) => ({ $range: [at, 100_000] });
  const sizes = Array.from({ length: 20 }, (_, at) => ({ $size: part(at) }));
  assert.equal(paused({ $min: sizes }, memory).value, 99_981);
  assert.equal(held, 0);
  const parts = Array.from({ length: 40 }, (_, at) => part(at));
  assert.throws(() => paused({ $size: [parts] }, memory), /full/);
});
