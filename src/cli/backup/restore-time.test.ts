import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRestoreTime } from "./restore-time.ts";

test("parseRestoreTime() reads RFC 3339, Unix seconds and milliseconds, and nothing else", () => {
  const time = Date.UTC(2026, 0, 31, 12);
  const same = ["2026-01-31T12:00:00Z", "2026-01-31 13:00:00.000+01:00", "1769860800"];
  for (const text of [...same, "1769860800.0", "1769860800000"]) {
    assert.equal(parseRestoreTime(text), time, text);
  }
  const others = ["", "-1", "yesterday", "2026-01-31", "2026-01-31T12:00:00"];
  for (const text of [...others, "2026-13-01T00:00:00Z", "2026-02-30T00:00:00Z"]) {
    assert.equal(parseRestoreTime(text), undefined, text);
  }
});
