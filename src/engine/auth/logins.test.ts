import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { LOGIN_TTL_MS, loginSessionKeyPrefix, LOGINS_PER_USER_MAX } from "./logins.ts";
import { UserStore } from "./user-store.ts";

const names = { isCommand: () => true, isCategory: () => true };

async function open() {
  const { shard, clock, log } = await openTestShard();
  const start = (): UserStore => new UserStore(shard, new RealRandom(), { clock });
  const users = start();
  await users.change("ann", ["on", "nopass"], names);
  const rows = () => [
    ...shard.tip.range(loginSessionKeyPrefix, keyAfterPrefix(loginSessionKeyPrefix)),
  ];
  return { clock, log, users, start, rows };
}

test("a login survives a restart until it expires, and its token is not stored", async () => {
  const { clock, users, start, rows } = await open();
  const { token } = await users.logins.begin("ann", "http://a");
  const stored = rows().map(([key, value]) => key + String(Buffer.from(value)));
  assert.ok(!String(stored).includes(token.split(".")[1] ?? ""));
  const { logins } = start();
  await clock.advance(LOGIN_TTL_MS - 1);
  assert.equal(logins.find(token)?.user, "ann");
  assert.equal(logins.find(`${token}x`), undefined);
  await clock.advance(1);
  assert.equal(logins.find(token), undefined);
  await logins.begin("ann", undefined);
  assert.equal(rows().length, 1);
});

test("a login is revoked by a new password, off or deletion, but not by other rules", async () => {
  const { users } = await open();
  const changes = [
    [false, () => users.change("ann", ["+get"], names)],
    [true, () => users.change("ann", ["off"], names)],
    [true, () => users.change("ann", [">new"], names)],
    [true, () => users.delete(["ann"])],
  ] as const;
  for (const [isEnded, change] of changes) {
    const { token } = await users.logins.begin("ann", undefined);
    await change();
    await users.change("ann", ["on", "nopass"], names);
    assert.equal(users.logins.find(token) === undefined, isEnded, String(change));
  }
});

test("a login of the default user is valid while the configured password is unchanged", async () => {
  const { users, start } = await open();
  users.requirePassword("one");
  const { token } = await users.logins.begin("default", undefined);
  const holdsWith = async (password: string): Promise<boolean> => {
    const restarted = start();
    restarted.requirePassword(password);
    await restarted.rehashPasswords("default");
    return restarted.logins.find(token) !== undefined;
  };
  assert.deepEqual([await holdsWith("one"), await holdsWith("two")], [true, false]);
  users.requirePassword("two");
  users.requirePassword("one");
  assert.equal(users.logins.find(token), undefined);
});

test("a user's oldest logins are evicted by new ones", async () => {
  const { clock, users, rows } = await open();
  const other = await users.logins.begin("default", undefined);
  const first = await users.logins.begin("ann", undefined);
  await clock.advance(1);
  for (let count = 0; count < LOGINS_PER_USER_MAX; count++) await users.logins.begin("ann", "x");
  assert.equal(rows().length, LOGINS_PER_USER_MAX + 1);
  assert.equal(users.logins.find(first.token), undefined);
  assert.notEqual(users.logins.find(other.token), undefined);
});

test("login and logout work on a database that cannot write", async () => {
  const { log, users, rows } = await open();
  const before = await users.logins.begin("ann", undefined);
  log.failNext(new CronosError("IO", "Broken"));
  const { token } = await users.logins.begin("ann", undefined);
  await users.logins.end(before.token);
  assert.equal(rows().length, 1);
  assert.equal(users.logins.find(token)?.user, "ann");
  assert.equal(users.logins.find(before.token), undefined);
});
