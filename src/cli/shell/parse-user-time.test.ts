import assert from "node:assert/strict";
import { test } from "node:test";
import { parseUserDuration, parseUserTime } from "./parse-user-time.ts";
import { ShellTimeZone } from "./zone.ts";

const zone = new ShellTimeZone("Europe/Berlin");
/** A Saturday; in the following night the clocks go from 2:00 to 3:00. */
const now = Date.parse("2030-03-30T12:00:00+01:00");

test("parseUserDuration() parses units, and rejects a number without a unit", () => {
  const texts = ["90s", "1h30m", "1h 30m", "2 Hours", "1.5d", "2w", "5ms"];
  assert.deepEqual(texts.map(parseUserDuration), [9e4, 54e5, 54e5, 72e5, 1296e5, 12_096e5, 5]);
  for (const text of ["", "5", "h", "-1h", "1x", "1h 2", "1M", "1e3s", `${"9".repeat(20)}d`]) {
    assert.equal(parseUserDuration(text), undefined, text);
  }
});

const cases = [
  ["18:00", "2030-03-30T18:00+01:00"],
  ["6pm", "2030-03-30T18:00+01:00"],
  ["12:30 am", "2030-03-31T00:30+01:00"],
  ["9:00", "2030-03-31T09:00+02:00"],
  ["tomorrow 9", "2030-03-31T09:00+02:00"],
  ["Tomorrow", "2030-03-31T00:00+01:00"],
  ["tomorrow 2:30", "2030-03-31T03:30+02:00"],
  ["2030-10-27 2:30", "2030-10-27T02:30+02:00"],
  ["mon 9:00", "2030-04-01T09:00+02:00"],
  ["saturday 11:00", "2030-04-06T11:00+02:00"],
  ["18:00 UTC", "2030-03-30T18:00Z"],
  ["2031-01-02T03:04:05.678901-05:30", "2031-01-02T03:04:05.678-05:30"],
  ["2031-01-02T03:04", "2031-01-02T03:04+01:00"],
  ["2h ago", "2030-03-30T10:00+01:00"],
  ["+1h", "2030-03-30T13:00+01:00"],
  ["1900000000000", "2030-03-17T17:46:40Z"],
] as const;

for (const [text, expected] of cases) {
  test(`parseUserTime() reads ${text}`, () => {
    assert.equal(parseUserTime(text, { now, zone, isAhead: true }), Date.parse(expected));
  });
}

test("parseUserTime() rejects ambiguous input", () => {
  const wrong = [
    "9",
    "24:00",
    "9:60",
    "13pm",
    "2030-02-30",
    "1/2/2030",
    "1900000000",
    "2h",
    "soon",
  ];
  for (const text of [...wrong, "1969-12-30", "tomorrow 25:00", ""]) {
    assert.equal(parseUserTime(text, { now, zone, isAhead: true }), undefined, text);
  }
  const inRange = { now, zone, isAhead: false };
  assert.equal(parseUserTime("9:00", inRange), Date.parse("2030-03-30T09:00+01:00"));
  assert.equal(parseUserTime("monday", inRange), undefined);
});

test("ShellTimeZone.named() accepts city names but not abbreviations", () => {
  assert.equal(ShellTimeZone.named("new york").name, "America/New_York");
  assert.equal(ShellTimeZone.named("utc").city, "UTC");
  assert.throws(() => ShellTimeZone.named("Berln"), /did you mean Berlin\?/);
  assert.throws(() => ShellTimeZone.named("BST"), /Invalid zone BST/);
});
