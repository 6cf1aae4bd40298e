import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { formatPlainDecimal, stringifyIfNumber } from "./number-text.ts";

test("formatPlainDecimal() writes plain decimals without an exponent", () => {
  const cases: readonly (readonly [number | bigint, string])[] = [
    [5, "5"],
    [-0, "0"],
    [-0.25, "-0.25"],
    [1e21, "1000000000000000000000"],
    [-1.5e22, "-15000000000000000000000"],
    [1e-7, "0.0000001"],
    [-1.25e-8, "-0.0000000125"],
    [2n ** 64n, "18446744073709551616"],
  ];
  for (const [value, text] of cases) assert.equal(formatPlainDecimal(value), text);
  for (const value of [Number.NaN, Number.POSITIVE_INFINITY]) {
    assert.throws(() => formatPlainDecimal(value), { code: "INVALID_ARGUMENT" });
  }
});

test("formatPlainDecimal() is read back as the same number", () => {
  const finite = fc.double({ noDefaultInfinity: true, noNaN: true });
  fc.assert(
    fc.property(finite, (value) => {
      const text = formatPlainDecimal(value);
      assert.match(text, /^-?\d+(?:\.\d+)?$/);
      assert.equal(Number(text), value + 0);
    }),
  );
});

test("stringifyIfNumber() leaves other values alone", () => {
  assert.deepEqual([5, 5n, "5", undefined].map(stringifyIfNumber), ["5", "5", "5", undefined]);
});
