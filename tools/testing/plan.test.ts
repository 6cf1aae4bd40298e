import assert from "node:assert/strict";
import { test } from "node:test";
import { groupFiles, selectFiles, testFiles } from "./plan.ts";
import { hasOwnProcess, tierOf, tiers } from "./tiers.ts";

const files = [
  "src/log/a.fuzz.test.ts",
  "src/log/a.test.ts",
  "test/crash/log.test.ts",
  "test/torture/b.test.ts",
  "bench/jobs.test.ts",
];

test("the three tiers together run every test file of the project once", () => {
  const all = testFiles();
  const groups = tiers.flatMap((suite) => groupFiles(selectFiles(all, { suite, filters: [] })));
  assert.deepEqual(groups.flat().toSorted(), all.toSorted());
  for (const group of groups) {
    assert.ok(group.length === 1 || !group.some(hasOwnProcess), group[0]);
    assert.equal(new Set(group.map(tierOf)).size, 1);
  }
});

test("selectFiles() takes the quick tier by default, and a filter finds files of all tiers", () => {
  const [fuzz, unit, crash, torture] = files;
  assert.deepEqual(selectFiles(files, { suite: undefined, filters: [] }), [fuzz, unit]);
  assert.deepEqual(selectFiles(files, { suite: undefined, filters: ["log"] }), [fuzz, unit, crash]);
  assert.deepEqual(selectFiles(files, { suite: "integration", filters: ["log"] }), [crash]);
  assert.deepEqual(selectFiles(files, { suite: "unit", filters: [] }), [unit]);
  assert.deepEqual(selectFiles(files, { suite: "fuzz", filters: [] }), [fuzz]);
  assert.deepEqual(selectFiles(files, { suite: "torture", filters: [] }), [crash, torture]);
});
