import assert from "node:assert/strict";
import { test } from "node:test";
import { ratePerSecond, rateScale } from "./rate-scale.ts";

test("a steady load has bars of one height in bins of any width", () => {
  const rates = [2000, 60_000, 86_400_000].map((ms) =>
    ratePerSecond({ from: 5, to: 5 + ms }, ms / 200),
  );
  assert.deepEqual(rates, [5, 5, 5]);
  assert.equal(rateScale(rates).heightOf(5).toFixed(2), "0.83");
});

test("rateScale() has a mark at each power of ten, in a unit that suits the highest rate", () => {
  const cases = [
    [250_000, "1M/s 100k/s 10k/s"],
    [12, "100/s 10/s 1/s"],
    [1, "100/min 10/min 1/min"],
    [20 / 3600, "100/h 10/h 1/h"],
    [0.5 / 86_400, "1/d 0.1/d 0.01/d"],
    [0, ""],
  ] as const;
  for (const [most, labels] of cases) {
    const { marks, heightOf } = rateScale([0, most]);
    assert.equal(marks.map(({ label }) => label).join(" "), labels);
    assert.ok(heightOf(most) <= 1 && heightOf(0) === 0);
  }
  const { marks, heightOf } = rateScale([12]);
  assert.deepEqual(
    [100, 10, 1].map(heightOf),
    marks.map(({ height }) => height),
  );
});
