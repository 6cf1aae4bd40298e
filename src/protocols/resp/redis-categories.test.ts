import assert from "node:assert/strict";
import { test } from "node:test";
import { unimplementedCommands } from "../../engine/auth/unimplemented-commands.ts";
import { aclRuleCategoriesOf, commandsAndSubcommands } from "./categories.ts";
import { commandTable } from "./commands.ts";
import {
  redisAclCategoriesByCommand,
  redisAclCategories,
} from "../../engine/operations/redis-categories.ts";

test("redisAclCategoriesByCommand uses only valid categories, and marks each command fast or slow", () => {
  const ofKill = ["admin", "connection", "dangerous", "slow"];
  assert.deepEqual(redisAclCategoriesByCommand.get("client|kill"), ofKill);
  for (const [name, categories] of redisAclCategoriesByCommand) {
    for (const category of categories) assert.ok(redisAclCategories.includes(category), name);
    assert.notEqual(categories.includes("fast"), categories.includes("slow"), name);
  }
});

test("the commands listed as absent are not implemented, and every category has a command", () => {
  const all = commandsAndSubcommands(commandTable);
  assert.deepEqual(
    all.filter(({ name }) => unimplementedCommands.has(name.toLowerCase())),
    [],
  );
  const used = new Set(all.flatMap(aclRuleCategoriesOf));
  assert.deepEqual(
    redisAclCategories.filter((name) => !used.has(name)),
    [],
  );
});
