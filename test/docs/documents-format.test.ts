import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";

test("docs/design/formats/documents.md names every kind of row that rows.ts has", () => {
  const page = readFileSync(join(projectRoot, "docs/design/formats/documents.md"), "utf8");
  const source = readFileSync(join(projectRoot, "src/models/documents/rows.ts"), "utf8");
  const defined = source.matchAll(/= `D\$\{encodeKeyU8\((\d+)\)\}`/g);
  const kinds = Array.from(defined, ([, kind]) => Number(kind));
  const rows = Array.from(page.matchAll(/^\| (\d+) [a-z ]+ \|/gm), ([, kind]) => Number(kind));
  assert.ok(kinds.length > 8);
  assert.deepEqual(rows, kinds);
});
