/** Checks that docs/guides/mongodb.md lists every supported command. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { mongoCommands } from "../../src/protocols/mongo/commands.ts";
import { projectRoot } from "../../tools/source-tree.ts";

test("docs/guides/mongodb.md lists the commands, and no others", () => {
  const page = readFileSync(join(projectRoot, "docs/guides/mongodb.md"), "utf8");
  const [, section = ""] = /## Commands\n([^]*?)\n## /.exec(page) ?? [];
  const listed = [...section.matchAll(/`(\w+)`/g)].map(([, name]) => name);
  const known = mongoCommands.all.map(({ name }) => name);
  assert.deepEqual(listed.filter((name) => name !== "failCommand").toSorted(), known.toSorted());
});
