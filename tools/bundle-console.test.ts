import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { consoleFolder } from "./bundle-console.ts";
import { projectRoot } from "./source-tree.ts";

function found(file: string, pattern: RegExp): string[] {
  const text = readFileSync(join(projectRoot, consoleFolder, file), "utf8");
  return Array.from(text.matchAll(pattern), ([, name = ""]) => name);
}

test("the built page names files that are there, and all that its script imports at once", () => {
  const named = found("index.html", /(?:href|src)="\.\/([^"]+)"/g);
  for (const name of named) assert.ok(existsSync(join(projectRoot, consoleFolder, name)), name);
  const [script = "", ...preloaded] = named.filter((name) => name.endsWith(".js"));
  assert.ok(preloaded.length > 0);
  assert.deepEqual(preloaded, found(script, /(?:from|import)"\.\/([^"]+)"/g));
});
