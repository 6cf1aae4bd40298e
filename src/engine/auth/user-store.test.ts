import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { Shard } from "../../shard/shard.ts";
import { startPair } from "../../../test/support/follower-pair.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { unrestrictedUserState, initialUserState } from "./access.ts";
import { formatUserAsAclRules } from "./rules.ts";
import { principalForAccount } from "../series/access/series-principal.ts";
import { isSeriesOnlyUser } from "../series/access/series-users.ts";
import { UserStore } from "./user-store.ts";
import type { Account } from "./user-store.ts";

const names = { isCommand: () => true, isCategory: () => true };

async function login(
  users: UserStore,
  name: string,
  password: string,
): Promise<string | undefined> {
  await users.verify(name, password, "here");
  return users.authenticate(name, password)?.name;
}

/** Returns the contents of all stored user rows. */
function storedUsers(shard: Shard): string {
  return [...shard.tip.range("A", "B")].map(([, value]) => Buffer.from(value).toString()).join("");
}

test("UserStore are restored from their stored rows", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  const changes: string[] = [];
  users.onChange(({ account: { name }, isDeleted }) => {
    changes.push(`${isDeleted ? "-" : "+"}${name}`);
  });
  await Promise.all([
    users.change("bob", ["on", ">x", "+get"], names),
    users.change("bob", ["~a*", "+set"], names),
    users.change("eve", ["on"], names),
  ]);
  assert.equal(await users.delete(["eve", "nobody", "eve"]), 1);
  // Changes to different users run concurrently.
  assert.deepEqual(changes.toSorted(), ["+bob", "+bob", "+eve", "-eve"]);
  const again = new UserStore(shard, new SeededRandom(2));
  assert.deepEqual(
    again.all.map(({ name }) => name),
    ["bob", "default"],
  );
  assert.deepEqual(again.find("bob")?.access.state, users.find("bob")?.access.state);
  assert.equal(await login(again, "bob", "x"), "bob");
  assert.equal(await login(again, "bob", "y"), undefined);
  await shard.close();
});

test("UserStore.change applies all rules or none, and validates the name", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  await assert.rejects(users.change("bob", ["on", "zzz"], names), /modifier 'zzz'/);
  assert.equal(users.find("bob"), undefined);
  await assert.rejects(users.change("b b", [], names), /Usernames can't contain spaces/);
  await assert.rejects(users.delete(["default"]), /The 'default' user cannot be removed/);
  await shard.close();
});

test("UserStore.requirePassword sets the default user's only password", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  assert.equal(users.authenticate("default", "anything")?.name, "default");
  users.requirePassword("secret");
  assert.equal(users.authenticate("default", "anything"), undefined);
  assert.equal(users.authenticate("default", "secret")?.access.isUnrestricted, true);
  await users.rehashPasswords("default");
  assert.match(formatUserAsAclRules(users.default.access.state), /^on #\$scrypt\$/);
  assert.equal(users.authenticate("default", "secret"), users.default);
  assert.equal(storedUsers(shard), "");
  await shard.close();
});

test("UserStore.follow: a configured password stays valid when its server restarts", async (t) => {
  const start = async (seed: number, password?: string) => {
    const { shard } = await openTestShard();
    t.after(() => shard.close());
    const users = new UserStore(shard, new SeededRandom(seed));
    if (password !== undefined) users.requirePassword(password);
    await users.rehashPasswords("default");
    return users;
  };
  const replica = await start(1);
  // Calls in progress are checked during the notification, without a new login.
  const accepted: string[][] = [];
  replica.onChange(() => {
    accepted.push(["old", "new", "other"].filter((each) => replica.authenticate("default", each)));
  });
  for (const [seed, password] of ["old", "old", "new"].entries())
    replica.follow((await start(seed + 2, password)).givenDefault);
  assert.deepEqual(accepted, [["old"], ["old"], ["new"]]);
  assert.equal("sha256" in replica.default.access.state, false);
});

test("UserStore.requirePassword is not undone by rehashing the previous password", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  users.requirePassword("old");
  const renewed = users.rehashPasswords("default");
  await new Promise((resolve) => setImmediate(resolve));
  users.requirePassword("new");
  await renewed;
  assert.equal(await login(users, "default", "old"), undefined);
  assert.equal(await login(users, "default", "new"), "default");
  await shard.close();
});

