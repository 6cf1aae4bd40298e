import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { commandNamesByCost } from "./command-costs.ts";
import { commandTable } from "./commands.ts";

const marked = Object.values(commandNamesByCost).flat();

test("every command has exactly one cost", () => {
  const commands = Array.from(commandTable.all, ({ name }) => name.toLowerCase());
  assert.deepEqual(marked.filter((name) => !name.includes("|")).toSorted(), commands.toSorted());
});

test("every subcommand with a cost of its own exists", () => {
  for (const [command = "", word] of marked.map((name) => name.split("|"))) {
    if (word === undefined) continue;
    const { subcommands = [] } = commandTable.find(Buffer.from(command)) ?? {};
    assert.ok(
      subcommands.some(({ name }) => name === word),
      `${command} ${word}`,
    );
  }
});

test("the design names every command that is neither bounded nor sliced", () => {
  const design = readFileSync(
    new URL("../../../../docs/design/large-keys.md", import.meta.url),
    "utf8",
  );
  const missing = commandNamesByCost.unsliced.filter((name) => {
    return !new RegExp(`\`${name.toUpperCase().replace("|", " ")}[ \`]`).test(design);
  });
  assert.deepEqual(missing, []);
});
