import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../test/support/test-shard.ts";
import { until } from "../../test/support/until.ts";
import { UserPermissions } from "../engine/auth/access.ts";
import { UserStore } from "../engine/auth/user-store.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import { readSettings } from "./config/read-settings.ts";
import { buildServerConfig } from "./config/server-config.ts";
import { applyFollowerPasswordSettings, applyPasswordSettings } from "./protection.ts";

const names = { isCommand: () => true, isCategory: () => true };

type Flags = Readonly<Record<string, string>>;

/** Sets up users that persist across restarts. */
async function setUp() {
  const { shard } = await openTestShard();
  const start = async (flags: Flags = {}, isTakeover = false) => {
    const users = new UserStore(shard, new SeededRandom(1));
    const warnings: string[] = [];
    const config = { ...configOf(flags), isTakeover };
    const protection = await applyPasswordSettings(users, config, (it) => void warnings.push(it));
    return { users, warnings, protection };
  };
  return { shard, start };
}

function configOf(flags: Flags) {
  return buildServerConfig(readSettings({ flags, environment: {} }).values);
}

const password = { requirepass: "pw" };

test("applyPasswordSettings() refuses to open a protected database without a password", async () => {
  const byPassword = /it had a password until now/;
  const cases: readonly {
    readonly first?: Flags;
    readonly users?: Readonly<Record<string, string>>;
    readonly second?: Flags;
    readonly refusal?: RegExp;
  }[] = [
    {},
    { users: { default: "-flushall" } },
    { first: password, refusal: byPassword },
    { first: password, second: password },
    { first: password, second: { requirepass: "another" } },
    { first: password, second: { "auth-enabled": "true" }, refusal: byPassword },
    { first: password, second: { insecure: "true" } },
    { first: password, users: { default: "-flushall" } },
    { first: password, users: { default: "nopass -flushall" }, refusal: byPassword },
    { users: { ann: "on >x" } },
    { users: { ann: "on >x" }, second: { "auth-enabled": "true" } },
    { users: { ann: "on >x +get" }, second: { "auth-enabled": "true" } },
    { users: { ann: "on >x", default: ">y" } },
    { users: { ann: "on >x +@all", default: "off" } },
    { users: { ann: "on >x", default: "-@all +get" } },
  ];
  for (const [at, { first, users = {}, second, refusal }] of cases.entries()) {
    const { shard, start } = await setUp();
    const before = await start(first);
    for (const [name, rules] of Object.entries(users)) {
      await before.users.change(name, rules.split(" "), names);
    }
    const again = start(second);
    if (refusal === undefined) await assert.doesNotReject(again, `case ${at}`);
    else await assert.rejects(again, refusal, `case ${at}`);
    await shard.close();
  }
});

test("applyPasswordSettings() opens a database that was unprotected before, and warns if it has users", async () => {
  const { shard, start } = await setUp();
  await start(password);
  await start({ insecure: "true" });
  const { users } = await start();
  await users.change("ann", ["on"], names);
  assert.match((await start()).warnings.join(), /^This database has 1 users, but clients without/);
  await shard.close();
});

test("applyPasswordSettings() warns about unprotected interfaces, naming the setting", async () => {
  const cases: readonly (readonly [Flags, readonly RegExp[]])[] = [
    [{}, []],
    [{ "auth-enabled": "true" }, [/^--auth-enabled protects .* until CRONOS_REQUIREPASS/]],
    [{ ...password, "auth-enabled": "true" }, []],
  ];
  for (const [flags, expected] of cases) {
    const { shard, start } = await setUp();
    const { warnings } = await start(flags);
    assert.equal(warnings.length, expected.length, warnings.join());
    expected.forEach((text, at) => assert.match(warnings[at] ?? "", text));
    await shard.close();
  }
});

test("applyPasswordSettings() warns once when no user can manage users any more", async () => {
  const { shard, start } = await setUp();
  const { users, warnings } = await start();
  await users.change("ann", ["on", ">x", "+acl"], names);
  await users.change("default", ["off"], names);
  assert.deepEqual(warnings, []);
  await users.change("ann", ["resetpass"], names);
  await users.change("ann", ["off"], names);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? "", /`cronosdb reset-password`/);
  assert.deepEqual((await start()).warnings, warnings);
  await shard.close();
});

