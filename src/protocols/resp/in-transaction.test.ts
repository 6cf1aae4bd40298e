import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import type { CommandSpec } from "./command.ts";
import { isKeyCommandGroup } from "./key-command-groups.ts";
import { commandTable } from "./commands.ts";
import { commandsWithTransactionRule, commandBehaviorInTransaction } from "./in-transaction.ts";

interface Form {
  readonly name: string;
  readonly second: string | undefined;
  readonly words: readonly string[];
}

/** Builds one request for each subcommand of the command. */
function formsOf({ name, arity, subcommands }: CommandSpec): Form[] {
  const asked = (count: number, words: readonly string[]): string[] => {
    return [...words, ...Array.from({ length: Math.abs(count) - words.length }, () => "1")];
  };
  if (subcommands === undefined) return [{ name, second: undefined, words: asked(arity, [name]) }];
  return subcommands.map((each) => {
    return { name, second: each.name, words: asked(each.arity, [name, each.name]) };
  });
}

const forms: readonly Form[] = [
  ...Array.from(commandTable.all).flatMap((spec) => formsOf(spec)),
  { name: "COMMIT", second: "token", words: ["COMMIT", "TOKEN", "1"] },
];

test("every command has a transaction role, and the table has no unknown names", () => {
  const names = forms.flatMap(({ name, second }) => [name, `${name}|${second}`]);
  const known = new Set(names.map((name) => name.toLowerCase()));
  const listed = new Set(commandsWithTransactionRule);
  for (const { name, group } of commandTable.all) {
    if (isKeyCommandGroup(group) || group === "zmap" || group === "document") continue;
    assert.ok(listed.has(name.toLowerCase()), `${name} must be in the table of in-transaction.ts`);
  }
  assert.deepEqual(
    [...commandsWithTransactionRule].filter((name) => !known.has(name)),
    [],
  );
});

test("MULTI queues what EXEC can run, and refuses the rest at once", async () => {
  const database = await respDatabase();
  try {
    for (const { name, second, words } of forms) {
      const role = commandBehaviorInTransaction(name, second);
      if (role === "own") continue;
      const client = await database.connect();
      client.ask("MULTI", words, "EXEC", "PING end");
      const text = await client.match(/\$3\r\nend\r\n$/);
      const isRefused = role === "open" || role === "refused";
      const form = words.join(" ");
      assert.equal(/^\+OK\r\n-ERR .* (?:MULTI|transaction)/.test(text), isRefused, form + text);
      assert.equal(text.includes("-EXECABORT"), isRefused, form + text);
      assert.doesNotMatch(text, /must not wait/, form);
      client.close();
    }
  } finally {
    await database.close();
  }
});

test("BEGIN rejects commands that cannot run in a transaction, and stays open", async () => {
  const database = await respDatabase();
  try {
    for (const { name, second, words } of forms) {
      if (commandBehaviorInTransaction(name, second) !== "refused") continue;
      const client = await database.connect();
      client.ask("BEGIN", "SET k 1", words, "ROLLBACK", "GET k");
      const text = await client.match(/\$-1\r\n$/);
      assert.match(text, /^\+OK\r\n\+OK\r\n-ERR .* not allowed within a transaction\r\n\+OK\r\n/);
      client.close();
    }
  } finally {
    await database.close();
  }
});
