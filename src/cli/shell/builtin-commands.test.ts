import assert from "node:assert/strict";
import { test } from "node:test";
import { readArguments } from "./read-arguments.ts";
import { classifyLine } from "./statement.ts";
import { tokenize } from "./tokens.ts";
import { builtinCommands } from "./builtin-commands.ts";
import { ShellTimeZone } from "./zone.ts";

test("each built-in command has an action and an example that parses", async () => {
  const moment = { now: Date.parse("2030-01-31T12:00:00Z"), zone: new ShellTimeZone("UTC") };
  for (const word of builtinCommands) {
    const statement = classifyLine(word.example);
    assert.ok(statement.kind === "word" && statement.word === word, word.example);
    readArguments(word, tokenize(statement.rest), moment);
    assert.equal((await word.load()).name, word.name);
  }
});
