import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { parseArguments } from "./run-tests.ts";

function runTests(...args: string[]) {
  const program = join(import.meta.dirname, "run-tests.js");
  const env = { TEST_SEED: "7" };
  return spawnSync(process.execPath, [program, ...args], { env, encoding: "utf8" });
}

test("parseArguments() separates suites, filters and options of Node", () => {
  assert.deepEqual(parseArguments(["log", "--torture", "--long", "--test-only", "--node=/n"]), {
    suites: ["long", "torture"],
    filters: ["log"],
    isChangedOnly: false,
    isVerbose: false,
    node: "/n",
    nodeOptions: ["--test-only"],
  });
  assert.throws(() => parseArguments(["--slow"]), /Unknown option --slow: expected one of --quick/);
});

test("run-tests prints the seed with the command that replays the run", () => {
  const { status, stdout } = runTests("src/base/fifo.test");
  assert.match(stdout, /with seed 7\. Replay: TEST_SEED=7 npm test -- src\/base\/fifo\.test\n/);
  assert.match(stdout, /Tests: [1-9]\d* passed, 0 failed/);
  assert.equal(status, 0);
});

test("run-tests fails if no file matches", () => {
  const { status, stderr } = runTests("no-such-file");
  assert.match(stderr, /No test file matches \["no-such-file"\]/);
  assert.equal(status, 2);
});
