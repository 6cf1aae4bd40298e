import assert from "node:assert/strict";
import { test } from "node:test";
import { TokenBucketRateLimiter } from "./token-bucket-rate-limiter.ts";

test("TokenBucketRateLimiter lets a second's allowance pass at once, and saves no more than that", () => {
  const rate = new TokenBucketRateLimiter(10, 0);
  for (const now of [0, 60_000]) {
    let passed = 0;
    for (; rate.waitMs(now) === 0; passed++) rate.take(1, now);
    assert.deepEqual([passed, rate.waitMs(now), rate.waitMs(now + 100)], [10, 100, 0]);
  }
});

test("TokenBucketRateLimiter keeps the average, whatever the size of the requests", () => {
  for (const size of [1, 7, 1_000, 25_000]) {
    const rate = new TokenBucketRateLimiter(1_000, 0);
    let now = 0;
    let taken = 0;
    while (now < 100_000) {
      rate.take(size, now);
      taken += size;
      now += rate.waitMs(now);
      assert.equal(rate.waitMs(now), 0, "the time that it names is enough");
    }
    assert.ok(Math.abs(taken - 1_000 - now) <= 1, `${size}: ${taken} in ${now} ms`);
  }
});

test("TokenBucketRateLimiter.used() is about what was taken in the last second", () => {
  const rate = new TokenBucketRateLimiter(1_000, 0);
  for (let now = 0; now < 2_500; now += 10) rate.take(3, now);
  assert.deepEqual(
    [2_500, 3_500, 4_000].map((now) => rate.used(now)),
    [300, 75, 0],
  );
});
