import assert from "node:assert/strict";
import { test } from "node:test";
import { utc } from "../../base/time-zone.ts";
import { addTimeUnits, countTimeUnitsBetween, truncateTime } from "./date-arithmetic.ts";
import { timeZoneOf } from "./time-zone.ts";

const units = ["year", "quarter", "month", "week", "day", "hour", "minute", "second"] as const;

test("adding, counting and truncating time units are consistent", () => {
  for (const zone of [utc, timeZoneOf("+05:30")]) {
    for (const unit of units) {
      for (let amount = -40; amount <= 40; amount += 5) {
        const place = { unit, zone, startOfWeek: 1 };
        const start = truncateTime(Date.UTC(2024, 1, 29, 23, 59, 58), { ...place, binSize: 1 });
        const end = addTimeUnits(start, { unit, amount, zone });
        assert.equal(countTimeUnitsBetween([start, end], place), amount, unit);
        assert.equal(truncateTime(end, { ...place, binSize: 1 }), end, unit);
        assert.equal(truncateTime(end - 1, { ...place, binSize: 1 }) < end, true);
      }
    }
  }
});

test("a day beyond the end of the month is clamped to its last day", () => {
  const leapDay = Date.UTC(2024, 1, 29);
  const jan31 = Date.UTC(2024, 0, 31);
  assert.equal(addTimeUnits(jan31, { unit: "month", amount: 1, zone: utc }), leapDay);
  assert.equal(
    addTimeUnits(leapDay, { unit: "year", amount: -1, zone: utc }),
    Date.UTC(2023, 1, 28),
  );
});
