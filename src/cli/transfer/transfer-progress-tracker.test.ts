import assert from "node:assert/strict";
import { test } from "node:test";
import { TransferProgressTracker } from "./transfer-progress-tracker.ts";

test("TransferProgressTracker shows the first ten refusals, and progress a few times a second", () => {
  let now = 0;
  let shown = "";
  const tally = new TransferProgressTracker("points", {
    now: () => now,
    write: (text) => (shown += text),
  });
  for (let line = 1; line <= 12; line++) tally.refuse(`Line ${line}`, "bad");
  tally.skipped = 2;
  tally.wrote(3);
  assert.equal(shown, "");
  now = 1000;
  tally.wrote(4);
  assert.match(shown, /K9\/s, 9 points$/);
  now = 3000;
  tally.read(0.456);
  assert.match(shown, /K45%, 3\/s, 9 points$/);
  tally.note("Told once");
  tally.note("Told once");
  const lines = tally.summary().split("\n");
  assert.deepEqual(lines.slice(0, 3), [
    "Told once",
    "7 points written, 2 skipped (already there), 12 refused",
    "Line 1: bad",
  ]);
  assert.deepEqual(lines.slice(-3), ["Line 10: bad", "… and 2 more", ""]);
  assert.match(tally.summary({ isDryRun: true }), /7 points would be written/);
});
