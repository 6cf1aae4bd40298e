import assert from "node:assert/strict";
import { test } from "node:test";
import { ESTIMATED_FILES_MAX, selectLongTests, SHARE_COUNT } from "./long-selection.ts";
import { selectFiles, testFiles } from "./plan.ts";

test("selectLongTests() takes the tests of the folders that have changed", () => {
  const layouts = "test/mongo/layouts/divided.test.ts";
  const replicas = "test/server/replicas.test.ts";
  const bench = "bench/jobs.test.ts";
  const after = (...files: string[]) => {
    // This seed's share has none of the three files.
    return selectLongTests([layouts, replicas, bench], { files, isExact: true }, 3).files;
  };
  assert.deepEqual(after("README.md", "bench/tsbs.ts", "bench/results/redis.jsonl"), []);
  assert.ok(after("src/sharding/documents/new-file.ts").includes(layouts));
  assert.deepEqual(after("src/cluster/replica-moves.ts"), [replicas]);
  assert.deepEqual(after(replicas), [replicas]);
  for (const name of ["jobs.test", "jobs", "support/redis", "support/job-rivals"]) {
    assert.deepEqual(after(`bench/${name}.ts`), [bench], name);
  }
});

test("selectLongTests() puts every long test into exactly one share", () => {
  const all = selectFiles(testFiles(), { suite: "long", filters: [] });
  const shares = Array.from({ length: SHARE_COUNT }, (_, seed) => {
    return selectLongTests(all, { files: undefined, isExact: false }, 1_234 + seed).files;
  });
  assert.deepEqual(shares.flat().toSorted(), all.toSorted());
});

test("selectLongTests() defers the older changes of an estimate, and none of a known range", () => {
  const all = [..."abcdefgh"].map((name) => `test/torture/${name}.test.ts`);
  all.push("test/console/pages.test.ts");
  const files = ["console/main.tsx", "src/cluster/members.ts"];
  const exact = selectLongTests(all, { files, isExact: true }, all.length);
  assert.deepEqual(exact, { files: [all.at(-1), ...all.slice(0, -1)], deferred: [] });
  assert.deepEqual(selectLongTests(all, { files, isExact: false }, all.length), {
    files: exact.files.slice(0, ESTIMATED_FILES_MAX),
    deferred: exact.files.slice(ESTIMATED_FILES_MAX),
  });
});

test("selectLongTests() lets the seed choose among the files that one change triggers", () => {
  const all = [..."abcdefg"].map((name) => `test/torture/${name}.test.ts`);
  const changes = { files: ["src/cluster/members.ts"], isExact: false };
  // These seeds have an empty share.
  const chosen = all.flatMap((_, n) => selectLongTests(all, changes, 10 + n).files);
  assert.equal(chosen.length, all.length * ESTIMATED_FILES_MAX);
  assert.deepEqual([...new Set(chosen)].toSorted(), all);
});
