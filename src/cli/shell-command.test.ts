import assert from "node:assert/strict";
import { test } from "node:test";
import { ShellMachine } from "../../test/support/shell-machine.ts";
import { builtinSubcommands } from "./shell-command.ts";

test("builtinSubcommands() show each command's help, with examples quoted for a command line", () => {
  let text = "";
  const commands = builtinSubcommands({ machine: new ShellMachine(), exit: () => {} });
  const publish = commands.find((command) => command.name() === "publish");
  publish?.configureOutput({ writeOut: (part) => void (text += part) }).outputHelp();
  assert.match(text, /^Usage: publish TOPIC \[ID\] \[PAYLOAD\] … \[options\]\n/);
  assert.match(text, /^ {2}in DURATION {2}/m);
  assert.match(text, /^Example: cronosdb publish .* '\{"to":"ann"\}'$/m);
});
