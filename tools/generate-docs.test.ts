import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { generatedPages, withGeneratedTables } from "./generate-docs.ts";
import { projectRoot } from "./source-tree.ts";

for (const page of generatedPages) {
  test(`${page} has the tables that the code declares`, async () => {
    const text = readFileSync(join(projectRoot, page), "utf8");
    assert.match(text, /<!-- table \w+ -->/);
    assert.equal(text, await withGeneratedTables(text), `run: node dist/tools/generate-docs.js`);
  });
}

test("withGeneratedTables() replaces only the text between the marker comments", async () => {
  const page = "before\n<!-- table settings -->\nold\n<!-- end -->\nafter\n";
  const result = await withGeneratedTables(page);
  assert.match(result, /^before\n<!-- table settings -->\n\| flag .*<!-- end -->\nafter\n$/s);
  assert.doesNotMatch(result, /\nold\n/);
  await assert.rejects(withGeneratedTables(page.replace("settings", "nonsense")), /"nonsense"/);
});
