import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, mongoFixture } from "../../../../test/support/mongo-fixture.ts";
import type { BsonArray } from "../../../bson/types.ts";
import { everything, newUser } from "../../../engine/auth/access.ts";
import { mongoCodeOf } from "../../../mql/mql-error.ts";
import { rightsOf, rolesOf } from "./roles.ts";

const role = (name: string, db: string) => bson({ role: name, db });

const kept: readonly BsonArray[] = [
  [],
  [role("read", "shop")],
  [role("readWrite", "shop"), role("readWrite", "stock*")],
  [role("dbOwner", "shop")],
  [role("readAnyDatabase", "admin")],
  [role("root", "admin")],
];

for (const roles of kept) {
  const names = roles.map((each) => (each as ReadonlyMap<string, string>).get("role"));
  test(`rolesOf() gives ${JSON.stringify(names)} back`, () => {
    assert.deepEqual(rolesOf({ ...newUser, ...rightsOf(roles, "shop") }), roles);
  });
}

test("rightsOf() refuses roles that do not exist, or not together", () => {
  const cases: readonly (readonly [BsonArray, number])[] = [
    [["nothing"], 31],
    [[role("read", "a"), role("readWrite", "b")], 115],
    [[5], 2],
  ];
  for (const [roles, code] of cases) {
    assert.throws(() => rightsOf(roles, "shop"), (error) => mongoCodeOf(error) === code);
  }
});

const selectors = [{ commands: ["+@all"], keys: everything.keys, channels: [] }];

test("rolesOf() has no role for rules that allow more or less than it", () => {
  const reader = { ...newUser, ...rightsOf(["read"], "shop") };
  const keys = [{ pattern: "a*", read: true, write: true }];
  for (const other of [{ selectors }, { keys }, { namespaces: ["shop*"] }]) {
    assert.deepEqual(rolesOf({ ...reader, ...other }), [], JSON.stringify(other));
  }
  assert.deepEqual(rolesOf({ ...everything, keys }), []);
  assert.deepEqual(rolesOf({ ...everything, selectors }), [role("root", "admin")]);
});

test("new roles of a user take the place of its selectors", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const { users } = fixture.engine;
  await users.update("ann", () => ({ ...newUser, selectors }), []);
  const socket = fixture.connect();
  await socket.ask({ updateUser: "ann", roles: ["read"] });
  socket.close();
  const { state } = users.all.find(({ name }) => name === "ann")?.access ?? assert.fail();
  assert.deepEqual([state.selectors, rolesOf(state)], [undefined, [role("read", "test")]]);
});
