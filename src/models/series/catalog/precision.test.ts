import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePrecisionName, pointTimeFromMs, parsePointTime } from "./precision.ts";

test("parsePointTime reads every precision, before 1970 too", () => {
  const cases = [
    ["1", "n", 0, 1],
    ["-1", "n", -1, 999_999_999],
    ["1500000000123456789", "", 1_500_000_000, 123_456_789],
    ["1500000000123456", "u", 1_500_000_000, 123_456_000],
    ["1500000000123", "ms", 1_500_000_000, 123_000_000],
    ["-1500", "ms", -2, 500_000_000],
    ["007", "s", 7, 0],
    ["2", "m", 120, 0],
    ["-2", "h", -7200, 0],
    ["-9223372036854775806", "n", -9_223_372_037, 145_224_194],
  ] as const;
  for (const [text, unit, seconds, nanos] of cases) {
    assert.deepEqual(parsePointTime(text, parsePrecisionName(unit)), { seconds, nanos }, text);
  }
});

test("parsePointTime rejects invalid timestamps with the messages of InfluxDB 1.x", () => {
  const outside = "time outside range -9223372036854775806 - 9223372036854775806";
  const parse = 'strconv.ParseInt: parsing "';
  const cases = [
    ["-", "n", `${parse}-": invalid syntax`],
    ["9223372036854775808", "n", `${parse}9223372036854775808": value out of range`],
    ["-9223372036854775809", "s", `${parse}-9223372036854775809": value out of range`],
    ["9".repeat(100), "n", `${parse}${"9".repeat(100)}": value out of range`],
    ["9223372036854775807", "n", outside],
    ["9223372036854775807", "h", outside],
  ] as const;
  for (const [text, unit, message] of cases) {
    assert.throws(() => parsePointTime(text, parsePrecisionName(unit)), { message });
  }
});

test("pointTimeFromMs rounds down to whole units", () => {
  assert.deepEqual(pointTimeFromMs(90_123, parsePrecisionName("n")), {
    seconds: 90,
    nanos: 123_000_000,
  });
  assert.deepEqual(pointTimeFromMs(90_123, parsePrecisionName("s")), { seconds: 90, nanos: 0 });
  assert.deepEqual(pointTimeFromMs(90_123, parsePrecisionName("m")), { seconds: 60, nanos: 0 });
});
