/** Which tests a run takes, and in which order. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { nodeArguments, propertySeed, selectTests } from "./run-tests.ts";

const files = [
  "dist/bench/load.test.js",
  "dist/src/base/key.fuzz.test.js",
  "dist/src/log/log.test.js",
  "dist/test/crash/kill.test.js",
  "dist/test/docs/docs.test.js",
  "dist/tools/run-tests.test.js",
];

test("selectTests() runs unit tests first, benchmarks last", () => {
  assert.deepEqual(selectTests(files, "all", []), [
    "dist/src/base/key.fuzz.test.js",
    "dist/src/log/log.test.js",
    "dist/test/crash/kill.test.js",
    "dist/test/docs/docs.test.js",
    "dist/tools/run-tests.test.js",
    "dist/bench/load.test.js",
  ]);
});

test("selectTests() takes only the folders of the set", () => {
  assert.deepEqual(selectTests(files, "unit", []), ["dist/src/log/log.test.js"]);
  assert.deepEqual(selectTests(files, "fuzz", []), ["dist/src/base/key.fuzz.test.js"]);
  assert.deepEqual(selectTests(files, "torture", []), ["dist/test/crash/kill.test.js"]);
});

test("selectTests() keeps the files that any filter is a part of", () => {
  assert.deepEqual(selectTests(files, "all", ["key", "kill"]), [
    "dist/src/base/key.fuzz.test.js",
    "dist/test/crash/kill.test.js",
  ]);
  assert.deepEqual(selectTests(files, "unit", ["nothing"]), []);
});

test("nodeArguments() limits the time of a process, but not in torture", () => {
  const isLimit = (argument: string): boolean => argument.startsWith("--test-timeout=");
  assert.ok(nodeArguments("all", 1).some(isLimit));
  assert.ok(!nodeArguments("torture", 1).some(isLimit));
});

test("propertySeed() is fixed in npm test, random in fuzzing, and can be named", () => {
  assert.equal(propertySeed("all", {}), 1);
  assert.equal(propertySeed("fuzz", {}), undefined);
  assert.equal(propertySeed("fuzz", { TORTURE_SEED: "-7" }), -7);
});
