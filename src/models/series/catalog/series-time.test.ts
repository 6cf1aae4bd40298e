/** Tests that times convert exactly to windows and offsets, before and after 1970. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import {
  windowOffsetOfSeconds,
  windowOffsetOf,
  TIME_MAX,
  TIME_MIN,
  timeAtOffset,
  windowStartOf,
} from "./series-time.ts";

test("timeAtOffset restores a time from its window and offset", () => {
  const times = fc.bigInt({ min: TIME_MIN, max: TIME_MAX });
  fc.assert(
    fc.property(times, fc.constantFrom(1, 24, 168), (time, hours) => {
      const start = windowStartOf(time, hours);
      const offset = windowOffsetOf(start, time);
      assert.ok(offset >= 0 && offset < hours * 3.6e12);
      assert.equal(timeAtOffset(start, offset), time);
      const nanos = ((time % 1_000_000_000n) + 1_000_000_000n) % 1_000_000_000n;
      const seconds = Number((time - nanos) / 1_000_000_000n);
      assert.equal(windowOffsetOfSeconds(start, seconds, Number(nanos)), offset);
    }),
  );
});
