import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { projectRoot } from "../../tools/source-tree.ts";

test("the demo shows jobs that fire, are retried and finish", async () => {
  const run = promisify(execFile);
  const options = { cwd: projectRoot };
  const { stdout, stderr } = await run(process.execPath, ["examples/demo.js"], options);
  const stepsOf = (id: string): string => {
    const lines = stdout.matchAll(new RegExp(`^[\\d.]+ s +(\\w+) +${id} `, "gm"));
    return Array.from(lines, ([, step]) => step).join(" ");
  };
  assert.equal(stepsOf("welcome-ann"), "scheduled fired finished");
  assert.equal(stepsOf("invoice-17"), "scheduled fired failed fired failed fired finished");
  assert.equal(stepsOf("reminder-bob"), "scheduled fired finished");
  assert.match(stdout, /All 3 jobs are done/);
  assert.equal(stderr, "");
});
