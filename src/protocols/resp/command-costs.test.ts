import assert from "node:assert/strict";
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

test("every command is bounded or sliced, unless it runs the client's own code", () => {
  assert.deepEqual(Object.keys(commandNamesByCost), ["bounded", "sliced", "user"]);
  const others = commandNamesByCost.user.filter((name) => {
    return commandTable.find(Buffer.from(name))?.group !== "scripting";
  });
  assert.deepEqual(others, ["exec"]);
});