test("applyPasswordSettings() warns when the settings override the default user's stored password", async () => {
  const cases: readonly (readonly [string, RegExp | undefined])[] = [
    ["-flushall", undefined],
    ["resetpass >pw", undefined],
    ["resetpass >new", /is valid again after a restart/],
    [">new", /is valid again after a restart/],
    ["nopass", /is valid again after a restart/],
  ];
  for (const [rules, expected] of cases) {
    const { shard, start } = await setUp();
    const { users, warnings } = await start(password);
    await users.change("default", rules.split(" "), names);
    if (expected !== undefined) {
      await until(() => warnings.length > 0);
    }
    assert.match(warnings.join(), expected ?? /^$/, rules);
    const again = await start(password);
    const isStored = expected !== undefined && rules !== "nopass";
    assert.match(again.warnings.join(), isStored ? /not the different one stored/ : /^$/, rules);
    await shard.close();
  }
});

test("applyPasswordSettings(): the password cannot be emptied where other machines can connect", async () => {
  const anywhere = { ...password, "http-addr": "0.0.0.0:8080" };
  const { start } = await setUp();
  const refused = (await start(anywhere)).users.setDefaultPassword("");
  await assert.rejects(refused, /other machines could reach 0.0.0.0:8080 without a password/);
  for (const flags of [password, { ...anywhere, insecure: "true" }]) {
    const { users } = await start(flags);
    await users.setDefaultPassword("");
    assert.equal(users.default.access.state.noPassword, true);
  }
});

test("applyPasswordSettings(): a stored password persists, unless the settings override it", async () => {
  const { start } = await setUp();
  await (await start(password)).users.setDefaultPassword("new");
  assert.equal(await (await start(password)).users.hasOnlyPassword("default", "pw"), true);
  assert.equal(await (await start()).users.hasOnlyPassword("default", "new"), true);
});

test("a takeover applies every configured password except the replaced one", async () => {
  const { shard, start } = await setUp();
  const first = await start(password);
  await first.users.change("default", ["reset", "on", ">new", "+@all"], names);
  const stored = first.users.default.access.state.passwords;
  assert.doesNotMatch(Buffer.from(shard.tip.get("Adefault") ?? []).toString(), /[0-9a-f]{64}|^$/);
  // The last takeover shows that a node with another password does not end the replacement.
  for (const [requirepass, valid] of [
    ["pw", "new"],
    ["new", "new"],
    ["third", "third"],
    ["pw", "new"],
  ] as const) {
    const { users, warnings } = await start({ requirepass }, true);
    assert.equal(await users.hasOnlyPassword("default", valid), true, requirepass);
    assert.equal(warnings.length, requirepass === "new" ? 0 : 1);
    // Another hash would end the calls on other shards.
    if (valid === "new") assert.deepEqual(users.default.access.state.passwords, stored);
  }
});

for (const cause of ["restart", "reload", "removal of the password"] as const) {
  test(`a replaced password is valid in takeovers after a ${cause}`, async () => {
    const { start } = await setUp();
    const { users, protection } = await start(password);
    await users.setDefaultPassword("new");
    if (cause === "restart") await start(password);
    else if (cause === "reload") {
      for (const each of ["third", "pw"]) protection.changePassword(each);
      await until(() => users.default.access.state.replacedPassword === undefined);
    } else await users.setDefaultPassword("");
    assert.equal(await (await start(password, true)).users.hasOnlyPassword("default", "pw"), true);
  });
}

test("a follower accepts the same password as a leader with its settings", async () => {
  const { shard, start } = await setUp();
  const follow = async (flags: Flags): Promise<UserStore> => {
    const users = new UserStore(shard, new SeededRandom(2));
    await applyFollowerPasswordSettings(users, configOf(flags));
    return users;
  };
  const leader = await start(password);
  const early = await follow(password);
  const other = await follow({ requirepass: "third" });
  await leader.users.setDefaultPassword("new");
  for (const users of [early, other]) users.reload(shard.tip);
  assert.equal(early.authenticate("default", "pw"), undefined);
  await until(() => other.hasOnlyPassword("default", "third"));
  const followers = [early, await follow(password)];
  for (const users of followers) assert.equal(await users.hasOnlyPassword("default", "new"), true);
  await start(password);
  for (const users of followers) {
    users.reload(shard.tip);
    assert.notEqual(users.authenticate("default", "pw"), undefined);
  }
});

test("the warning of a lockout checks other users only when its administrator is gone", async (t) => {
  const { users, warnings } = await (await setUp()).start();
  for (let n = 0; n < 50; n++) await users.change(`u${n}`, ["on", "nopass"], names);
  for (const name of ["y", "z"]) await users.change(name, ["on", "nopass", "+@all"], names);
  await users.change("default", ["off"], names);
  const checks = t.mock.method(UserPermissions.prototype, "denial").mock;
  await users.change("u0", ["+get"], names);
  assert.equal(checks.callCount(), 1);
  await users.delete(["y"]);
  assert.deepEqual(warnings, []);
  await users.delete(["z"]);
  assert.match(String(warnings), /No user can log in/);
});
