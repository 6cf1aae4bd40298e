import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, mongoFixture } from "../../../../test/support/mongo-fixture.ts";
import type { BsonArray } from "../../../bson/types.ts";
import { unrestrictedUserState, initialUserState } from "../../../engine/auth/access.ts";
import type { StoredUserState } from "../../../engine/auth/access.ts";
import { mongoCodeOf } from "../../../mql/mql-error.ts";
import { describeRole, parseRoles, rolesOfUser, replaceAclRulesWithRoles } from "./roles.ts";

const userWith = (roles: BsonArray) =>
  replaceAclRulesWithRoles(initialUserState, parseRoles(roles, "shop"));
const listed = (state: StoredUserState) => rolesOfUser(state).map(describeRole);

const role = (name: string, db: string) => bson({ role: name, db });

const kept: readonly BsonArray[] = [
  [],
  [role("read", "shop")],
  [role("readWrite", "shop"), role("readWrite", "stock*")],
  [role("dbOwner", "shop")],
  [role("readAnyDatabase", "admin")],
  [role("root", "admin")],
  [role("root", "admin"), role("backup", "admin")],
  [role("read", "a"), role("readWrite", "bücher"), role("clusterMonitor", "admin")],
  [role("readAnyDatabase", "admin"), role("read", "a")],
];

for (const roles of kept) {
  const names = roles.map((each) => (each as ReadonlyMap<string, string>).get("role"));
  test(`rolesOfUser() gives ${JSON.stringify(names)} back`, () => {
    assert.deepEqual(listed(userWith(roles)), roles);
  });
}

test("parseRoles() refuses roles that do not exist", () => {
  const cases: readonly (readonly [BsonArray, number])[] = [
    [["nothing"], 31],
    [["clusterMonitor"], 31],
    [[5], 2],
  ];
  for (const [roles, code] of cases) {
    assert.throws(
      () => parseRoles(roles, "shop"),
      (error) => mongoCodeOf(error) === code,
    );
  }
});

const selectors = [{ commands: ["+@all"], keys: unrestrictedUserState.keys, channels: [] }];

test("rolesOfUser() has no role for rules that allow more or less than it", () => {
  const reader = userWith(["read"]);
  const keys = [{ pattern: "a*", read: true, write: true }];
  for (const other of [{ selectors }, { keys }, { namespaces: ["shop*"] }]) {
    assert.deepEqual(rolesOfUser({ ...reader, ...other }), [], JSON.stringify(other));
  }
  assert.deepEqual(rolesOfUser({ ...unrestrictedUserState, keys }), []);
  assert.deepEqual(listed({ ...unrestrictedUserState, selectors }), [role("root", "admin")]);
});

test("the rules that earlier versions gave to read are still that role", () => {
  const commands = ["-@all", "+@read", "+@connection", "+@transaction"];
  assert.deepEqual(listed({ ...userWith(["read"]), commands }), [role("read", "shop")]);
});

test("setting a user's roles replaces its selectors", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const { users } = fixture.engine;
  await users.update("ann", () => ({ ...initialUserState, selectors }), []);
  const socket = fixture.connect();
  await socket.ask({ updateUser: "ann", roles: ["read"] });
  socket.close();
  const { state } = users.all.find(({ name }) => name === "ann")?.access ?? assert.fail();
  assert.deepEqual([state.selectors, listed(state)], [undefined, [role("read", "test")]]);
});
