import assert from "node:assert/strict";
import { test } from "node:test";
import { WriteReport } from "./write-report.ts";

test("WriteReport counts all rejected lines, and keeps the positions of the first 1,000", () => {
  const report = new WriteReport();
  for (let start = 0; start < 1500; start++) {
    report.drop(`reason ${start}`);
    report.noteLine({ start, end: start + 1 }, "why");
  }
  assert.equal(report.message, "partial write: reason 0 dropped=1500");
  assert.deepEqual(report.refusedLines.at(-1), { start: 999, end: 1000, reason: "why" });
});
