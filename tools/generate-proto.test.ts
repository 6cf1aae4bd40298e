import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { generatedSources } from "./generate-proto.ts";
import { projectRoot } from "./source-tree.ts";

for (const [path, source] of Object.entries(generatedSources())) {
  test(`${path} matches the .proto files`, () => {
    const text = readFileSync(join(projectRoot, path), "utf8");
    assert.equal(text, source, "run: node dist/tools/generate-proto.js");
  });
}
