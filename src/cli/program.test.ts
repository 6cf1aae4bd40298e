import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../test/support/shell-machine.ts";
import { createProgram } from "./program.ts";
import { builtinCommands } from "./shell/builtin-commands.ts";

test("createProgram() has a subcommand for each built-in command, and no duplicate names", () => {
  const program = createProgram("1", { machine: new ShellMachine(), exit: () => {} });
  const names = program.commands.map((command) => command.name());
  assert.equal(new Set(names).size, names.length);
  const help = program.helpInformation();
  for (const { name } of builtinCommands) assert.match(help, new RegExp(`^ {2}${name} `, "m"));
  assert.doesNotMatch(help, /candidates/);
});
