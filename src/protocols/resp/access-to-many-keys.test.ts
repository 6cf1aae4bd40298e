/** Tests the permissions of commands whose keys are checked in slices. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { UserPermissions } from "../../engine/auth/access.ts";
import { CompiledAclRules } from "../../engine/auth/rule-set.ts";
import { ARGUMENTS_AT_ONCE_MAX } from "./parser.ts";

const keys = Array.from({ length: 2 * ARGUMENTS_AT_ONCE_MAX }, (_, at) => `a${at}`);
const refused = /NOPERM .* one of the keys/;

async function start(t: TestContext, rules: readonly string[]) {
  const database = await respDatabase();
  t.after(() => database.close());
  const admin = database.pipe();
  assert.equal(await admin.call(["ACL", "SETUSER", "u", "on", "nopass", ...rules]), "OK");
  const client = database.pipe();
  await client.call("AUTH u any");
  return { admin, client };
}

test("the keys of a large command are checked once, with pauses", async (t) => {
  const { client } = await start(t, ["~a*", "+@all"]);
  const { mayUse } = CompiledAclRules.prototype;
  const checks = { all: 0, inStep: 0, most: 0 };
  t.after(() => (CompiledAclRules.prototype.mayUse = mayUse));
  CompiledAclRules.prototype.mayUse = function (use) {
    if (checks.inStep++ === 0) queueMicrotask(() => (checks.inStep = 0));
    checks.most = Math.max(checks.most, checks.inStep);
    checks.all++;
    return mayUse.call(this, use);
  };
  assert.equal(await client.call(["EXISTS", ...keys]), "0");
  assert.ok(checks.most <= ARGUMENTS_AT_ONCE_MAX, `${checks.most} checks without a pause`);
  assert.ok(checks.all >= keys.length && checks.all < keys.length + 10, `${checks.all} checks`);
});

test("one rule set must allow all keys of a large command", async (t) => {
  const { client } = await start(t, ["~a*", "~b", "%R~r", "+@all", "(~a* ~c +@all)", "(~* +get)"]);
  const reply = async (...words: string[]) => String(await client.call(words));
  assert.equal(await reply("DEL", ...keys, "b"), "0");
  assert.equal(await reply("DEL", ...keys.with(9_000, "c")), "0");
  assert.match(await reply("DEL", ...keys.with(9_000, "c"), "b"), refused);
  assert.match(await reply("DEL", "d", ...keys), refused);
  assert.match(await reply("DEL", ...keys, "r"), refused);
  assert.equal(await reply("SUNIONSTORE", "b", ...keys, "r"), "0");
  assert.match(await reply("SUNIONSTORE", "r", ...keys), refused);
  assert.equal(await reply("MULTI"), "OK");
  assert.match(await reply("DEL", ...keys, "d"), refused);
  assert.match(await reply("EXEC"), /EXECABORT/);
});

test("a large command is refused if a key is revoked while its keys are checked", async (t) => {
  const { admin, client } = await start(t, ["~a*", "~b", "+@all"]);
  const { decidingUses } = UserPermissions.prototype;
  const key = { isRevoked: false };
  t.mock.method(
    UserPermissions.prototype,
    "decidingUses",
    function* (this: UserPermissions, uses: never) {
      const deciding = yield* decidingUses.call(this, uses);
      void admin.call("ACL SETUSER u resetkeys ~a*").then(() => (key.isRevoked = true));
      while (!key.isRevoked) yield;
      return deciding;
    },
  );
  assert.match(String(await client.call(["DEL", ...keys, "b"])), refused);
});
