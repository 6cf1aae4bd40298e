/** The cost of a write, a change or a start does not grow with the number of unrelated tasks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { measurementRows, openSeriesEngine } from "../../../../test/support/series-engine.ts";
import type { SeriesEngine } from "../../../../test/support/series-engine.ts";
import { until } from "../../../../test/support/until.ts";
import { must } from "../../../base/assert.ts";
import { ReadersByMeasurement } from "../results/readers-by-measurement.ts";
import { ContinuousQueryRegistry } from "./continuous-query-registry.ts";
import { StandingSelectRunner } from "./select-runner.ts";

const TENANTS = 40;
const minuteMs = 60_000;

async function forEachTenant(db: SeriesEngine, statement: (database: string) => string) {
  const names = Array.from({ length: TENANTS }, (_, n) => `t${n}`);
  await db.ask(names.map((name) => `CREATE DATABASE ${name}; ${statement(name)}`).join("; "));
}

const means = (database: string, from = "cpu") =>
  `CREATE CONTINUOUS QUERY q ON ${database} BEGIN SELECT mean(v) INTO means FROM ${from} GROUP BY time(1m), * END`;

test("a late point and a new database plan no unrelated continuous query", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  await forEachTenant(db, means);
  await db.ask(means("db"));
  await db.engine.clock.advance(2.5 * minuteMs, { patienceMs: 60_000 });
  const plans = t.mock.method(ContinuousQueryRegistry.prototype, "plan").mock;
  await db.ask("CREATE DATABASE other");
  await db.write("cpu,host=a v=1 10");
  await db.pass(2000);
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 1"]);
  const planned = new Set(
    plans.calls.map(({ arguments: [{ text }] }) => /ON (\w+)/.exec(text)?.[1]),
  );
  assert.deepEqual(planned, new Set(["db"]));
});

test("a write involves only the subscriptions of its database", async (t) => {
  const sent: string[] = [];
  const db = await openSeriesEngine(async (_, { database }) => void sent.push(database));
  t.after(() => db.engine.close());
  const subscribe = (name: string) =>
    `CREATE SUBSCRIPTION s ON ${name}.autogen DESTINATIONS ALL 'http://sink:1'`;
  await forEachTenant(db, subscribe);
  await db.ask(subscribe("db"));
  await db.pass(2000);
  const saves = t.mock.method(db.engine.seriesModels.subscriptions, "saveProgress").mock;
  const queries = t.mock.method(StandingSelectRunner.prototype, "batches").mock;
  await db.write("cpu v=1 10");
  await db.pass(2000);
  assert.deepEqual([sent, queries.callCount(), saves.callCount()], [["db"], 1, 1]);
});

test("a write to many measurements asks each query only about its own", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  const names = Array.from({ length: TENANTS }, (_, n) => `m${n}`);
  const copy = (name: string, from = name) =>
    `CREATE CONTINUOUS QUERY ${name} ON db BEGIN SELECT v INTO other.autogen.${name} FROM ${from} GROUP BY * END`;
  await db.ask(["CREATE DATABASE other", copy("some", "/^m[12]$/")].join("; "));
  await db.ask(names.map((name) => copy(name)).join("; "));
  await db.pass(2000);
  const lookups = t.mock.method(ReadersByMeasurement.prototype, "of").mock;
  await db.write(...names.map((name) => `${name},host=${name} v=1 10`));
  await db.pass(2000);
  const { readers, asked } = must(lookups.calls[0]?.result);
  assert.deepEqual([readers.length, asked], [TENANTS + 1, 2 * TENANTS]);
  assert.deepEqual(await measurementRows(db, "other.autogen.m7"), ["10 m7 1"]);
  assert.deepEqual(await measurementRows(db, "other.autogen.some"), ["10 m1 1", "10 m2 1"]);
});

test("continuous queries read a policy again that was dropped and created", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  const create = "CREATE RETENTION POLICY raw ON db DURATION INF REPLICATION 1";
  await db.ask(`${create}; ${means("db", "raw.cpu")}`);
  await db.ask(
    "CREATE CONTINUOUS QUERY c ON db BEGIN SELECT v INTO copies FROM raw.cpu GROUP BY * END",
  );
  await db.pass(2 * minuteMs);
  const writeLate = async (host: string) => {
    const lines = Buffer.from(`cpu,host=${host} v=1 ${db.at(0)}`);
    await db.engine.seriesWrites.write({ database: "db", policy: "raw", lines });
    await db.pass(0);
    await db.pass(2000);
  };
  await writeLate("a");
  await db.ask("DROP RETENTION POLICY raw ON db");
  await db.write("cpu,host=x v=1 0");
  await db.ask(create);
  await writeLate("b");
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 1", "0 b 1"]);
  assert.deepEqual(await measurementRows(db, "copies"), ["0 a 1", "0 b 1"]);
});

test("continuous queries share their commits, and follow the queries that they read", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  const sums = (database: string) =>
    `CREATE CONTINUOUS QUERY s ON ${database} BEGIN SELECT sum(mean) AS ${database} INTO db.autogen.sums FROM means GROUP BY time(1m), * END`;
  await forEachTenant(db, (name) => `${means(name)}; ${sums(name)}`);
  await db.engine.clock.advance(1000, { patienceMs: 60_000 });
  for (let n = 0; n < TENANTS; n++) {
    const lines = Buffer.from(`cpu,host=t${n} v=1 ${db.at(1)}`);
    await db.engine.seriesWrites.write({ database: `t${n}`, lines });
  }
  const before = db.engine.durableRows.index;
  // The clock stops before late points would be included.
  await db.engine.clock.advance(minuteMs - 1000, { patienceMs: 60_000 });
  const queries = db.engine.seriesModels.continuousQueries;
  await until(() => queries.list().every(({ content }) => content.done === db.at(60)));
  const commits = db.engine.durableRows.index - before;
  assert.ok(commits < TENANTS, `${commits} commits`);
  assert.equal((await measurementRows(db, "sums")).length, TENANTS);
});

test("a target with a tag and a name that is not ASCII disturbs no round", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  const select = 'SELECT max(v) INTO "é+".[host] FROM cpu GROUP BY time(1m), *';
  await db.ask(`CREATE CONTINUOUS QUERY split ON db BEGIN ${select} END; ${means("db")}`);
  await db.write("cpu,host=a v=1 10");
  await db.engine.clock.advance(minuteMs, { patienceMs: 60_000 });
  assert.deepEqual(db.warnings, []);
  assert.deepEqual(await measurementRows(db, '"é+.a"'), ["0 a 1"]);
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 1"]);
});

test("of two continuous queries that write the same column, the later one wins", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  for (const name of ["estimated", "measured"]) {
    const where = name === "estimated" ? "WHERE v > 0" : "";
    const select = `SELECT max(v) INTO best FROM ${name} ${where} GROUP BY time(1m), * FILL(none)`;
    await db.ask(`CREATE CONTINUOUS QUERY ${name} ON db RESAMPLE FOR 5m BEGIN ${select} END`);
  }
  for (const second of [10, 70, 130]) {
    await db.write(`estimated,host=a v=1 ${second}`, `measured,host=a v=2 ${second}`);
    await db.engine.clock.advance(minuteMs, { patienceMs: 60_000 });
  }
  assert.deepEqual(await measurementRows(db, "best"), ["0 a 2", "60 a 2", "120 a 2"]);
});

for (const condition of ["", "WHERE v > 0"]) {
  test(`continuous queries with several SELECTs read one at a time ${condition}`, async (t) => {
    const db = await openSeriesEngine();
    t.after(() => db.engine.close());
    const { stored } = StandingSelectRunner.prototype;
    const reading = { now: 0, most: 0 };
    t.mock.method(
      StandingSelectRunner.prototype,
      "stored",
      async function* (this: StandingSelectRunner, ...given: Parameters<typeof stored>) {
        reading.most = Math.max(reading.most, ++reading.now);
        yield* stored.apply(this, given);
        reading.now--;
      },
    );
    for (const name of ["a", "b", "c"]) {
      const select = `SELECT median(v) INTO ${name} FROM cpu ${condition} GROUP BY time(1m), * FILL(none)`;
      await db.ask(`CREATE CONTINUOUS QUERY ${name} ON db RESAMPLE FOR 3m BEGIN ${select} END`);
    }
    await db.write("cpu,host=a v=1 490", "cpu,host=a v=2 550");
    await db.engine.clock.advance(10 * minuteMs, { patienceMs: 60_000 });
    await db.write("cpu,host=a v=3 10", "cpu,host=a v=4 250");
    await db.engine.clock.advance(2000, { patienceMs: 60_000 });
    assert.deepEqual(await measurementRows(db, "c"), ["0 a 3", "240 a 4", "480 a 1", "540 a 2"]);
    assert.equal(reading.most, 1);
  });
}

test("creating a continuous query or a binding visits no other task", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  const binding = (name: string) =>
    `CREATE BINDING ${name} ON db FROM TOPIC "${name}" INTO ${name}`;
  await db.ask(`${means("db").replace("time(1m)", "time(5m)")}; ${binding("first")}`);
  await db.write("cpu,host=a v=1 10");
  await db.pass(1000);
  const { continuousQueries, bindings } = db.engine.seriesModels;
  const lists = [
    t.mock.method(continuousQueries, "list").mock,
    t.mock.method(bindings, "list").mock,
  ];
  const rounds = t.mock.method(ContinuousQueryRegistry.prototype, "list").mock;
  await db.ask(binding("second"));
  await db.engine.events.publish({ topic: "second", id: "e", in: 0, payload: '{"v":1}' });
  await db.pass(1000);
  assert.deepEqual(
    lists.map((list) => list.callCount()),
    [0, 0],
  );
  assert.equal((await measurementRows(db, "second")).length, 1);

  await db.ask(means("db").replace("QUERY q", "QUERY r").replace("INTO means", "INTO sooner"));
  await db.pass(1000);
  assert.equal(rounds.callCount(), 0);
  await db.engine.clock.advance(minuteMs, { patienceMs: 60_000 });
  assert.deepEqual(await measurementRows(db, "sooner"), ["0 a 1"]);
  await db.engine.clock.advance(4 * minuteMs, { patienceMs: 60_000 });
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 1"]);
});
