import assert from "node:assert/strict";
import { test } from "node:test";
import { utc } from "../../base/time-zone.ts";
import { formatTime, isoFormat } from "./date-format.ts";
import { timeZoneOf } from "./time-zone.ts";

test("formatTime() formats early dates and negative times", () => {
  const cases = [
    [isoFormat, utc, "1969-12-31T23:59:59.999Z"],
    ["%H:%M:%S %z (%Z minutes)", timeZoneOf("Asia/Kathmandu"), "05:29:59 +0530 (330 minutes)"],
    ["%H %z", timeZoneOf("-03:30"), "20 -0330"],
    ["%j %U %V %u %w", utc, "365 52 01 3 4"],
  ] as const;
  for (const [format, zone, expected] of cases)
    assert.equal(formatTime(-1, format, zone), expected);
  const farAway = Date.UTC(12_000, 0);
  assert.throws(() => formatTime(farAway, "%Y", utc), /outside the supported range of 0-9999/);
  assert.equal(formatTime(farAway, "%m", utc), "01");
});
