import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProcessResult } from "./run-process.ts";
import { progressText, summaryText } from "./summary.ts";

const cheap = "src/a.test.ts";
const costly = "src/b.test.ts";
const result: ProcessResult = {
  files: [cheap, costly],
  tests: [
    { kind: "result", file: cheap, name: "good", outcome: "passed", wallMs: 1 },
    { kind: "result", file: cheap, name: "left", outcome: "skipped", wallMs: 0, text: "no server" },
    {
      kind: "result",
      file: costly,
      name: "bad",
      outcome: "failed",
      wallMs: 2,
      text: String(new Error("wrong").stack),
    },
  ],
  times: [
    { file: cheap, cpuMs: 100, wallMs: 200 },
    { file: costly, cpuMs: 60_000, wallMs: 70_000 },
  ],
  cpuMs: 61_000,
  wallMs: 71_000,
  output: "",
};

test("progressText() names the tests that failed or were skipped", () => {
  assert.deepEqual(progressText(result, false).split("\n"), [
    "FAIL src/a.test.ts and 1 more: 3 tests, 71.0 s",
    "     skip left (0 ms): no server",
    "     FAIL bad (2 ms)",
    "",
  ]);
  assert.match(progressText(result, true), /ok {3}good/);
});

test("summaryText() has the slowest files, budgets, failures with their replay, and totals", () => {
  const text = summaryText([result], { wallMs: 72_000, replay: (file) => `again ${file}` });
  assert.match(text, /^Slowest files.*\n +60\.0 s +70\.0 s +src\/b\.test\.ts\n.*src\/a\.test/m);
  assert.match(text, /^Above their budget.*\n +60\.0 s +\d+ s +src\/b\.test\.ts\n\n/m);
  assert.match(text, /Error: wrong\n +at tools\/testing\/summary\.test\.ts:19:/);
  assert.match(text, /Replay: again src\/b\.test\.ts/);
  assert.match(text, /Tier quick: 2 files, 61\.0 s of processor time\n/);
  assert.match(text, /Tests: 1 passed, 1 failed, 1 skipped in 72\.0 s\n$/);
});
