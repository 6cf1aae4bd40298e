/** The errors for invalid arguments are tested in test/contracts/arguments.test.ts. */
import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { openLibrary } from "../../../test/support/library-database.ts";

test("withDatabaseArgumentChecks() has functions that can be used without their objects", async (t) => {
  const db = await openLibrary(t);
  const { set, get } = db.keys;
  await set("a", 5);
  assert.equal(String(await get("a")), "5");
  const { range } = db.zmap();
  assert.deepEqual(await range({}), []);
  const seen = await db.transact(({ keys }) => {
    const { increment } = keys();
    return increment("a", 2);
  });
  assert.equal(seen, 7n);
});

test("withDatabaseArgumentChecks() has functions that test doubles can replace", async (t) => {
  const db = await openLibrary(t);
  const publish = mock.method(db.events, "publish", async () => "published");
  assert.equal(await db.events.publish({ topic: "t", id: "a", at: 1, payload: "x" }), "published");
  assert.equal(publish.mock.callCount(), 1);
});

test("withDatabaseArgumentChecks() refuses to be used in a function of a transaction", async (t) => {
  const db = await openLibrary(t);
  for (const use of [() => db.events, () => db.keys, () => db.zmap(), () => db.series("a")]) {
    await assert.rejects(
      db.transact((): unknown => use()),
      { code: "INVALID_ARGUMENT" },
    );
  }
});

test("numbers are stored as their text, and found by it", async (t) => {
  const db = await openLibrary(t);
  await db.keys.hash.set("h", { small: 1e-7, large: 2n ** 64n });
  assert.equal(String(await db.keys.hash.get("h", "small")), "0.0000001");
  assert.equal(String(await db.keys.hash.get("h", "large")), "18446744073709551616");
  await db.zmap().set("a", 1.5);
  assert.equal(String(await db.zmap().get("a")), "1.5");
  await db.zmap().i64.increment("i", 5);
  assert.equal(await db.zmap().i64.get("i"), 5n);
  await db.zmap().d128.set("d", 0.1);
  assert.equal(await db.zmap().d128.get("d"), "0.1");
  const at = Date.now() + 3_600_000;
  await db.events.publish({ topic: "t", id: "a", at, payload: 42, meta: { customer: 7 } });
  const stored = await db.events.get("t", "a");
  assert.deepEqual([String(stored?.payload), stored?.meta], ["42", { customer: "7" }]);
  assert.equal(await db.events.cancel({ topic: "t", meta: { customer: 7 } }), 1);
  const series = db.series("x");
  await series.createDatabase();
  await series.write([{ measurement: "m", tags: { customer: 7 }, fields: { v: 1 } }]);
  const [found] = await series.query("SELECT v FROM m GROUP BY customer");
  assert.deepEqual(found?.tags, { customer: "7" });
  const rule = { topic: "t", name: "s", cron: "0 0 * * *" };
  const schedule = await db.events.schedule({ ...rule, payload: 1.5, meta: { customer: 7 } });
  assert.deepEqual([String(schedule.payload), schedule.meta], ["1.5", { customer: "7" }]);
  // A returned value is accepted as an argument.
  assert.equal((await db.events.schedule({ ...schedule, cron: "0 1 * * *" })).cron, "0 1 * * *");
});

test("pauseTopic() and pauseGroup() refuse a name that is mistyped", async (t) => {
  const { events } = await openLibrary(t);
  await events.createGroup("billing", "orders");
  const refused = { code: "NOT_FOUND", message: /did you mean (?:orders|billing)\?/ };
  await assert.rejects(events.pauseTopic("oders", true), refused);
  await assert.rejects(events.pauseGroup("billing", "oders", true), refused);
  await assert.rejects(events.pauseGroup("biling", "orders", true), refused);
  await assert.rejects(events.limitGroup("biling", "orders", {}), refused);
  assert.deepEqual(
    (await events.listTopics()).map(({ topic }) => topic),
    ["orders"],
  );
  assert.equal((await events.pauseTopic("invoices", true)).paused, true);
  await events.configureTopic("oders", {});
  assert.equal((await events.pauseTopic("oders", true)).paused, true);
});

test("members that open() exposed in earlier versions remain, but are not enumerable", async (t) => {
  const db = await openLibrary(t);
  const stats: unknown = Reflect.get(db, "stats");
  assert.ok(typeof stats === "function");
  assert.equal(typeof (await stats()), "object");
  assert.ok(!Object.keys(db).includes("stats"));
  await db.close();
});
