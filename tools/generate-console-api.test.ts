import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { generateConsoleApi } from "./generate-console-api.ts";
import { projectRoot } from "./source-tree.ts";

test("the console has the types that the routes declare", () => {
  for (const [path, text] of generateConsoleApi()) {
    const stored = readFileSync(join(projectRoot, path), "utf8");
    assert.ok(stored === text, `${path} is outdated; run: node dist/tools/generate-console-api.js`);
  }
});
