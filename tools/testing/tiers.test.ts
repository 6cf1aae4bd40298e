import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { projectRoot } from "../source-tree.ts";
import { testFiles } from "./plan.ts";
import { budgetSecondsByPath, longParts, ownProcessByPath, tierByPath, tierOf } from "./tiers.ts";

test("every entry of the tables applies to a test file, and every watched folder exists", () => {
  const files = testFiles();
  const paths = [tierByPath, ownProcessByPath, budgetSecondsByPath].flatMap(Object.keys);
  assert.deepEqual(
    paths.filter((path) => !files.some((file) => file.startsWith(path))),
    [],
  );
  const folders = Object.values(longParts).flat();
  assert.deepEqual(
    folders.filter((folder) => !existsSync(join(projectRoot, folder))),
    [],
  );
});

test("tierOf() takes the longest path that matches", () => {
  assert.equal(tierOf("test/console/access.test.ts"), "integration");
  assert.equal(tierOf("test/console/pages.test.ts"), "long");
  assert.equal(tierOf("test/upgrade/upgrade.test.ts"), "quick");
  assert.throws(() => tierOf("elsewhere/a.test.ts"), /No tier .* has elsewhere/);
});
