/** Tests MongoDB authentication with the users that all protocols share. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MongoDatabase } from "../support/mongo-database.ts";
import { RespConnection } from "../support/resp-connection.ts";
import { until } from "../support/until.ts";

const database = await MongoDatabase.start();
const port = Number(database.server.ready.resp?.split(":").at(-1));

async function tell(...commands: readonly string[]): Promise<void> {
  const connection = await RespConnection.open(port);
  connection.ask(...commands);
  await connection.expect("+OK\r\n".repeat(commands.length));
  connection.close();
}

test("all clients have full access until the default user has a password", async () => {
  const client = await database.connect();
  await client.db("shop").collection("items").insertOne({ a: 1 });
  const { authInfo } = await client.db("admin").command({ connectionStatus: 1 });
  assert.deepEqual(authInfo.authenticatedUsers, []);
});

test("an ACL user logs in with its password and has the permissions of its rules", async () => {
  // The RESP test client sends strings as latin1 bytes.
  const password = Buffer.from("secret,=ß").toString("latin1");
  await tell(
    `ACL SETUSER ann on >${password} +@read ~items resetnamespaces ns:shop`,
    "ACL SETUSER max on >own +@read +@write ~own* resetnamespaces ns:shop",
    "ACL SETUSER default resetpass >root",
  );
  const login = `ann:${encodeURIComponent("secret,=ß")}@`;
  const ann = await database.connect({}, login);
  const shop = ann.db("shop");
  assert.equal((await shop.collection("items").findOne())?.["a"], 1);
  await assert.rejects(shop.collection("items").insertOne({ a: 2 }), { code: 13 });
  await assert.rejects(shop.collection("others").findOne(), { code: 13 });
  await assert.rejects(ann.db("other").collection("items").findOne(), { code: 13 });
  const { authInfo } = await shop.command({ connectionStatus: 1 });
  assert.deepEqual(authInfo.authenticatedUsers, [{ user: "ann", db: "admin" }]);
});

test("a view exposes nothing that its creator may not read", async () => {
  const shop = (await database.connect({}, "max:own@")).db("shop");
  const $lookup = { from: "items", pipeline: [], as: "items" };
  for (const [viewOn, pipeline] of [
    ["items", []],
    ["own", [{ $lookup }]],
  ] as const) {
    await assert.rejects(shop.createCollection("own2", { viewOn, pipeline: [...pipeline] }), {
      code: 13,
    });
  }
  const own = await shop.createCollection("own2", { viewOn: "own", pipeline: [] });
  assert.deepEqual(await own.find().toArray(), []);
});

test("wrong passwords, unknown users and clients without a login are refused", async () => {
  const refused = { code: 18, message: "Authentication failed." };
  for (const login of ["ann:wrong@", "nobody:secret@"]) {
    await assert.rejects(database.connect({}, login), refused);
  }
  const stranger = await database.connect();
  const message = "Command find requires authentication";
  await assert.rejects(stranger.db("shop").collection("items").findOne(), { code: 13, message });
});

test("users can be created, changed and removed with MongoDB commands", async () => {
  const root = await database.connect({}, "default:root@");
  const admin = root.db("admin");
  const roles = [{ role: "readWrite", db: "shop" }];
  await admin.command({ createUser: "bob", pwd: "one", roles });
  await assert.rejects(admin.command({ createUser: "bob", pwd: "one", roles }), { code: 51003 });
  const { users } = await admin.command({ usersInfo: "bob" });
  assert.deepEqual([users.length, users[0].roles], [1, roles]);
  const bob = await database.connect({ authSource: "shop" }, "bob:one@");
  await bob.db("shop").collection("bobs").insertOne({ a: 1 });
  await assert.rejects(bob.db("shop").dropDatabase(), { code: 13 });
  await admin.command({ updateUser: "bob", pwd: "two" });
  await assert.rejects(database.connect({}, "bob:one@"), { code: 18 });
  await database.connect({}, "bob:two@");
  await admin.command({ dropUser: "bob" });
  await assert.rejects(database.connect({}, "bob:two@"), { code: 18 });
});

test("a client is listed with its user, and is disconnected when the user is removed", async () => {
  const root = await database.connect({}, "default:root@");
  const roles = [{ role: "read", db: "shop" }];
  await root.db("admin").command({ createUser: "eve", pwd: "one", roles });
  const eve = await database.connect({ appName: "reports" }, "eve:one@");
  assert.equal((await eve.db("shop").collection("items").find().toArray()).length, 1);
  const connection = await RespConnection.open(port);
  connection.ask("AUTH root", "CLIENT LIST PROTOCOL mongo");
  const line = /name=reports [^\n]* user=eve [^\n]* lib-name=nodejs[^\n]* protocol=mongo/;
  await until(() => line.test(connection.received));
  connection.close();
  await root.db("admin").command({ dropUser: "eve" });
  await assert.rejects(eve.db("shop").collection("items").findOne());
});
