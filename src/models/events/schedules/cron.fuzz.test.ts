/**
 * Compares computed instants with the local time that Intl reports minute by minute, around the
 * days on which a zone's clocks change. It uses cron lines whose minutes and hours are known.
 */
import fc from "fast-check";
import assert from "node:assert/strict";
import { test } from "node:test";
import { lastCronInstant, nextCronInstant } from "./cron.ts";

const minuteMs = 60_000;
const windowMinutes = 48 * 60;

/** Time zones, each with a UTC day shortly before its clocks change. */
const changes: readonly (readonly [zone: string, day: string])[] = [
  ["Europe/Berlin", "2025-03-29"],
  ["Europe/Berlin", "2025-10-25"],
  ["America/New_York", "2025-03-08"],
  ["America/New_York", "2025-11-01"],
  ["Australia/Lord_Howe", "2025-04-04"],
  ["Australia/Lord_Howe", "2025-10-03"],
  ["America/Sao_Paulo", "2018-11-03"],
  ["Asia/Kolkata", "2025-03-29"],
  ["UTC", "2025-03-29"],
];

interface Pattern {
  readonly minuteStep: number;
  readonly hours: readonly [from: number, to: number] | undefined;
}

const pattern: fc.Arbitrary<Pattern> = fc.record({
  minuteStep: fc.constantFrom(1, 7, 15, 30, 45),
  hours: fc.option(
    fc
      .tuple(fc.integer({ min: 0, max: 23 }), fc.integer({ min: 0, max: 23 }))
      .map(([a, b]) => [Math.min(a, b), Math.max(a, b)] as const),
    { nil: undefined },
  ),
});

/** Returns the zone's local hour and minute for every minute of the window. */
function wallClock(zone: string, start: number): readonly (readonly [number, number])[] {
  const format = new Intl.DateTimeFormat("en-GB", {
    timeZone: zone,
    hour: "2-digit",
    minute: "2-digit",
    hourCycle: "h23",
  });
  return Array.from({ length: windowMinutes }, (_, minute) => {
    const [hours, minutes] = format.format(start + minute * minuteMs).split(":");
    return [Number(hours), Number(minutes)] as const;
  });
}

const clocks = changes.map(([zone, day]) => {
  const start = Date.parse(`${day}T00:00:00Z`);
  return { zone, start, shown: wallClock(zone, start) };
});

test("nextCronInstant() and lastCronInstant() of intervals match the local time", () => {
  fc.assert(
    fc.property(fc.constantFrom(...clocks), pattern, (clock, { minuteStep, hours }) => {
      const cron = `*/${minuteStep} ${hours === undefined ? "*" : hours.join("-")} * * *`;
      const rule = { cron, timeZone: clock.zone };
      const [first, last] = hours ?? [0, 23];
      const expected = clock.shown.flatMap(([hour, minute], at) => {
        const matches = minute % minuteStep === 0 && hour >= first && hour <= last;
        return matches ? [clock.start + at * minuteMs] : [];
      });
      const found: number[] = [];
      let instant = nextCronInstant(rule, clock.start - 1);
      while (instant !== undefined && instant < clock.start + windowMinutes * minuteMs) {
        if (found.length % 16 === 0) assert.equal(lastCronInstant(rule, instant + 999), instant);
        found.push(instant);
        instant = nextCronInstant(rule, instant);
      }
      assert.deepEqual(found, expected);
    }),
    { numRuns: 25 },
  );
});

test("nextCronInstant() of a fixed time comes once a day, however the clocks change", () => {
  const time = fc.record({
    hour: fc.integer({ min: 0, max: 23 }),
    minute: fc.integer({ min: 0, max: 59 }),
  });
  fc.assert(
    fc.property(fc.constantFrom(...clocks), time, (clock, { hour, minute }) => {
      const rule = { cron: `${minute} ${hour} * * *`, timeZone: clock.zone };
      const dayOf = new Intl.DateTimeFormat("en-GB", { timeZone: clock.zone, day: "numeric" });
      let instant = nextCronInstant(rule, clock.start) ?? 0;
      for (let run = 0; run < 4; run++) {
        const next = nextCronInstant(rule, instant) ?? 0;
        const hours = (next - instant) / 3_600_000;
        assert.ok(hours >= 22.5 && hours <= 25, `${hours} hours`);
        assert.notEqual(dayOf.format(instant), dayOf.format(next));
        assert.equal(lastCronInstant(rule, next - 1), instant);
        instant = next;
      }
    }),
    { numRuns: 120 },
  );
});
