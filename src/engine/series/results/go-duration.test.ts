import assert from "node:assert/strict";
import { test } from "node:test";
import { formatGoDuration, formatShortGoDuration } from "./go-duration.ts";

test("formatGoDuration() writes hours, minutes and seconds, or one small unit", () => {
  const cases: readonly (readonly [bigint, string])[] = [
    [0n, "0s"],
    [37_000n, "37µs"],
    [1_500_000n, "1.5ms"],
    [63_500_000_000n, "1m3.5s"],
    [604_800_000_000_000n, "168h0m0s"],
    [-1_000_000_000n, "-1s"],
  ];
  for (const [ns, text] of cases) assert.equal(formatGoDuration(ns), text);
});

test("formatShortGoDuration() truncates to a whole unit", () => {
  assert.equal(formatShortGoDuration(63_500_000_000n), "1m3s");
  assert.equal(formatShortGoDuration(1_234_567n), "1ms");
});