test("UserStore: rules identify passwords by plain text or SHA-256, and neither is stored", async () => {
  const { shard } = await openTestShard();
  const users = new UserStore(shard, new SeededRandom(1));
  const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");
  await users.change("bob", ["on", ">a", `#${sha256("b")}`, ">c"], names);
  const again = new UserStore(shard, new SeededRandom(2));
  for (const password of ["a", "b", "c"]) assert.equal(await login(again, "bob", password), "bob");
  await again.change("bob", ["<b", `!${sha256("c")}`, ">a"], names);
  for (const password of ["b", "c"]) assert.equal(await login(again, "bob", password), undefined);
  await assert.rejects(again.change("bob", ["<b"], names), /password you are trying to remove/);
  const [left = "", ...more] = again.find("bob")?.access.state.passwords ?? [];
  assert.match(left, /^\$scrypt\$/);
  assert.deepEqual(more, []);
  assert.ok(!storedUsers(shard).includes(sha256("a")));
  // The rules that ACL LIST returns create the same user.
  const rules = formatUserAsAclRules(again.find("bob")?.access.state ?? initialUserState);
  await again.change("copy", rules.split(" "), names);
  assert.equal(await login(new UserStore(shard, new SeededRandom(3)), "copy", "a"), "copy");
  await shard.close();
});

test("UserStore: passwords from earlier versions are rehashed on first use", async () => {
  const { shard } = await openTestShard();
  const sha256 = createHash("sha256").update("x").digest("hex");
  for (const name of ["bob", "default", "eve"]) {
    const state = { ...initialUserState, isOn: true, passwords: [sha256] };
    await shard.execute((tx) => tx.put(`A${name}`, Buffer.from(JSON.stringify(state))));
  }
  const users = new UserStore(shard, new SeededRandom(1));
  assert.equal(await login(users, "bob", "x"), "bob");
  assert.equal(await login(users, "bob", "y"), undefined);
  users.onChange(() => assert.fail("Nobody may do less"));
  await users.rehashPasswords("bob");
  const isOld = ({ access }: Account): boolean => access.state.passwords.includes(sha256);
  assert.deepEqual(
    users.all.filter(isOld).map(({ name }) => name),
    ["default", "eve"],
  );
  // The cached verification is still valid.
  assert.equal(users.authenticate("bob", "x")?.name, "bob");
  const again = new UserStore(shard, new SeededRandom(2));
  for (const name of ["bob", "default", "eve"]) assert.equal(await login(again, name, "x"), name);
  await shard.close();
});

test("UserStore: selectors are stored, and are dropped when the rules are replaced", async () => {
  const { shard } = await openTestShard();
  await new UserStore(shard, new SeededRandom(1)).change("bob", ["on", "(+get", "~a)"], names);
  const users = new UserStore(shard, new SeededRandom(2));
  const shown = (): string =>
    formatUserAsAclRules(users.find("bob")?.access.state ?? initialUserState);
  await users.update("bob", (before = initialUserState) => ({ ...before, noPassword: true }));
  assert.match(shown(), / -@all \(~a resetchannels -@all \+get\)$/);
  assert.equal(isSeriesOnlyUser(users.find("bob")?.access.state ?? initialUserState), false);
  await users.update("bob", (before = initialUserState) => ({
    ...before,
    commands: ["-@all", "+@read"],
  }));
  assert.match(shown(), / -@all \+@read$/);
  assert.doesNotMatch(storedUsers(shard), /selectors/);
  await shard.close();
});

test("UserStore: a stored administrator remains one when commands are added", async () => {
  const { shard } = await openTestShard();
  const later = ["-acl|save", "-acl|load", "-command|getkeysandflags", "-memory|stats"];
  for (const [name, denied] of [
    ["old", later],
    ["less", ["-get"]],
  ] as const) {
    const row = JSON.stringify({ ...unrestrictedUserState, commands: ["+@all", ...denied] });
    await shard.execute((tx) => tx.put(`A${name}`, Buffer.from(row)));
  }
  const users = new UserStore(shard, new SeededRandom(1));
  const administrators = users.all.filter((account) => principalForAccount(account).isAdmin);
  assert.deepEqual(
    administrators.map(({ name }) => name),
    ["default", "old"],
  );
  // The rules apply to the new commands.
  assert.equal(users.find("old")?.access.isUnrestricted, false);
  await shard.close();
});

test("a follower reads only the users that have changed", async (t) => {
  const { leader, follower, catchUp, until } = await startPair(t);
  const follow = async (change: Promise<unknown>) => {
    await until(change);
    await catchUp();
    await follower.refresh("logins");
  };
  const all = ["ann", "bob", "eve", "joe"];
  await follow(Promise.all(all.map((name) => leader.users.change(name, ["on"], names))));
  const deleted = ["eve", "joe"].map((name) => follower.users.find(name));
  const scans = t.mock.method(follower.users, "reload").mock;
  await follow(leader.users.change("ann", ["off"], names));
  await follow(leader.users.delete(["eve", "joe"]));
  assert.equal(scans.callCount(), 0);
  assert.deepEqual(
    follower.users.all.map(({ name, access }) => `${name} ${access.state.isOn}`),
    ["ann false", "bob true", "default true"],
  );
  // Compiling the empty rules for each deleted user would hold the thread.
  assert.equal(deleted[0]?.access, deleted[1]?.access);
  assert.deepEqual(deleted[0]?.access.state, initialUserState);
});
