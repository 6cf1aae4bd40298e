import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ConcurrencyAndRateLimiter,
  isRateLimitUsagePersisted,
} from "./concurrency-and-rate-limiter.ts";

test("end() frees a slot of a ConcurrencyAndRateLimiter, and only refund() frees a start", () => {
  const gate = new ConcurrencyAndRateLimiter(
    { concurrency: 1, rate: { events: 1, perMs: 60_000 } },
    () => {},
  );
  gate.begin(0);
  assert.equal(gate.opensAt(0), Number.POSITIVE_INFINITY);
  gate.end();
  assert.deepEqual([gate.capacity(0), gate.opensAt(0)], [0, 60_600]);
  gate.refund();
  assert.deepEqual([gate.capacity(0), gate.isIdle(0)], [1, true]);
});

test("isRateLimitUsagePersisted() is true for periods of more than a second", () => {
  const rates = [undefined, { events: 1, perMs: 1000 }, { events: 1, perMs: 1001 }];
  assert.deepEqual(rates.map(isRateLimitUsagePersisted), [false, false, true]);
});
