/** Continuous queries, created in InfluxQL, on a database in memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";
import { StandingSelectRunner } from "./select-runner.ts";

const minuteMs = 60_000;
const means = "BEGIN SELECT mean(v) INTO means FROM cpu GROUP BY time(1m), * END";

test("a continuous query writes groups as they end, and again when points come late", async () => {
  const db = await openSeriesEngine();
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${means}`);
  await db.write("cpu,host=a v=1 10", "cpu,host=a v=3 20", "cpu,host=b v=5 20");
  await db.pass(minuteMs);
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 2", "0 b 5"]);
  await db.pass(minuteMs);
  await db.write("cpu,host=a v=8 30");
  await db.pass(minuteMs);
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 4", "0 b 5"]);
  await db.ask("DROP CONTINUOUS QUERY q ON db");
  await db.write("cpu,host=a v=9 190");
  await db.pass(5 * minuteMs);
  assert.equal((await measurementRows(db, "means")).length, 2);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("BACKFILL computes existing data when a continuous query is created", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu,host=a v=1 -600", "cpu,host=a v=2 -59", "cpu,host=a v=9 1");
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BACKFILL ${means}`);
  await db.pass(0);
  assert.deepEqual(await measurementRows(db, "means"), ["-600 a 1", "-60 a 2"]);
  await db.engine.close();
});

test("RUN CONTINUOUS QUERY computes the requested range", async () => {
  const db = await openSeriesEngine();
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${means}`);
  await db.write("cpu,host=a v=1 -600", "cpu,host=a v=2 -540", "cpu,host=a v=4 -480");
  const between = `time >= ${db.at(-590)} AND time < ${db.at(-480)}`;
  assert.equal(await db.ask(`RUN CONTINUOUS QUERY q ON db WHERE ${between}`), "");
  assert.deepEqual(await measurementRows(db, "means"), ["-600 a 1", "-540 a 2"]);
  assert.match(await db.ask("RUN CONTINUOUS QUERY q ON db WHERE v > 3"), /time conditions/);
  assert.match(await db.ask("RUN CONTINUOUS QUERY p ON db"), /continuous query not found: p/);
  await db.write('taken v="text" -600');
  for (const groups of ["time(1m)", "*"]) {
    const select = `SELECT ${groups === "*" ? "v" : "max(v) AS v"} INTO taken FROM cpu`;
    await db.ask(`CREATE CONTINUOUS QUERY r ON db BEGIN ${select} GROUP BY ${groups} END`);
    const answer = await db.ask(`RUN CONTINUOUS QUERY r ON db WHERE ${between}`);
    assert.match(answer, /partial write: field type conflict/);
    await db.ask("DROP CONTINUOUS QUERY r ON db");
  }
  await db.engine.close();
});

test("a continuous query over calendar months writes only completed months", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu v=1 -8640000", "cpu v=2 0");
  const select = "SELECT sum(v) INTO months FROM cpu GROUP BY time(1M) FILL(none)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BACKFILL BEGIN ${select} END`);
  await db.pass(0);
  assert.equal((await measurementRows(db, "months")).length, 1);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("a continuous query counts points in flight once they are durable", async () => {
  const db = await openSeriesEngine();
  const select = "SELECT count(v) INTO counts FROM cpu GROUP BY time(10s)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db RESAMPLE EVERY 5s FOR 15s BEGIN ${select} END`);
  await db.write("cpu v=1 1");
  // Not awaited: this point becomes durable while the run is under way.
  const lines = Buffer.from(`cpu v=1 ${db.at(9.9)}`);
  const passed = db.engine.clock.advance(10_001);
  await db.engine.seriesWrites.write({ database: "db", lines });
  await passed;
  await db.pass(20_000);
  assert.deepEqual(await measurementRows(db, "counts"), ["-10 0", "0 2", "10 0"]);
  await db.engine.close();
});

test("a continuous query that writes to its own source computes each group once", async () => {
  const db = await openSeriesEngine();
  const query = (name: string, from: string, to: string): string => {
    const select = `SELECT sum(v) AS v INTO ${to} FROM ${from} GROUP BY time(10s) FILL(none)`;
    return `CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${select} END`;
  };
  await db.ask(query("own", "cpu", "cpu"));
  await db.ask(query("there", "one", "two"));
  await db.ask(query("back", "two", "one"));
  await db.write("cpu,host=a v=2 1", "one,host=a v=2 1");
  await db.pass(60_000);
  assert.deepEqual(await measurementRows(db, "cpu"), ["0  2", "1 a 2"]);
  assert.deepEqual(await measurementRows(db, "two"), ["0 2"]);
  // Writing another field of the same measurement does not form a cycle.
  await db.ask("DROP CONTINUOUS QUERY own ON db");
  const select = "SELECT mean(v) INTO mem FROM mem GROUP BY time(10s) FILL(none)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
  await db.write("mem v=2 61");
  await db.pass(20_000);
  await db.write("mem v=4 62");
  await db.pass(20_000);
  assert.deepEqual(await measurementRows(db, "mem"), ["60 3 ", "61  2", "62  4"]);
  await db.engine.close();
});

test("with RESAMPLE, a query includes its own result as often as InfluxDB does", async () => {
  const db = await openSeriesEngine();
  // These are the final sums in influxd 1.6.7.
  const cases = {
    "FOR 6s": 6,
    "FOR 5s": 4,
    "EVERY 1s": 4,
    "EVERY 2s FOR 4s": 4,
    "EVERY 1s FOR 4s": 8,
    "EVERY 4s FOR 10s": 4,
  };
  for (const [at, resample] of Object.keys(cases).entries()) {
    const body = `BEGIN SELECT sum(v) AS v INTO m${at} FROM m${at} GROUP BY time(2s) END`;
    await db.ask(`CREATE CONTINUOUS QUERY q${at} ON db RESAMPLE ${resample} ${body}`);
    await db.write(`m${at},host=a v=2 1`);
  }
  for (let seconds = 0; seconds < 14; seconds++) await db.pass(1000);
  for (const [at, [resample, sum]] of Object.entries(cases).entries()) {
    assert.deepEqual(await measurementRows(db, `m${at}`), [`0  ${sum}`, "1 a 2"], resample);
  }
  await db.engine.close();
});

test("difference() and moving_average() follow a late point into the next groups", async () => {
  const db = await openSeriesEngine();
  const select = "difference(sum(v)) AS d, moving_average(sum(v), 3) AS m";
  const query = `SELECT ${select} INTO steps FROM cpu GROUP BY time(10s) FILL(none)`;
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${query} END`);
  await db.write("cpu v=1 0", "cpu v=1 10", "cpu v=1 20", "cpu v=1 30", "cpu v=1 40");
  await db.pass(60_000);
  await db.write("cpu v=3 11");
  await db.pass(10_000);
  const found = ["10 3 ", "20 -3 2", "30 0 2", "40 0 1"];
  assert.deepEqual(await measurementRows(db, "steps"), found);
  await db.engine.close();
});

test("a group keeps its result when retention has removed a part of its points", async () => {
  const db = await openSeriesEngine();
  const hour = 3600;
  const rule = "DURATION 2h REPLICATION 1 SHARD DURATION 1h DEFAULT";
  await db.ask(`CREATE RETENTION POLICY raw ON db ${rule}`);
  const select = "SELECT count(v) INTO db.autogen.totals FROM cpu GROUP BY time(4h)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db RESAMPLE EVERY 1h BEGIN ${select} END`);
  // Advance to the start of a window.
  const into = (db.engine.clock.now() / 1000) % (4 * hour);
  const first = into === 0 ? 0 : 4 * hour - into;
  await db.pass(first * 1000);
  await db.write(`cpu v=1 ${first}`, `cpu v=1 ${first + 60}`);
  await db.pass(2 * hour * 1000);
  await db.write(`cpu v=1 ${first + 1.9 * hour}`);
  await db.pass(2 * hour * 1000);
  await db.write(`cpu v=1 ${first + 3.9 * hour}`);
  await db.pass(60_000);
  // Recomputing from the remaining points would give 1.
  const totals = await db.ask("SELECT * FROM db.autogen.totals");
  assert.match(totals, new RegExp(`"values":\\[\\[${db.at(first)},2\\]\\]`));
  assert.match(db.warnings.join(), /dropped points: groups keep their results when retention/);
  await db.engine.close();
});

test("a partly expired group keeps its result after the policy is extended", async () => {
  const db = await openSeriesEngine();
  const hour = 3600;
  const rule = "DURATION 2h REPLICATION 1 SHARD DURATION 1h DEFAULT";
  await db.ask(`CREATE RETENTION POLICY raw ON db ${rule}`);
  const groups = `time(2h, ${(db.engine.clock.now() / 1000) % (2 * hour)}s) FILL(none)`;
  const select = `SELECT count(v) INTO db.autogen.totals FROM cpu GROUP BY ${groups}`;
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
  await db.write("cpu v=1 1", "cpu v=1 2", "cpu v=1 3", `cpu v=1 ${hour}`, `cpu v=1 ${2 * hour}`);
  for (let halves = 0; halves < 7; halves++) await db.pass(30 * minuteMs + 1000);
  assert.deepEqual(await measurementRows(db, "cpu"), ["3600 1", "7200 1"]);
  await db.ask("ALTER RETENTION POLICY raw ON db DURATION INF");
  await db.pass(hour * 1000);
  await db.write(`cpu v=1 ${hour + 1}`, `cpu v=1 ${2 * hour + 1}`);
  await db.pass(10_000);
  assert.deepEqual(await measurementRows(db, "db.autogen.totals"), ["0 4", "7200 2"]);
  await db.engine.close();
});

test("correcting a point retracts its earlier result", async () => {
  const db = await openSeriesEngine();
  const query = (name: string, where: string): string => {
    const select = `SELECT count(v) AS ${name} INTO found FROM cpu WHERE ${where}`;
    const groups = "GROUP BY time(10s), * FILL(none)";
    return `CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${select} ${groups} END`;
  };
  await db.ask(query("high", "v > 5 AND host != 'c'"));
  await db.ask(query("low", "v < 9"));
  await db.write("cpu,host=a v=7 1", "cpu,host=b v=9 1", "cpu,host=b v=9 11", "cpu,host=c v=9 1");
  await db.pass(20_000);
  // These points stand for results of other queries and for manual writes.
  await db.write("found,host=c high=1i 0", "found,host=d high=1i 0", "found,host=a high=1i 3");
  const before = ["0 1 a 1", "0 1 b ", "0 1 c ", "0 1 d ", "10 1 b ", "3 1 a "];
  assert.deepEqual((await measurementRows(db, "found")).toSorted(), before);
  await db.write("cpu,host=a v=1 1", "cpu,host=b v=1 1", "cpu,host=b v=1 11");
  await db.pass(10_000);
  const after = ["0  a 1", "0  b 1", "0 1 c ", "0 1 d ", "10  b 1", "3 1 a "];
  assert.deepEqual((await measurementRows(db, "found")).toSorted(), after);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("the lag of a continuous query that fails counts from its first missed run", async () => {
  const db = await openSeriesEngine();
  await db.ask("CREATE RETENTION POLICY y ON db DURATION 7d REPLICATION 1");
  const define = async (name: string, places: string): Promise<void> => {
    const select = `SELECT max(v) INTO ${places} GROUP BY time(10s)`;
    await db.ask(`CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${select} END`);
  };
  await define("sink", "y.d FROM m");
  await define("source", "d FROM y.m");
  await db.write("m v=1 1");
  await db.pass(10_000);
  await db.ask("DROP RETENTION POLICY y ON db");
  await db.ask("CREATE CONTINUOUS QUERY copy ON db BEGIN SELECT v INTO c FROM y.m END");
  await db.write("m v=1 11");
  await db.pass(100_000);
  const lags = (): [string, number, string | undefined][] => {
    return db.engine.seriesWork.reports().map(({ name, lagMs, error }) => [name, lagMs, error]);
  };
  const missing = "retention policy not found: y";
  assert.deepEqual(lags(), [
    ["sink", 90_000, `failed: ${missing}`],
    ["source", 90_000, `failed: ${missing}`],
    ["copy", 100_000, `waits: ${missing}`],
  ]);
  assert.ok(db.warnings.includes(`Continuous query "sink" on db failed: ${missing}`));
  await db.ask("CREATE RETENTION POLICY y ON db DURATION 7d REPLICATION 1");
  await db.pass(10_000);
  for (const [, ...state] of lags()) assert.deepEqual(state, [0, undefined]);
  await db.engine.close();
});

test("results that the target rejected are written once it takes them", async () => {
  const db = await openSeriesEngine();
  const select = "SELECT max(v) AS v INTO d FROM m GROUP BY time(10s) FILL(none)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
  await db.write("m v=1i 1");
  await db.pass(10_000);
  await db.ask("ALTER MEASUREMENT m FIELD v SET TYPE float");
  await db.write("m v=2.5 11", "m v=3.5 21");
  await db.pass(20_000);
  // This result is an integer and is accepted, but the error remains while other results are
  // missing.
  await db.write("m v=4 31");
  await db.pass(20_000);
  const [report] = db.engine.seriesWork.reports();
  const help = "ALTER MEASUREMENT d ON db FIELD v SET TYPE float";
  assert.match(report?.error ?? "", /^could not write all: partial write: field type conflict/);
  assert.ok(report?.error?.endsWith(`; to store it: ${help}`), report?.error);
  assert.equal(report?.lagMs, 30_000);
  await db.ask(help);
  await db.pass(2000);
  assert.deepEqual(await measurementRows(db, "d"), ["0 1", "10 2.5", "20 3.5", "30 4"]);
  const [after] = db.engine.seriesWork.reports();
  assert.deepEqual([after?.lagMs, after?.error], [0, undefined]);
  await db.engine.close();
});

test("CREATE CONTINUOUS QUERY warns of fields that its data does not have", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu,host=a load=1 1");
  const create = (name: string, what: string): Promise<string> => {
    const select = `SELECT max(${what}) INTO means FROM ${name} GROUP BY time(1m), *`;
    return db.ask(`CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${select} END`);
  };
  const warning = '{"level":"warning","text":"there is no field or tag laod"}';
  assert.equal(await create("cpu", "laod"), `"messages":[${warning}]`);
  assert.equal(await create("mem", "laod"), "");
  await db.ask("DROP CONTINUOUS QUERY cpu ON db");
  assert.equal(await create("cpu", "load"), "");
  await db.engine.close();
});

test("RUN CONTINUOUS QUERY corrects results after a DELETE, except of empty groups", async () => {
  const db = await openSeriesEngine();
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${means}`);
  await db.write("cpu,host=a v=1 1", "cpu,host=a v=999 2", "cpu,host=b v=999 3");
  await db.pass(minuteMs);
  await db.ask("DELETE FROM cpu WHERE v = 999");
  await db.pass(minuteMs);
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 500", "0 b 999"]);
  await db.ask(`RUN CONTINUOUS QUERY q ON db WHERE time >= ${db.at(0)} AND time < ${db.at(60)}`);
  assert.deepEqual(await measurementRows(db, "means"), ["0 a 1", "0 b 999"]);
  await db.engine.close();
});

test("CREATE CONTINUOUS QUERY warns only about queries that cannot run", async () => {
  const db = await openSeriesEngine();
  await db.write('cpu,host=a v=1,s="x" 1');
  const cannot = "the query cannot run:";
  const by = "GROUP BY time(1m)";
  const cases = {
    [`maen(v) INTO o FROM cpu ${by}`]: `${cannot} undefined function maen()`,
    [`v INTO o FROM cpu ${by}`]: `${cannot} GROUP BY requires at least one aggregate function`,
    [`max(v) INTO o FROM no.cpu ${by}`]: `${cannot} retention policy not found: no`,
    [`max(v) INTO o FROM cpu ${by} HAVING mx > 1`]: `${cannot} HAVING needs a selected column, mx is not one`,
    [`sum(s) INTO o FROM cpu ${by}`]: `${cannot} unsupported sum iterator type: *query.stringInterruptIterator`,
    [`max(v) INTO o FROM cpu ${by}, hots`]: "there is no field or tag hots",
    [`max(*) INTO o FROM later ${by}, host HAVING max_v > 1`]: undefined,
    [`max(sum) INTO o FROM (SELECT sum(v) FROM later ${by}, host) ${by}, host`]: undefined,
  };
  for (const [select, text] of Object.entries(cases)) {
    const answer = await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN SELECT ${select} END`);
    const warned = `"messages":${JSON.stringify([{ level: "warning", text }])}`;
    assert.equal(answer, text === undefined ? "" : warned, select);
    await db.ask("DROP CONTINUOUS QUERY q ON db");
  }
  await db.engine.close();
});

test("rows of top() and histogram() are deleted when a late point displaces them", async () => {
  const db = await openSeriesEngine();
  const selects = {
    tops: "top(v, 2)",
    hosts: "bottom(v, host, 1)",
    samples: "sample(v, 1)",
    bins: "histogram(v, 10)",
  };
  for (const [name, select] of Object.entries(selects)) {
    const query = `SELECT ${select} INTO ${name} FROM cpu GROUP BY time(10s)`;
    await db.ask(`CREATE CONTINUOUS QUERY ${name} ON db BEGIN ${query} END`);
  }
  await db.write("cpu,host=a v=2 1", "cpu,host=a v=3 2", "cpu,host=b v=15 3");
  await db.pass(20_000);
  assert.deepEqual(await measurementRows(db, "tops"), ["2 3", "3 15"]);
  assert.deepEqual(await measurementRows(db, "hosts"), ["1 2 a"]);
  await db.write("cpu,host=a v=9 4", "cpu,host=b v=1 3");
  await db.pass(10_000);
  assert.deepEqual(await measurementRows(db, "tops"), ["2 3", "4 9"]);
  assert.deepEqual(await measurementRows(db, "hosts"), ["3 1 b"]);
  assert.equal((await measurementRows(db, "samples")).length, 1);
  assert.deepEqual(await measurementRows(db, "bins"), ["0 0 4"]);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("difference() keeps its result when retention has removed the window before", async () => {
  const db = await openSeriesEngine();
  const rule = "DURATION 2h REPLICATION 1 SHARD DURATION 1h DEFAULT";
  await db.ask(`CREATE RETENTION POLICY raw ON db ${rule}`);
  const select = "SELECT difference(sum(v)) INTO db.autogen.d FROM cpu GROUP BY time(1h) FILL(0)";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
  await db.write("cpu v=100 1", "cpu v=101 3601", "cpu v=103 7201");
  for (let halves = 0; halves < 7; halves++) await db.pass(30 * minuteMs + 1000);
  assert.deepEqual(await measurementRows(db, "cpu"), ["3601 101", "7201 103"]);
  await db.write("cpu v=1 7000");
  await db.pass(10_000);
  const [, ...later] = await measurementRows(db, "db.autogen.d");
  assert.deepEqual(later, ["3600 1", "7200 1"]);
  await db.engine.close();
});

test("points that are written before a query's first run count, but not earlier ones", async (t) => {
  const db = await openSeriesEngine();
  t.after(() => db.engine.close());
  await db.write("cpu,host=earlier v=1 -900");
  // A slow run of another query delays the first run of the new one.
  let finish = () => {};
  const slow = new Promise<void>((resolve) => (finish = resolve));
  const { stored } = StandingSelectRunner.prototype;
  t.mock.method(
    StandingSelectRunner.prototype,
    "stored",
    async function* (this: StandingSelectRunner, ...args: Parameters<typeof stored>) {
      await slow;
      yield* stored.apply(this, args);
    },
  );
  await db.ask(
    `CREATE CONTINUOUS QUERY slow ON db ${means.replace("means", "others").replace("cpu", "mem")}`,
  );
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${means}`);
  await db.write("cpu,host=late v=2 -600", "cpu,host=current v=3 1", "cpu,host=future v=4 600");
  await db.pass(3 * minuteMs);
  finish();
  await db.engine.clock.advance(minuteMs, { patienceMs: minuteMs });
  assert.deepEqual(await measurementRows(db, "means"), ["-600 late 2", "0 current 3"]);
  assert.equal(
    await db.ask("SHOW STANDING QUERIES").then((text) => text.match(/"0s"/g)?.length),
    2,
  );
});

for (const select of ["mean(v) AS v INTO out FROM cpu GROUP BY time(1m)", "v INTO out FROM cpu"]) {
  test(`a run of SELECT ${select} writes nothing into a database that takes the name`, async (t) => {
    const db = await openSeriesEngine();
    t.after(() => db.engine.close());
    await db.write("cpu v=1 -60");
    const { stored } = StandingSelectRunner.prototype;
    let isRenamed = false;
    t.mock.method(
      StandingSelectRunner.prototype,
      "stored",
      async function* (this: StandingSelectRunner, ...args: Parameters<typeof stored>) {
        for await (const chunk of stored.apply(this, args)) {
          if (!isRenamed && chunk.columns.includes("v") && args[0].into !== undefined) {
            isRenamed = true;
            await db.ask("ALTER DATABASE db RENAME TO old; CREATE DATABASE db");
          }
          yield chunk;
        }
      },
    );
    await db.ask(`CREATE CONTINUOUS QUERY q ON db BACKFILL BEGIN SELECT ${select} END`);
    await db.engine.clock.advance(2 * minuteMs, { patienceMs: minuteMs });
    assert.ok(isRenamed);
    assert.deepEqual(await measurementRows(db, "out"), []);
    assert.deepEqual((await measurementRows(db, "old..out")).slice(0, 1), ["-60 1"]);
  });
}
