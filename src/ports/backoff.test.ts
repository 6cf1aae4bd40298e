import assert from "node:assert/strict";
import { test } from "node:test";
import { backoffMs, retry } from "./backoff.ts";
import type { RetryPolicy } from "./backoff.ts";
import { SimulatedClock } from "./simulated-clock.ts";

test("backoffMs() doubles up to the maximum, and is constant without one", () => {
  const retries = [0, 1, 2, 3, 5000];
  const cases = [
    [{ firstMs: 20, maxMs: 100 }, [20, 40, 80, 100, 100]],
    [{ firstMs: 20 }, [20, 20, 20, 20, 20]],
    [{ firstMs: 0, maxMs: 100 }, [0, 0, 0, 0, 0]],
  ] as const;
  for (const [backoff, delays] of cases) {
    assert.deepEqual(
      retries.map((count) => backoffMs(backoff, count)),
      delays,
    );
  }
});

/** The fifth attempt succeeds. Earlier attempts throw their attempt number. */
const rules: readonly (readonly [string, Partial<RetryPolicy>, string, readonly number[]])[] = [
  ["repeats a call until it succeeds", {}, "done", [0, 10, 30, 60, 90]],
  ["stops at a final error", { isTransient: (e) => String(e) === "Error: 0" }, "Error: 1", [0, 10]],
  ["stops at the first error after its deadline", { forMs: 30 }, "Error: 3", [0, 10, 30, 60]],
];

for (const [name, rule, outcome, expectedTimes] of rules) {
  test(`retry() ${name}`, async () => {
    const clock = new SimulatedClock(0);
    const times: number[] = [];
    const attempt = (retries: number): Promise<string> => {
      times.push(clock.now());
      return retries === 4 ? Promise.resolve("done") : Promise.reject(new Error(`${retries}`));
    };
    const whole = { firstMs: 10, maxMs: 30, isTransient: () => true, ...rule };
    const result = retry(clock, whole, attempt).catch(String);
    await clock.advance(1000);
    assert.deepEqual([await result, times], [outcome, expectedTimes]);
  });
}
