/** Tests which MongoDB commands each built-in role allows. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Document, MongoClient } from "mongodb";
import { MongoDatabase } from "../support/mongo-database.ts";

const database = await MongoDatabase.start();
const root = await database.connect();
await root.db("admin").command({ createUser: "u", pwd: "p", roles: [] });
const user = await database.connect({}, "u:p@");

const rolesOf = (text: string) =>
  text.split(" ").map((each) => {
    const [role, db = "admin"] = each.split("@");
    return { role, db };
  });
const pipeline = (...stages: Document[]) => ({ aggregate: "c", pipeline: stages, cursor: {} });
const lookup = { $lookup: { from: "c", pipeline: [], as: "all" } };

const commands: Readonly<Record<string, readonly [string, Document]>> = {
  find: ["a", { find: "c" }],
  findB: ["b", { find: "c" }],
  insert: ["a", { insert: "c", documents: [{}] }],
  insertB: ["b", { insert: "c", documents: [{}] }],
  update: ["a", { update: "c", updates: [{ q: {}, u: {} }] }],
  index: ["a", { createIndexes: "c", indexes: [{ key: { n: 1 }, name: "n" }] }],
  list: ["a", { listCollections: 1 }],
  stats: ["a", pipeline({ $collStats: {} })],
  join: ["a", pipeline({ $collStats: {} }, lookup)],
  validate: ["a", { validate: "c" }],
  move: ["admin", { renameCollection: "a.none", to: "b.x" }],
  dropDatabase: ["a", { dropDatabase: 1 }],
  status: ["admin", { serverStatus: 1 }],
  replicas: ["admin", { replSetGetStatus: 1 }],
  kill: ["admin", { killOp: 1, op: 0 }],
  users: ["admin", { usersInfo: 1 }],
};

async function isAllowed(client: MongoClient, db: string, command: Document): Promise<boolean> {
  const code = await client
    .db(db)
    .command(command)
    .then(
      () => 0,
      (error) => error.code,
    );
  return code !== 13;
}

const cases: readonly (readonly [roles: string, allowed: string])[] = [
  ["read@a readWrite@b", "find findB insertB list stats join validate"],
  ["dbAdmin@a readWrite@b", "findB insertB index list stats validate dropDatabase"],
  ["dbAdminAnyDatabase", "index list stats validate dropDatabase"],
  ["clusterMonitor", "stats status replicas"],
  ["clusterManager", "replicas"],
  ["clusterAdmin", "stats status replicas kill"],
  ["backup", "find findB list stats join status replicas"],
  ["restore", "insert insertB index list"],
  // The last test covers which users this role can see.
  ["userAdmin@a", "users"],
  ["userAdminAnyDatabase", "users"],
];

for (const [roles, allowed] of cases) {
  test(`${roles} allows: ${allowed}`, async () => {
    await root.db("admin").command({ updateUser: "u", roles: rolesOf(roles) });
    const found: string[] = [];
    for (const [name, [db, command]] of Object.entries(commands)) {
      if (await isAllowed(user, db, command)) found.push(name);
    }
    assert.equal(found.join(" "), allowed);
  });
}

test("roles are granted and revoked one by one, and decide what is listed", async () => {
  const admin = root.db("admin");
  for (const db of ["a", "b", "c"]) await root.db(db).collection("c").insertOne({});
  await admin.command({ updateUser: "u", roles: rolesOf("read@a") });
  await admin.command({ grantRolesToUser: "u", roles: rolesOf("dbAdmin@b read@a") });
  const { databases } = await user.db("admin").command({ listDatabases: 1 });
  assert.deepEqual(
    databases.map(({ name }: Document) => name),
    ["a", "b"],
  );
  assert.equal((await user.db("b").listCollections({ name: "c" }).toArray()).length, 1);
  await admin.command({ revokeRolesFromUser: "u", roles: rolesOf("read@a") });
  const { users } = await user.db("admin").command({ usersInfo: "u" });
  assert.deepEqual(users[0].roles, rolesOf("dbAdmin@b"));
  assert.equal(await isAllowed(user, "a", { find: "c" }), false);
});

test("userAdmin of a database has no power beyond it", async () => {
  await root.db("admin").command({ updateUser: "u", roles: rolesOf("userAdmin@a") });
  await root.db("a").command({ createUser: "wide", pwd: "p", roles: rolesOf("read@a read@b") });
  const attempts: readonly (readonly [Document, boolean])[] = [
    [{ createUser: "own", pwd: "p", roles: ["read"] }, true],
    [{ updateUser: "own", roles: ["readWrite"] }, true],
    [{ grantRolesToUser: "wide", roles: ["dbAdmin"] }, true],
    [{ createUser: "more", pwd: "p", roles: ["root"] }, false],
    [{ updateUser: "own", roles: rolesOf("read@b") }, false],
    [{ grantRolesToUser: "u", roles: ["readAnyDatabase"] }, false],
    [{ revokeRolesFromUser: "wide", roles: rolesOf("read@b") }, false],
    [{ updateUser: "wide", pwd: "mine" }, false],
    [{ updateUser: "default", pwd: "mine" }, false],
    [{ dropUser: "wide" }, false],
  ];
  for (const [command, wanted] of attempts) {
    assert.equal(await isAllowed(user, "a", command), wanted, JSON.stringify(command));
  }
  const { users } = await user.db("a").command({ usersInfo: 1 });
  assert.deepEqual(users.map((each: Document) => each["user"]).toSorted(), ["own", "u"]);
});
