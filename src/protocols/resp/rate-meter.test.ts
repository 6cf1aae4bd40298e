import assert from "node:assert/strict";
import { test } from "node:test";
import { RateMeter } from "./rate-meter.ts";

test("RateMeter reports the rate of the last interval, and 0 when idle", () => {
  const rate = new RateMeter();
  rate.update(5000, 0);
  for (let n = 1; n <= 300; n++) rate.update(5000 + n * 10, n);
  assert.equal(rate.perSecond(8100, 300), 100);
  assert.equal(rate.perSecond(9500, 300), 0);
  assert.equal(rate.perSecond(10_500, 20), 0);
  assert.equal(rate.perSecond(11_500, 70), 50);
});
