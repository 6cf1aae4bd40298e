import assert from "node:assert/strict";
import { test } from "node:test";
import { compareValues } from "../../bson/compare.ts";
import { Double, isNumeric } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { toDouble } from "../../bson/arithmetic.ts";
import { accumulatorFactories } from "../expression/value-accumulators.ts";
import { createSlidingAccumulator } from "./sliding-values.ts";

const values: readonly BsonValue[] = Array.from({ length: 300 }, (_, at) => {
  const kinds = [at % 13, BigInt(at), new Double(at % 7), at / 8, null, "x", -at];
  return kinds[((at * at) % 7) % (at < 100 ? 1 : 7)] as BsonValue;
});

test("sliding accumulators give the same results as recomputing each window", () => {
  for (const operator of ["$sum", "$avg", "$min", "$max", "$stdDevPop", "$stdDevSamp"]) {
    const sliding = createSlidingAccumulator(operator);
    assert.ok(sliding);
    const length = 20;
    for (let at = 0; at < values.length; at++) {
      sliding.add(values[at], at);
      if (at >= length) sliding.remove(values[at - length], at - length);
      const anew = accumulatorFactories.get(operator)?.(undefined);
      for (const value of values.slice(Math.max(0, at - length + 1), at + 1)) anew?.add(value);
      const found: BsonValue | undefined = sliding.result();
      const wanted: BsonValue | undefined = anew?.result();
      const isNear =
        isNumeric(found) && isNumeric(wanted)
          ? Math.abs(toDouble(found) - toDouble(wanted)) < 1e-9 * (1 + Math.abs(toDouble(wanted)))
          : compareValues(found, wanted) === 0;
      assert.ok(isNear, `${operator} at ${at}: ${String(found)} instead of ${String(wanted)}`);
      if (operator !== "$sum") continue;
      assert.equal(typeof found, typeof wanted, `type of ${operator} at ${at}`);
    }
  }
});

test("sliding sums return no result for values that cannot be subtracted", () => {
  const sum = createSlidingAccumulator("$sum");
  sum?.add(Number.POSITIVE_INFINITY, 0);
  assert.equal(sum?.result(), undefined);
  sum?.remove(Number.POSITIVE_INFINITY, 0);
  assert.equal(sum?.result(), 0);
  assert.equal(createSlidingAccumulator("$push"), undefined);
});
