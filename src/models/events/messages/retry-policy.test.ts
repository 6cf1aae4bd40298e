import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { computeBackoffMs, parseRetryPolicy } from "./retry-policy.ts";
import type { Retry } from "./retry-policy.ts";

const half = { next: () => 0.5 };
const hour = 3_600_000;

test("computeBackoffMs() doubles or follows a list, up to the maximum", () => {
  const cases: readonly (readonly [Retry, readonly number[]])[] = [
    [{}, [1000, 2000, 4000, hour, hour]],
    [{ backoffMs: 0 }, [0, 0, 0, 0, 0]],
    [{ backoffMs: 10, maxBackoffMs: 30 }, [10, 20, 30, 30, 30]],
    [{ backoffMs: [5, 24 * hour] }, [5, 24 * hour, 24 * hour, 24 * hour, 24 * hour]],
    [{ backoffMs: 100, maxBackoffMs: 200, jitter: 1 }, [50, 100, 100, 100, 100]],
  ];
  for (const [policy, expected] of cases) {
    const delayAfter = (failures: number) =>
      computeBackoffMs(policy, { failures, defaultMs: 1000 }, half);
    assert.deepEqual([1, 2, 3, 13, 1_000_000].map(delayAfter), expected);
  }
});

test("parseRetryPolicy() never returns a policy with an invalid delay", () => {
  const names = fc.constantFrom("attempts", "backoffMs", "maxBackoffMs", "jitter", "__proto__");
  const values = fc.oneof(fc.jsonValue(), fc.integer(), fc.array(fc.nat()), fc.double());
  const policies = fc.dictionary(names, values).map((each) => JSON.stringify(each));
  fc.assert(
    fc.property(fc.oneof(fc.string(), fc.json(), policies), fc.nat(), (text, n) => {
      const ms = computeBackoffMs(
        parseRetryPolicy(text) ?? {},
        { failures: n + 1, defaultMs: 1000 },
        half,
      );
      return Number.isInteger(ms) && ms >= 0 && ms <= 2 ** 40;
    }),
  );
});
