/** Reruns the document tests with their buckets on other shards. See test-layout.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testFiles } from "../../tools/testing/plan.ts";
import { runProcess } from "../../tools/testing/run-process.ts";
import { failuresOf } from "../../tools/testing/summary.ts";

const FILE_MS_MAX = 300_000;

/** The file pattern of each suite. All files of a suite run in one process. */
const suites: Readonly<Record<string, RegExp>> = {
  "MongoDB's driver": /^test\/mongo\/(?:driver|change-streams|sessions)\./,
  "transactions and retries": /^test\/mongo\/(?:isolation|retries)\./,
  "Mongoose, vectors and users": /^test\/mongo\/(?:mongoose|vector-search|roles|login)\./,
  "commands and routes": /^src\/protocols\/(?:mongo\/(?:commands|cursors)|\w+\/documents)\//,
  "connect()": /\/(?:contracts\/buckets|(?:remote|transaction)-documents|document-handlers)\./,
  "import and export": /\/(?:document-import-writer|export-documents|import-rows|import-mongodb)\./,
};

/** Tests that may fail on a divided bucket, and why. Sharded MongoDB has the same differences. */
const differences: Readonly<Record<string, string>> = {
  "explain of count and of countDocuments() has COUNT_SCAN and no documents": "the plan's shape",
};

export function runSuitesWithLayout(layout: "away" | "divided"): void {
  for (const [name, pattern] of Object.entries(suites)) {
    test(`${layout}: ${name}`, async (t) => {
      const files = testFiles().filter((file) => pattern.test(file) && !file.includes(".fuzz."));
      const environment = { ...process.env, NODE_TEST_CONTEXT: undefined, TEST_BUCKETS: layout };
      const options = { environment, fileMsMax: FILE_MS_MAX, signal: t.signal };
      const result = await runProcess(files, options);
      const passed = result.tests.filter(({ outcome }) => outcome === "passed").length;
      console.log(`${t.name}: ${passed} of ${result.tests.length} tests passed`);
      const failed = failuresOf([result]).filter((each) => {
        return layout === "away" || !(each.name in differences);
      });
      const texts = failed.map((each) => `${each.name}\n${each.text}`);
      assert.ok(passed > 0 && failed.length === 0, texts.join("\n"));
    });
  }
}
