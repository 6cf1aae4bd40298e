/**
 * Checks that the shell can parse the times that it prints in any zone, and that no input gives an
 * out-of-range time.
 */
import fc from "fast-check";
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds, seeds } from "../../../test/support/torture.ts";
import { humanDuration, timeText } from "./human-readable.ts";
import { RFC3339_TIME_MS_MAX, parseUserDuration, parseUserTime } from "./parse-user-time.ts";
import { ShellTimeZone } from "./zone.ts";
import { DAY_MS } from "../../base/calendar.ts";

const names = ["UTC", "Europe/Berlin", "America/Santiago", "Australia/Lord_Howe", "Asia/Kathmandu"];
const zones = fc.constantFrom(...names).map((name) => new ShellTimeZone(name));
const times = fc.integer({ min: 1e9, max: 4e9 }).map((seconds) => seconds * 1000);
const parts = [
  ..."019:.-+ TZ",
  "12",
  "2030-",
  "02-",
  "pm",
  "h",
  "ms",
  "ago",
  "today",
  "fri",
  "utc",
];

for (const seed of seeds(1, 20)) {
  const options = { seed, numRuns: rounds(500, 20_000) };

  test(`parseUserTime() reads what the shell and programs write, seed ${seed}`, () => {
    const isRead = (time: number, zone: ShellTimeZone): void => {
      const setting = { now: Date.now(), zone, isAhead: false };
      assert.equal(parseUserTime(new Date(time).toISOString(), setting), time);
      const wall = new Date(zone.wallOf(time)).toISOString().slice(0, 19);
      const read = parseUserTime(wall, setting) ?? 0;
      // An hour that repeats at the end of daylight saving time resolves to its first occurrence.
      assert.ok(read <= time && zone.wallOf(read) === zone.wallOf(time));
      assert.ok(timeText(time, zone).endsWith(wall.slice(11)));
    };
    fc.assert(fc.property(times, zones, isRead), options);
  });

  test(`parseUserTime() resolves a time of day to its next occurrence, seed ${seed}`, () => {
    const isNext = (now: number, zone: ShellTimeZone, minute: number): void => {
      const text = `${Math.floor(minute / 60)}:${String(minute % 60).padStart(2, "0")}`;
      const time = parseUserTime(text, { now, zone, isAhead: true }) ?? 0;
      assert.ok(time > now && time <= now + DAY_MS + 3_600_000);
    };
    fc.assert(fc.property(times, zones, fc.nat(1439), isNext), options);
  });

  test(`any text is either a time in range or rejected, seed ${seed}`, () => {
    const isSane = (text: string, now: number, zone: ShellTimeZone): void => {
      for (const value of [
        parseUserTime(text, { now, zone, isAhead: true }),
        parseUserDuration(text),
      ]) {
        assert.ok(
          value === undefined ||
            (Number.isInteger(value) && value >= 0 && value <= RFC3339_TIME_MS_MAX),
        );
      }
      assert.ok(Math.abs((parseUserDuration(humanDuration(now)) ?? 0) - now) <= 1_800_000);
    };
    const texts = fc.string({ unit: fc.constantFrom(...parts), maxLength: 8 });
    fc.assert(fc.property(texts, times, zones, isSane), options);
  });
}
