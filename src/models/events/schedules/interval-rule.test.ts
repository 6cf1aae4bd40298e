import assert from "node:assert/strict";
import { test } from "node:test";
import {
  PERIOD_MS_MAX,
  PERIOD_MS_MIN,
  isIntervalRule,
  suggestIntervalRules,
  nextPeriodicInstant,
  parseIntervalRule,
} from "./interval-rule.ts";

const minute = 60_000;
const hour = 60 * minute;
const day = 24 * hour;

test("parseIntervalRule() reads days, hours, minutes and seconds, any of them, in this order", () => {
  const lines: readonly (readonly [line: string, paceMs: number])[] = [
    ["@every 90m", 90 * minute],
    ["@every 1h30m", 90 * minute],
    ["@every 1d2h3m4s", day + 2 * hour + 3 * minute + 4000],
    ["@every 05s", 5000],
    ["  @EVERY   7d ", 7 * day],
    ["@every 1s", PERIOD_MS_MIN],
    ["@every 366d", PERIOD_MS_MAX],
  ];
  for (const [line, paceMs] of lines) assert.equal(parseIntervalRule(line), paceMs, line);
});

/** Each case is an invalid line and the suggested corrections. */
const wrongLines: readonly (readonly [line: string, meant: readonly string[]])[] = [
  ["@every 90", ["@every 90s", "@every 90m"]],
  ["@every 1000000", ["@every 1000000s"]],
  ["@every 0s", ["@every 1s"]],
  ["@every 0", ["@every 1s"]],
  ["@every 500ms", ["@every 1s"]],
  ["@every 1.5h", ["@every 1h30m"]],
  ["@every 1h30", ["@every 1h30m"]],
  ["@every 1h 30m", ["@every 1h30m"]],
  ["@every 30m1h", ["@every 1h30m"]],
  ["@every90m", ["@every 1h30m"]],
  ["@every 5M", ["@every 5m"]],
  ["@every 5 minutes", ["@every 5m"]],
  ["@every minute", ["@every 1m"]],
  ["every 2 hours", ["@every 2h"]],
  ["every day", ["@every 1d"]],
  ["@every -5m", ["@every 5m"]],
  ["@every 2w", ["@every 14d"]],
  ["@every 367d", ["@every 366d"]],
  [`@every ${"9".repeat(40)}d`, ["@every 366d"]],
  ["@every", []],
  ["@every month", []],
  ["@every two hours", []],
  ["@every PT5M", []],
];

test("suggestIntervalRules() suggests the closest valid spelling of an invalid line", () => {
  for (const [line, meant] of wrongLines) {
    assert.ok(isIntervalRule(line), line);
    assert.equal(parseIntervalRule(line), undefined, line);
    assert.deepEqual(suggestIntervalRules(line), meant, line);
    for (const each of meant) assert.notEqual(parseIntervalRule(each), undefined, each);
  }
});

test("isIntervalRule() is false for other kinds of line", () => {
  for (const line of ["* * * * *", "@daily", "everyday", "0 9 * * *"]) {
    assert.equal(isIntervalRule(line), false, line);
    assert.equal(parseIntervalRule(line), undefined, line);
  }
});

test("nextPeriodicInstant() is later than `after`, at a multiple of the period after the anchor", () => {
  assert.equal(nextPeriodicInstant(90 * minute, 0, 0), 90 * minute);
  assert.equal(nextPeriodicInstant(90 * minute, 0, 90 * minute - 1), 90 * minute);
  assert.equal(nextPeriodicInstant(90 * minute, 0, 90 * minute), 180 * minute);
  assert.equal(nextPeriodicInstant(5000, 123, 122), 123);
  assert.equal(nextPeriodicInstant(5000, 123, 123), 5123);
});
