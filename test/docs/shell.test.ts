import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { usageOf } from "../../src/cli/shell/builtin-grammar.ts";
import { builtinCommands } from "../../src/cli/shell/builtin-commands.ts";
import { projectRoot } from "../../tools/source-tree.ts";

test("docs/guides/shell.md lists each shell command as the help shows it", () => {
  const path = join(projectRoot, "docs/guides/shell.md");
  const page = readFileSync(path, "utf8").replaceAll("\\|", "|");
  const missing = builtinCommands.map(usageOf).filter((usage) => !page.includes(`\`${usage}\``));
  assert.deepEqual(missing, []);
});
