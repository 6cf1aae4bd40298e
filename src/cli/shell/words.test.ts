import assert from "node:assert/strict";
import { test } from "node:test";
import { readArguments } from "./read-arguments.ts";
import { statementOf } from "./statement.ts";
import { tokensOf } from "./tokens.ts";
import { words } from "./words.ts";
import { Zone } from "./zone.ts";

test("each built-in command has an action and an example that parses", async () => {
  const moment = { now: Date.parse("2030-01-31T12:00:00Z"), zone: new Zone("UTC") };
  for (const word of words) {
    const statement = statementOf(word.example);
    assert.ok(statement.kind === "word" && statement.word === word, word.example);
    readArguments(word, tokensOf(statement.rest), moment);
    assert.equal((await word.load()).name, word.name);
  }
});
