import assert from "node:assert/strict";
import { test } from "node:test";
import { checkWindowCases, evaluateWindowCase } from "./test-windows.ts";

test("$derivative and $integral", () => {
  const points = "[[0, 100], [2, 105], [4, 107], [6, -100]]";
  const dates = `[[{"$date": 0}, 0], [{"$date": 2}, 2], [{"$date": 4}, 4], [{"$date": 6}, 6]]`;
  const window = [1, 0] as const;
  checkWindowCases([
    {
      spec: '{"$derivative": {"input": "$y"}}',
      points,
      window,
      result: "[null, 2.5, 1.0, -103.5]",
    },
    { spec: '{"$integral": {"input": "$y"}}', points, window, result: "[0, 205.0, 212.0, 7.0]" },
    {
      spec: '{"$integral": {"input": "$y", "unit": "second"}}',
      points: dates,
      window: [1, 1],
      result: "[0.002, 0.008, 0.016, 0.01]",
    },
    {
      spec: '{"$derivative": {"input": "$y", "unit": "minute"}}',
      points: dates,
      window,
      result: "[null, 60000.0, 60000.0, 60000.0]",
    },
    {
      spec: '{"$derivative": {"input": "$y", "unit": "month"}}',
      points: dates,
      window,
      result: "5490710 unit must be 'week' or smaller",
    },
    {
      spec: '{"$derivative": {"input": "$y"}}',
      points,
      result: "9 $derivative requires explicit window bounds",
    },
  ]);
});

test("covariances, including large sliding windows", () => {
  const points = "[[0, 0], [2, 2]]";
  const pair = '["$x", "$y"]';
  checkWindowCases([
    { spec: `{"$covariancePop": ${pair}}`, points, window: [1, 0], result: "[0.0, 1.0]" },
    { spec: `{"$covarianceSamp": ${pair}}`, points, window: [1, 0], result: "[null, 2.0]" },
  ]);
  const many = Array.from({ length: 300 }, (_, at) => [at, (at * 7919) % 101]);
  const spec = `{"$covariancePop": ${pair}}`;
  const all = evaluateWindowCase({
    spec,
    points: JSON.stringify(many),
    window: [99, 0],
    result: "",
  });
  const last = many.slice(-100);
  const mean = (at: 0 | 1) => last.reduce((sum, each) => sum + (each[at] as number), 0) / 100;
  const x = mean(0);
  const y = mean(1);
  const expected = last.reduce((sum, [a = 0, b = 0]) => sum + (a - x) * (b - y), 0) / 100;
  const found = Number((JSON.parse(all) as { $numberDouble: string }[]).at(-1)?.$numberDouble);
  assert.ok(Math.abs(found - expected) < 1e-6, `${found} is not ${expected}`);
});
