import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../test/support/shell-machine.ts";
import { programOf } from "./program.ts";
import { words } from "./shell/words.ts";

test("programOf() has a subcommand for each built-in command, and no duplicate names", () => {
  const program = programOf("1", { machine: new ShellMachine(), exit: () => {} });
  const names = program.commands.map((command) => command.name());
  assert.equal(new Set(names).size, names.length);
  const help = program.helpInformation();
  for (const { name } of words) assert.match(help, new RegExp(`^ {2}${name} `, "m"));
  assert.doesNotMatch(help, /candidates/);
});
