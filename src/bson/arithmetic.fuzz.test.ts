import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { round, toDecimal, toDouble } from "./arithmetic.ts";
import { quantizeDecimal } from "./decimal-arithmetic.ts";
import type { RoundingMode } from "./decimal-arithmetic.ts";
import { decimalToDouble, packDecimal128 } from "./decimal.ts";

const doubles = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true, min: -1e17, max: 1e17 }),
  fc.integer({ min: -99_999, max: 99_999 }).map((value) => value / 8),
  fc.integer({ min: -99_999, max: 99_999 }).map((value) => value / 1000),
);

test("round() gives the same result for a double and for its decimal form", () => {
  const modes = fc.constantFrom<RoundingMode>("even", "cut", "floor", "ceil");
  fc.assert(
    fc.property(doubles, modes, fc.integer({ min: -3, max: 16 }), (value, mode, places) => {
      const exact = quantizeDecimal(toDecimal(value, 34), -places, mode);
      const expected = exact.kind === "nan" ? value : decimalToDouble(packDecimal128(exact));
      const result = toDouble(round(value, mode, places) ?? 0);
      // An int32 keeps its type, which has no -0.
      assert.equal(result + 0, expected + 0);
    }),
    { numRuns: 5_000 },
  );
});
