/** Subscriptions and bindings, created in InfluxQL, on a database in memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";

test("a subscription sends the points of its policy that pass its filter", async () => {
  const sent: string[] = [];
  const db = await openSeriesEngine(async (destination, { database, policy, lines }) => {
    sent.push(`${destination} ${database}.${policy} ${lines.trim()}`);
  });
  const to = "DESTINATIONS ALL 'http://one:1', 'udp://two:2'";
  await db.ask(`CREATE SUBSCRIPTION s ON db.autogen ${to} WHERE host = 'a' AND v > 1`);
  await db.write("cpu,host=a v=1 1", 'cpu,host=a v=1,t="x" 2', 'mem,host=a v="n" 2');
  await db.write("cpu,host=b v=7 3", "cpu,host=a v=3 4");
  assert.deepEqual(sent.toSorted(), [
    `http://one:1 db.autogen cpu,host=a v=3 ${db.at(4)}`,
    `udp://two:2 db.autogen cpu,host=a v=3 ${db.at(4)}`,
  ]);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("a binding makes points of due events", async () => {
  const db = await openSeriesEngine();
  await db.ask("CREATE BINDING b ON db FROM TOPIC readings INTO temps TAGS room");
  const at = db.engine.clock.now() + 1000;
  const payload = Buffer.from(JSON.stringify({ celsius: 21.5 }));
  await db.engine.events.publish({ topic: "readings", id: "1", at, payload, meta: { room: "x" } });
  await db.pass(2000);
  assert.deepEqual(await measurementRows(db, "temps"), ["1 21.5 x"]);
  assert.match(await db.ask("SHOW BINDINGS"), /CREATE BINDING/);
  await db.ask("DROP BINDING b ON db");
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("a binding makes a point of each of the events that are due at one time", async () => {
  const db = await openSeriesEngine();
  await db.ask("CREATE BINDING b ON db FROM TOPIC readings INTO temps");
  const now = db.engine.clock.now();
  const publish = (at: number, id: string): Promise<unknown> => {
    return db.engine.events.publish({ topic: "readings", id, at, payload: Buffer.from("1") });
  };
  // Some events are due later, and some were due long before they are published.
  for (const at of [now + 1000, 1]) {
    await Promise.all(Array.from({ length: 100 }, (_, n) => publish(at, `${at} ${n}`)));
  }
  await db.pass(5000);
  assert.match(await db.ask("SELECT count(value) FROM temps"), /\[\[0,200\]\]/);
  await db.engine.close();
});

test("SHOW STANDING QUERIES lists the tasks with their lag and errors", async () => {
  const db = await openSeriesEngine(async () => {
    throw new Error("refused");
  });
  const select = "SELECT sum(v) INTO sums FROM cpu GROUP BY time(10s)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
  await db.ask("CREATE CONTINUOUS QUERY copy ON db BEGIN SELECT v INTO copies FROM cpu END");
  await db.ask("CREATE SUBSCRIPTION s ON db.autogen DESTINATIONS ALL 'http://one:1'");
  await db.ask("CREATE BINDING b ON db FROM TOPIC readings INTO temps");
  await db.write('sums sum="text" 1', "cpu v=1 1", "cpu v=1 61");
  void db.engine.seriesWork.streams.open({ text: "SELECT v FROM cpu", database: "db" }).next();
  await db.pass(70_000);
  const answer = await db.ask("SHOW STANDING QUERIES");
  assert.match(answer, /"columns":\["kind","database","name","last_run","lag","error"\]/);
  for (const row of [
    /"continuous query","db","q","[\d-]+T\d\d:01:10Z","1m0s","could not write all: partial write/,
    /"continuous query","db","copy",null,"0s",null\]/,
    /"subscription","db","s",null,"1m10s","cannot send to http:..one:1: refused"\]/,
    /"binding","db","b",null,"0s",null\]/,
    /"stream","db","SELECT v FROM cpu",null,"0s",null\]/,
  ]) {
    assert.match(answer, row);
  }
  const { seriesStreams, standingQueryLagMsMax, standingQueriesFailing } = await db.engine.stats();
  assert.deepEqual([seriesStreams, standingQueryLagMsMax, standingQueriesFailing], [1, 70_000, 2]);
  await db.engine.close();
});
