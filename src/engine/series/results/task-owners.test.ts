/** Tests that background work runs only while its owner has the necessary permissions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";

const names = { isCommand: () => true, isCategory: () => true };
const copy = "SELECT v INTO out..t FROM cpu GROUP BY *";
const copying = `CREATE CONTINUOUS QUERY w ON db BEGIN ${copy} END`;

async function setUp() {
  const sent: string[] = [];
  const db = await openSeriesEngine(async (_destination, { lines }) => {
    sent.push(lines.trim());
  });
  await db.ask("CREATE DATABASE out; CREATE USER ann WITH PASSWORD 'x'");
  await db.ask("GRANT READ ON db TO ann; GRANT WRITE ON out TO ann");
  const written = async (): Promise<readonly string[]> => {
    const json = await db.ask("SELECT v FROM out..t");
    return Array.from(json.matchAll(/,(\d+)\]/g), ([, value = ""]) => value);
  };
  const status = async (show = "SHOW CONTINUOUS QUERIES"): Promise<string> => {
    const [, user = "", told = ""] = /,("\w+"|null),"([^"]*)"\]\]/.exec(await db.ask(show)) ?? [];
    return `${user} ${told}`;
  };
  return { db, sent, written, status };
}

test("a continuous query stops when its owner loses a permission, and resumes when it is restored", async () => {
  const losses: readonly (readonly [lost: string, back: string, why: string])[] = [
    ["REVOKE READ ON db FROM ann", "GRANT READ ON db TO ann", "ann has no READ on db"],
    ["REVOKE WRITE ON out FROM ann", "GRANT WRITE ON out TO ann", "ann has no WRITE on out"],
    [
      "DROP USER ann",
      "CREATE USER ann WITH PASSWORD 'y'; GRANT READ ON db TO ann; GRANT WRITE ON out TO ann",
      "there is no user ann",
    ],
  ];
  for (const [lost, back, why] of losses) {
    const { db, written, status } = await setUp();
    await db.ask(copying, "ann");
    await db.write("cpu v=1 1");
    assert.deepEqual([await written(), await status()], [["1"], '"ann" running']);
    await db.ask(lost);
    await db.write("cpu v=2 2");
    await db.pass(5000);
    assert.deepEqual([await written(), await status()], [["1"], `"ann" stopped: ${why}`]);
    const run = `RUN CONTINUOUS QUERY w ON db WHERE time >= ${db.at(0)}`;
    assert.equal(await db.ask(run), `"error":"continuous query is stopped: ${why}"`);
    await db.ask(back);
    assert.deepEqual([await written(), await status()], [["1", "2"], '"ann" running']);
    const title = 'continuous query "w" of database "db"';
    assert.deepEqual(db.warnings, [`Stopped ${title}: ${why}`, `Resumed ${title}`]);
    await db.engine.close();
  }
});

test("a continuous query with GROUP BY time catches up on missed windows", async () => {
  const { db, written } = await setUp();
  const select = "SELECT sum(v) AS v INTO out..t FROM cpu GROUP BY time(1m)";
  await db.ask(`CREATE CONTINUOUS QUERY w ON db BEGIN ${select} END`, "ann");
  await db.write("cpu v=1 1");
  await db.pass(60_000);
  await db.engine.users.change("ann", ["off"], names);
  await db.write("cpu v=10 2", "cpu v=2 61");
  await db.pass(120_000);
  assert.deepEqual(await written(), ["1"]);
  await db.engine.users.change("ann", ["on"], names);
  await db.pass(2000);
  assert.deepEqual(await written(), ["11", "2"]);
  await db.engine.close();
});

test("subscriptions and bindings pause without their owner's permissions, and miss nothing", async () => {
  const { db, sent, status } = await setUp();
  const { events, users, clock } = db.engine;
  await db.ask("GRANT ALL ON db TO ann");
  await db.ask("CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ALL 'udp://h:1'", "ann");
  await db.ask("CREATE BINDING b ON db FROM TOPIC t INTO bound", "ann");
  const publish = async (id: string): Promise<void> => {
    await events.publish({ topic: "t", id, at: clock.now(), payload: `{"v":${id}}` });
    await db.pass(10_000);
  };
  await publish("1");
  assert.equal(sent.length, 1);
  users.requirePassword("root");
  await publish("2");
  assert.equal((await measurementRows(db, "bound")).length, 1);
  assert.equal(await status("SHOW BINDINGS"), '"ann" stopped: ann may not subscribe to topic t');
  await db.ask("REVOKE READ ON db FROM ann");
  assert.equal(await status("SHOW SUBSCRIPTIONS"), '"ann" stopped: ann has no READ on db');
  await users.change("ann", ["+@event", "~t"], names);
  await db.pass(0);
  assert.equal((await measurementRows(db, "bound")).length, 2);
  assert.equal(sent.length, 1);
  await db.ask("GRANT ALL ON db TO ann");
  assert.equal(sent.length, 2);
  assert.equal((await events.listDeadLetters({ topic: "t" })).items.length, 0);
  await db.engine.close();
});

test("a definition without an owner runs as the server, and SHOW matches InfluxDB 1.x", async () => {
  const { db, written } = await setUp();
  await db.ask(copying);
  await db.write("cpu v=1 1");
  assert.deepEqual(await written(), ["1"]);
  assert.match(await db.ask("SHOW CONTINUOUS QUERIES"), /"columns":\["name","query"\]/);
  // A user that creates the definition again becomes its owner.
  await db.ask(copying, "ann");
  const shown = await db.ask("SHOW CONTINUOUS QUERIES");
  assert.match(shown, /"query","user","status"\].*"ann","running"/);
  await db.ask("ALTER DATABASE db RENAME TO home");
  assert.match(await db.ask("SHOW CONTINUOUS QUERIES"), /"ann","running"/);
  await db.engine.close();
});

test("a rule stops while its author may not read the data or publish to the topic", async (t) => {
  const { db } = await setUp();
  t.after(() => db.engine.close());
  const state = async () => {
    await db.pass(2000);
    const [rule] = await db.engine.series("db").rules.list();
    return [rule?.state, rule?.error];
  };
  await db.ask("GRANT ALL ON db TO ann");
  await db.engine.users.change("default", ["resetpass"], names);
  const file = "groups: [{name: g, interval: 1s, rules: [{alert: A, expr: vector(1)}]}]";
  await db.ask(`CREATE RULES r ON db TO TOPIC t AS '${file}'`, "ann");
  assert.deepEqual(await state(), ["inactive", "stopped: ann may not publish to topic t"]);
  await db.engine.users.change("ann", ["+@event", "~t"], names);
  assert.deepEqual(await state(), ["firing", undefined]);
  await db.ask("REVOKE READ ON db FROM ann");
  assert.deepEqual(await state(), ["firing", "stopped: ann has no READ on db"]);
});
