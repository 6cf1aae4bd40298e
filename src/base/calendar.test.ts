import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DAY_MS,
  epochDaysToDate,
  dayOfYear,
  daysInMonth,
  dateToEpochDays,
  isoWeekToEpochDays,
  isoWeekOf,
  weekdayOfEpochDays,
  weekOfYear,
} from "./calendar.ts";

test("dateToEpochDays() and epochDaysToDate() agree with JavaScript", () => {
  for (let days = -800_000; days < 800_000; days += 97) {
    const date = new Date(days * DAY_MS);
    const expected = {
      year: date.getUTCFullYear(),
      month: date.getUTCMonth() + 1,
      day: date.getUTCDate(),
    };
    assert.deepEqual(epochDaysToDate(days), expected);
    assert.equal(dateToEpochDays(expected), days);
    assert.equal(weekdayOfEpochDays(days), date.getUTCDay());
  }
  assert.equal(
    dateToEpochDays({ year: 2023, month: 14, day: 30 }),
    dateToEpochDays({ year: 2024, month: 3, day: 1 }),
  );
});

test("week numbers are correct for ISO 8601 weeks and for weeks that start on Sunday", () => {
  const cases = [
    [{ year: 2016, month: 1, day: 3 }, { year: 2015, week: 53 }, 1, 3],
    [{ year: 2016, month: 1, day: 4 }, { year: 2016, week: 1 }, 1, 4],
    [{ year: 2018, month: 12, day: 31 }, { year: 2019, week: 1 }, 52, 365],
    [{ year: 2024, month: 12, day: 29 }, { year: 2024, week: 52 }, 52, 364],
    [{ year: 2022, month: 1, day: 1 }, { year: 2021, week: 52 }, 0, 1],
  ] as const;
  for (const [day, isoWeek, week, number] of cases) {
    const days = dateToEpochDays(day);
    assert.deepEqual(isoWeekOf(days), isoWeek);
    assert.equal(weekOfYear(days), week);
    assert.equal(dayOfYear(days), number);
    const monday = isoWeekToEpochDays(isoWeek);
    assert.ok(monday <= days && days < monday + 7);
  }
  assert.equal(daysInMonth(2024, 2), 29);
  assert.equal(daysInMonth(1900, 2), 28);
  assert.equal(daysInMonth(2023, 12), 31);
});
