import assert from "node:assert/strict";
import { test } from "node:test";
import {
  windowExpiryTime,
  gracePeriodAfterChange,
  RETENTION_GRACE_NS as day,
} from "./retention-grace.ts";
import { HOUR_NS_BIGINT as hour } from "./series-time.ts";

test("gracePeriodAfterChange() starts a grace period on shortening, and ends it on restoring", () => {
  const forEver = { duration: 0n };
  const shortened = { duration: hour, grace: { duration: 0n, until: 9n + day } };
  const cases = [
    [forEver, 0n, undefined],
    [forEver, hour, { duration: 0n, until: 10n + day }],
    [{ duration: hour }, hour, undefined],
    [{ duration: hour }, 2n * hour, undefined],
    [{ duration: 3n * hour }, 2n * hour, { duration: 3n * hour, until: 10n + day }],
    // Repeating the change, or reverting only part of it, does not restart the grace period.
    [shortened, hour, shortened.grace],
    [shortened, 2n * hour, shortened.grace],
    [{ ...shortened, duration: 2n * hour }, hour, { duration: 0n, until: 10n + day }],
    [shortened, 0n, undefined],
    // After the grace period, the previous duration no longer matters.
    [{ duration: hour, grace: { duration: 0n, until: 10n } }, 2n * hour, undefined],
  ] as const;
  for (const [policy, duration, grace] of cases) {
    assert.deepEqual(gracePeriodAfterChange(policy, duration, 10n), grace);
  }
});

test("windowExpiryTime() uses the previous duration until the grace period ends", () => {
  const until = 100n * hour;
  const duration = hour;
  const grace = { duration: 10n * hour, until };
  assert.equal(windowExpiryTime({ duration: 0n }, hour), undefined);
  assert.equal(windowExpiryTime({ duration }, 5n * hour), 6n * hour);
  assert.equal(windowExpiryTime({ duration, grace }, 5n * hour), 15n * hour);
  assert.equal(windowExpiryTime({ duration, grace }, 95n * hour), until);
  assert.equal(windowExpiryTime({ duration, grace }, 200n * hour), 201n * hour);
  assert.equal(windowExpiryTime({ duration, grace: { duration: 0n, until } }, 0n), until);
});
