/** Tests that times convert exactly to windows and offsets, before and after 1970. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  windowOffsetFromSeconds,
  windowOffsetFromNs,
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
  windowOffsetToEpochNs,
  windowStartHourFromNs,
} from "./series-time.ts";

test("windowOffsetToEpochNs restores a time from its window and offset", () => {
  const times = fc.bigInt({ min: POINT_TIME_NS_MIN, max: POINT_TIME_NS_MAX });
  fc.assert(
    fc.property(times, fc.constantFrom(1, 24, 168), (time, hours) => {
      const start = windowStartHourFromNs(time, hours);
      const offset = windowOffsetFromNs(start, time);
      assert.ok(offset >= 0 && offset < hours * 3.6e12);
      assert.equal(windowOffsetToEpochNs(start, offset), time);
      const nanos = ((time % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
      const seconds = Number((time - nanos) / 1_000_000_000n);
      assert.equal(windowOffsetFromSeconds(start, seconds, Number(nanos)), offset);
    }),
  );
});
