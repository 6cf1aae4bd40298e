import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { apiPages } from "./generate-api.ts";
import { projectRoot } from "./source-tree.ts";

test("the API reference matches the library's types", () => {
  const pages = apiPages();
  assert.match(pages.get("docs/reference/api/events.md") ?? "", /^ {2}pauseGroup\(/m);
  for (const [path, text] of pages) {
    const stored = readFileSync(join(projectRoot, path), "utf8");
    assert.ok(stored === text, `${path} is outdated: run node dist/tools/generate-api.js`);
  }
});
