import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "./assert.ts";
import { HOUR_MS, MINUTE_MS } from "./calendar.ts";
import { findTimeZone, ZONED_TIME_MS_MAX, localTimeToInstant } from "./time-zone.ts";

test("findTimeZone() accepts names in any case, and no offsets", () => {
  assert.equal(findTimeZone("europe/BERLIN")?.name, "Europe/Berlin");
  assert.equal(findTimeZone("Etc/GMT+3")?.offsetAt(0), -3 * HOUR_MS);
  assert.equal(findTimeZone("Asia/Tokyo")?.offsetAt(ZONED_TIME_MS_MAX), 9 * HOUR_MS);
  for (const name of ["Mars/Olympus", "", "+01:00", "a b", "Asia/To\u212Ayo"]) {
    assert.equal(findTimeZone(name), undefined, name);
  }
});

test("offsetAt() changes at the instant at which the clocks change", () => {
  const changes = [
    ["Europe/Berlin", "2024-03-31T01:00Z", 60, 120],
    // This transition does not fall on a quarter hour.
    ["America/St_Johns", "2010-03-14T03:31Z", -210, -150],
    ["Africa/Monrovia", "1972-01-07T00:44:30Z", -44.5, 0],
    // Here daylight saving time lasted only one week.
    ["America/Recife", "2000-10-08T03:00Z", -180, -120],
    ["America/Recife", "2000-10-15T02:00Z", -120, -180],
  ] as const;
  for (const [name, at, before, after] of changes) {
    const zone = must(findTimeZone(name));
    const offsets = [-1, 0].map((ms) => zone.offsetAt(Date.parse(at) + ms) / MINUTE_MS);
    assert.deepEqual(offsets, [before, after], `${name} ${at}`);
  }
});

test("localTimeToInstant() moves skipped times forward, and resolves ambiguous times to the earlier instant", () => {
  const zone = must(findTimeZone("Europe/Berlin"));
  assert.equal(
    localTimeToInstant(zone, Date.UTC(2024, 2, 31, 2, 30)),
    Date.UTC(2024, 2, 31, 1, 30),
  );
  assert.equal(
    localTimeToInstant(zone, Date.UTC(2024, 9, 27, 2, 30)),
    Date.UTC(2024, 9, 27, 0, 30),
  );
  assert.equal(
    localTimeToInstant(zone, Date.UTC(2024, 9, 27, 3, 30)),
    Date.UTC(2024, 9, 27, 2, 30),
  );
  assert.equal(localTimeToInstant(zone, Date.UTC(2024, 6, 1)), Date.UTC(2024, 5, 30, 22));
});
