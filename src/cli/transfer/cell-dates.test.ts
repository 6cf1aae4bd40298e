import assert from "node:assert/strict";
import { test } from "node:test";
import { parseCellDate } from "./cell-dates.ts";
import type { DayMonthOrder } from "./cell-dates.ts";

function dateIn(text: string, dates?: DayMonthOrder) {
  const found = parseCellDate(text, { dates });
  return typeof found === "object" ? { ms: found.ms, ns: found.ns } : found;
}

const cases: readonly (readonly [string, string | undefined])[] = [
  ["2024-01-31", "2024-01-31T00:00:00.000Z"],
  ["2024-01-31T10:30:00+01:00", "2024-01-31T09:30:00.000Z"],
  ["2024-01-31 10:30:00,25 -0230", "2024-01-31T13:00:00.250Z"],
  ["2024-01-31 10:30:00+01", "2024-01-31T09:30:00.000Z"],
  ["2024-01-31 10:30:00.5-08", "2024-01-31T18:30:00.500Z"],
  ["2024-01-31 10:30-12", undefined],
  ["2024/1/5 7:05", "2024-01-05T07:05:00.000Z"],
  ["31.01.2024 23:59", "2024-01-31T23:59:00.000Z"],
  ["31/01/24", "2024-01-31T00:00:00.000Z"],
  ["1/31/2024 12:05 AM", "2024-01-31T00:05:00.000Z"],
  ["31 Jan 2024", "2024-01-31T00:00:00.000Z"],
  ["January 31, 2024 1:05 pm", "2024-01-31T13:05:00.000Z"],
  ["03/03/2024", "2024-03-03T00:00:00.000Z"],
  ["01/02/2024", "order"],
  ["31.02.2024", undefined],
  ["2024-01-31 25:00", undefined],
  ["1.2.24", undefined],
  ["31 Foo 2024", undefined],
  ["10.0.0.1", undefined],
  ["0001-01-01T00:00:00Z", "0001-01-01T00:00:00.000Z"],
  ["3 Marketing 2024", undefined],
  ["2024-01-31 10:30+99:99", undefined],
];

for (const [text, expected] of cases) {
  test(`parseCellDate() of ${text} is ${expected}`, () => {
    const found = dateIn(text);
    const shown = typeof found === "object" ? new Date(found.ms).toISOString() : found;
    assert.equal(shown, expected);
  });
}

test("parseCellDate() uses the given day and month order, and keeps nanoseconds", () => {
  assert.deepEqual(dateIn("01/02/2024", "dmy"), { ms: Date.UTC(2024, 1, 1), ns: 0 });
  assert.deepEqual(dateIn("01/02/2024", "mdy"), { ms: Date.UTC(2024, 0, 2), ns: 0 });
  assert.deepEqual(dateIn("1970-01-01T00:00:00.123456789Z"), { ms: 123, ns: 456_789 });
});
