import assert from "node:assert/strict";
import { test } from "node:test";
import { timeZoneOf } from "./time-zone.ts";

const hour = 3_600_000;

test("timeZoneOf() accepts names and offsets", () => {
  const winter = Date.UTC(2024, 0, 15);
  const summer = Date.UTC(2024, 6, 15);
  const cases = [
    ["Europe/Berlin", 1, 2],
    ["America/New_York", -5, -4],
    ["Asia/Kolkata", 5.5, 5.5],
    ["UTC", 0, 0],
    ["+05:30", 5.5, 5.5],
    ["-0300", -3, -3],
    ["+02", 2, 2],
  ] as const;
  for (const [name, inWinter, inSummer] of cases) {
    const zone = timeZoneOf(name);
    assert.equal(zone.offsetAt(winter), inWinter * hour, name);
    assert.equal(zone.offsetAt(summer), inSummer * hour, name);
  }
  for (const name of ["Mars/Olympus", "", "+5", "a b"]) {
    assert.throws(() => timeZoneOf(name), /unrecognized time zone identifier/);
  }
});
