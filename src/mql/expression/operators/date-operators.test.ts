import { test } from "node:test";
import { checkExpressionCases } from "../test-cases.ts";
import type { ExpressionCase } from "../test-cases.ts";

/** Builds a test case for { $name: { …parameters, date } } from UTC date strings. */
function dateCase(expression: string, date: string, result: string): ExpressionCase {
  const isDate = /^\d{4}-/.test(result);
  return [expression, `{"t": {"$date": "${date}"}}`, isDate ? `{"$date": "${result}"}` : result];
}

test("$dateAdd and $dateSubtract keep the local time of day for days and longer units", () => {
  const cases = [
    ["$dateAdd", '"month", "amount": 1', "2024-01-31T10:00:00Z", "2024-02-29T10:00:00Z"],
    ["$dateAdd", '"quarter", "amount": 1', "2020-12-31T12:10:05Z", "2021-03-31T12:10:05Z"],
    ["$dateSubtract", '"year", "amount": 1', "2024-02-29T00:00:00Z", "2023-02-28T00:00:00Z"],
    ["$dateAdd", '"week", "amount": 1', "2020-12-31T12:10:05Z", "2021-01-07T12:10:05Z"],
    [
      "$dateAdd",
      '"millisecond", "amount": 1050',
      "2020-12-31T12:10:05Z",
      "2020-12-31T12:10:06.050Z",
    ],
    [
      "$dateAdd",
      '"hour", "amount": 24, "timezone": "Europe/Paris"',
      "2020-10-24T18:10:00Z",
      "2020-10-25T18:10:00Z",
    ],
    [
      "$dateAdd",
      '"day", "amount": 1, "timezone": "Europe/Paris"',
      "2020-10-24T18:10:00Z",
      "2020-10-25T19:10:00Z",
    ],
    [
      "$dateSubtract",
      '"month", "amount": 2, "timezone": "America/New_York"',
      "2021-01-31T03:00:00Z",
      "2020-12-01T03:00:00Z",
    ],
    ["$dateAdd", '"day", "amount": null', "2021-01-31T03:00:00Z", "null"],
    [
      "$dateAdd",
      '"epoch", "amount": 1',
      "2021-01-31T03:00:00Z",
      "9 unknown time unit value: epoch",
    ],
    [
      "$dateAdd",
      '"day", "amount": 1.5',
      "2021-01-31T03:00:00Z",
      "5166405 $dateAdd expects integer amount of time units",
    ],
    [
      "$dateAdd",
      '"year", "amount": 1000000000000',
      "2021-01-31T03:00:00Z",
      "5166406 $dateAdd overflowed",
    ],
  ] as const;
  checkExpressionCases(
    cases.map(([name, rest, date, result]) => {
      return dateCase(`{"${name}": {"startDate": "$t", "unit": ${rest}}}`, date, result);
    }),
  );
});

test("$dateDiff counts unit boundaries", () => {
  const cases = [
    ['"year"', "2023-12-31T23:59:00Z", "2024-01-01T00:00:00Z", 1],
    ['"month"', "2024-03-01T00:00:00Z", "2024-01-31T00:00:00Z", -2],
    ['"quarter"', "2024-03-31T00:00:00Z", "2024-04-01T00:00:00Z", 1],
    ['"hour"', "2020-11-01T18:23:36Z", "2020-11-02T00:00:00Z", 6],
    ['"day", "timezone": "America/New_York"', "2021-01-17T04:59:00Z", "2021-01-17T05:00:00Z", 1],
    ['"week"', "2021-01-24T18:23:36Z", "2021-01-25T02:23:36Z", 0],
    ['"week", "startOfWeek": "MONDAY"', "2021-01-24T18:23:36Z", "2021-01-25T02:23:36Z", 1],
    ['"hour", "timezone": "Europe/Berlin"', "2024-03-31T00:30:00Z", "2024-03-31T02:30:00Z", 2],
  ] as const;
  checkExpressionCases(
    cases.map(([rest, start, end, result]) => {
      const dates = `{"s": {"$date": "${start}"}, "e": {"$date": "${end}"}}`;
      const expression = `{"$dateDiff": {"startDate": "$s", "endDate": "$e", "unit": ${rest}}}`;
      return [expression, dates, `{"$numberLong": "${result}"}`];
    }),
  );
});

test("$dateTrunc finds the beginning of a bin", () => {
  const cases = [
    ['"week"', "2024-07-03T12:00:00Z", "2024-06-30T00:00:00Z"],
    ['"hour", "binSize": 2', "2020-11-01T18:23:36Z", "2020-11-01T18:00:00Z"],
    [
      '"hour", "binSize": 4, "timezone": "America/New_York"',
      "2021-12-01T18:23:36Z",
      "2021-12-01T17:00:00Z",
    ],
    [
      '"week", "binSize": 2, "timezone": "America/New_York", "startOfWeek": "mon"',
      "2000-01-30T18:00:00Z",
      "2000-01-17T05:00:00Z",
    ],
    ['"month", "binSize": 5', "1999-12-31T00:00:00Z", "1999-08-01T00:00:00Z"],
    ['"quarter"', "2021-05-31T00:00:00Z", "2021-04-01T00:00:00Z"],
    ['"day", "timezone": "Europe/Berlin"', "2024-06-30T22:30:00Z", "2024-06-30T22:00:00Z"],
    ['"year", "startOfWeek": 1', "2020-01-30T18:59:00Z", "2020-01-01T00:00:00Z"],
    ['"hour", "binSize": null', "2020-01-30T18:59:00Z", "null"],
    [
      '"hour", "binSize": 0',
      "2020-01-30T18:59:00Z",
      "5439018 $dateTrunc requires 'binSize' to be greater than 0, but got value 0",
    ],
    [
      '"century"',
      "2020-01-30T18:59:00Z",
      "5439014 $dateTrunc parameter 'unit' value cannot be recognized as a time unit: century",
    ],
  ] as const;
  checkExpressionCases(
    cases.map(([rest, date, result]) => {
      return dateCase(`{"$dateTrunc": {"date": "$t", "unit": ${rest}}}`, date, result);
    }),
  );
});
