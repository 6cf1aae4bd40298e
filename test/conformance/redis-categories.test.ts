/** Compares the ACL categories of every command and subcommand with those of redis-server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "ioredis";
import { aclCategoriesOf, commandsAndSubcommands } from "../../src/protocols/resp/categories.ts";
import { commandTable } from "../../src/protocols/resp/commands.ts";
import { redisAclCategories } from "../../src/engine/operations/redis-categories.ts";
import { startRedisServer } from "../support/redis-server.ts";

/** These commands exist in Redis 7.2 but not in 7.0. */
const newer: ReadonlySet<string> = new Set(["client|setinfo", "client|no-touch"]);

type Told = readonly [name: string, ...rest: readonly unknown[]];

/** Maps each command and subcommand to its categories. */
function categoriesIn(told: readonly Told[]): ReadonlyMap<string, readonly string[]> {
  return new Map(
    told.flatMap((each) => {
      const categories = (each[6] as readonly string[]).map((name) => name.slice(1));
      return [[each[0], categories.toSorted()] as const, ...categoriesIn(each[9] as Told[])];
    }),
  );
}

test("aclCategoriesOf() agrees with redis-server", async (t) => {
  const port = await startRedisServer(t);
  if (port === undefined) return;
  const redis = new Redis(port, "127.0.0.1");
  t.after(() => redis.disconnect());
  const theirs = categoriesIn((await redis.call("COMMAND")) as Told[]);
  const all = commandsAndSubcommands(commandTable);
  const compared = all.filter(({ name }) => theirs.has(name) && !newer.has(name));
  assert.ok(compared.length > 150, `${compared.length} commands`);
  const ours = compared.map((spec) => [spec.name, [...aclCategoriesOf(spec)].toSorted()]);
  assert.deepEqual(
    ours,
    compared.map(({ name }) => [name, theirs.get(name)]),
  );
  assert.deepEqual(await redis.acl("CAT"), redisAclCategories);
});
