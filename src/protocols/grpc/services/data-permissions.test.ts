import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { serveDatabase } from "../../../../test/support/grpc-database.ts";

type Served = Awaited<ReturnType<typeof serveDatabase>>;

const names = { isCommand: () => true, isCategory: () => true };

type RemoteDatabase = Awaited<ReturnType<Served["connectAs"]>>;
type Call = (db: RemoteDatabase) => Promise<unknown>;
/**
 * Checks the results for a user with these rules. An error is given as a pattern of its message.
 */
type Row = readonly [rules: string, call: Call, answer: unknown];

async function prepared(t: TestContext) {
  const { database, connectAs } = await serveDatabase(t);
  for (const key of ["a1", "b1", "b2", "c1"]) await database.zmap().set(key, key);
  for (const path of ["pub.secret", "own.x", "team", "other"]) {
    await database.namespaces.create(path);
  }
  await database.keys.set("a", "1");
  let count = 0;
  const userWith = async (rules: string): Promise<RemoteDatabase> => {
    const name = `user${++count}`;
    await database.users.change(name, ["on", ">p", ...rules.split(" ")], names);
    return connectAs(name, "p");
  };
  return { database, userWith };
}

async function checkRows(t: TestContext, rows: readonly Row[]): Promise<void> {
  const { userWith } = await prepared(t);
  for (const [rules, call, answer] of rows) {
    const db = await userWith(rules);
    const got = await call(db).catch((error: unknown) => error);
    const message = `${rules}: ${String(call)}`;
    if (!(answer instanceof RegExp)) assert.deepEqual(got, answer, message);
    else {
      assert.equal(Reflect.get(Object(got), "code"), "PERMISSION_DENIED", message);
      assert.match(String(got), answer, message);
    }
  }
}

const keysOf = async (db: RemoteDatabase, range: { begin?: string; end?: string }) => {
  return (await db.zmap().range(range)).map(({ key }) => String(key));
};
const beside = (key: string, selector: "first_greater_than" | "last_less_than"): Call => {
  return async (db) => String(await db.zmap().key(key, selector));
};

test("DataService: ranges need a pattern such as prefix*, selectors find no other keys", (t) => {
  const within = /may not use key .*: a range must be within b\* \(from b to before c\)/;
  return checkRows(t, [
    ["+@all ~b*", (db) => keysOf(db, { begin: "b", end: "c" }), ["b1", "b2"]],
    ["+@all ~b*", (db) => keysOf(db, {}), within],
    ["+@all ~b*", (db) => keysOf(db, { begin: "a", end: "c" }), within],
    ["+@all ~b*", (db) => db.zmap().deleteRange({ begin: "b" }), within],
    ["+@all %R~b*", (db) => db.zmap().deleteRange({ begin: "b", end: "c" }), /needs a pattern/],
    ["+@all ~b*", (db) => db.transact((tx) => tx.zmap().range({ begin: "a" })), within],
    ["+@all ~b*", beside("b1", "first_greater_than"), "b2"],
    ["+@all ~b*", beside("b2", "first_greater_than"), "undefined"],
    ["+@all ~b*", beside("b1", "last_less_than"), "undefined"],
    ["+@all %R~*", beside("b1", "last_less_than"), "a1"],
    [
      "+@all ~b*",
      (db) => db.transact(async (tx) => tx.zmap().key("b2", "first_greater_than")),
      undefined,
    ],
  ]);
});

test("DataService: an operation needs the same key permissions as its RESP command", (t) => {
  const stored = { stored: true, old: undefined };
  return checkRows(t, [
    ["+@all %W~a*", (db) => db.keys.set("a", "1"), stored],
    ["+@all %W~a*", (db) => db.keys.set("a", "1", { get: true }), /may not use key a/],
    ["+@all %W~a*", (db) => db.keys.increment("a"), /may not use key a/],
    ["+@all %W~a*", (db) => db.keys.hash.increment("a", "f"), /may not use key a/],
    ["+@all %W~a*", (db) => db.zmap().i64.increment("a", 1n), undefined],
    ["+@all %W~a*", (db) => db.transact((tx) => tx.keys().set("a", "1")), stored],
    ["+@all %R~a*", (db) => db.keys.set("a", "1"), /may not use key a/],
    ["+@all ~a*", (db) => db.keys.increment("a"), 2n],
  ]);
});

test("DataService: a change to a namespace must be permitted for all its descendants", (t) => {
  const some = "~* ns:pub ns:mine* ns:own* ns:team";
  return checkRows(t, [
    [`+@all ${some}`, (db) => db.namespaces.move("pub", "mine"), /namespace pub.secret/],
    [`+@all ${some}`, (db) => db.namespaces.remove("pub"), /namespace pub.secret/],
    [`+@all ${some}`, (db) => db.namespaces.move("own", "pub.own"), /namespace pub.own/],
    [`+@all ${some}`, (db) => db.namespaces.move("own", "mine.own"), undefined],
    [`+@all ${some}`, (db) => db.namespaces.create("other.x"), /namespace other.x/],
    [`+@read ${some}`, (db) => db.namespaces.list(), ["global", "mine", "pub", "team"]],
    [`+@read ${some}`, (db) => db.namespaces.exists("team"), true],
    [`+@read ${some}`, (db) => db.namespaces.exists("other"), /namespace other/],
    [`+@read ${some}`, (db) => db.namespaces.create("mine.x"), /command namespace\|create/],
  ]);
});

test("Transact: an exclusive transaction needs the dangerous category", (t) => {
  const run: Call = (db) => db.transact(async () => "done", { exclusive: true });
  return checkRows(t, [
    ["+@all ~*", run, "done"],
    ["+@all -@dangerous ~*", run, /command begin\|exclusive/],
    ["+@all -@dangerous ~*", (db) => db.transact(async () => "done"), "done"],
  ]);
});

test("namespaceOf: a request without a namespace uses the user's home, if the rules allow it", async (t) => {
  const { database, userWith } = await prepared(t);
  const db = await userWith("+@all ~* ns:team home:team");
  await db.keys.set("k", "home");
  await db.zmap().set("k", "home");
  await db.transact(async (tx) => {
    await tx.keys().set("tx", "home");
    await tx.events.publish({ topic: "t", id: "tx", at: 1, payload: "x" });
  });
  await db.events.publish({ topic: "t", id: "e", at: 1, payload: "x" });
  await db.namespace("global").keys.set("k", "global");
  const team = database.namespace("team");
  assert.equal(String(await team.keys.get("k")), "home");
  assert.equal(String(await team.zmap.get("k")), "home");
  assert.equal(String(await team.keys.get("tx")), "home");
  for (const id of ["e", "tx"]) assert.notEqual(await team.events.eventState("t", id), undefined);
  assert.equal(String(await database.keys.get("k")), "global");
  const other = await userWith("+@all ~* home:team");
  await assert.rejects(other.keys.get("k"), /may not use namespace team/);
  await assert.rejects(other.events.listTopics(), /may not use namespace team/);
});
