/** Continuous queries without GROUP BY time, on a database in memory. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";

const copying = "BEGIN SELECT v INTO copies FROM cpu WHERE v < 10 GROUP BY * END";

test("rows are copied as they are written, until the query is dropped", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu,host=a v=1 1");
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${copying}`);
  await db.write("cpu,host=a v=2 2", "cpu,host=b v=3 2", "cpu,host=b v=30 3", "mem v=1 1");
  assert.deepEqual(await measurementRows(db, "copies"), ["2 a 2", "2 b 3"]);
  await db.write("cpu,host=a v=4 2", "cpu,host=a w=4 3");
  assert.deepEqual(await measurementRows(db, "copies"), ["2 a 4", "2 b 3"]);
  await db.ask("DROP CONTINUOUS QUERY q ON db");
  await db.write("cpu,host=a v=5 5");
  assert.equal((await measurementRows(db, "copies")).length, 2);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("BACKFILL copies existing points first, then new ones", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu,host=a v=1 -10000000", "cpu,host=a v=2 -1", "cpu,host=a v=3 10000000");
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BACKFILL ${copying}`);
  await db.write("cpu,host=a v=4 -1");
  await db.pass(0);
  assert.deepEqual(await measurementRows(db, "copies"), [
    "-10000000 a 1",
    "-1 a 4",
    "10000000 a 3",
  ]);
  await db.engine.close();
});

test("RUN CONTINUOUS QUERY copies a span again", async () => {
  const db = await openSeriesEngine();
  await db.write("cpu,host=a v=1 1", "cpu,host=a v=2 2", "cpu,host=a v=3 3");
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${copying}`);
  const run = "RUN CONTINUOUS QUERY q ON db";
  assert.match(await db.ask(run), /needs WHERE time/);
  assert.equal(await db.ask(`${run} WHERE time >= ${db.at(2)} AND time < ${db.at(3)}`), "");
  assert.deepEqual(await measurementRows(db, "copies"), ["2 a 2"]);
  await db.engine.close();
});

test("a rejection by the target is logged once, and copying continues", async () => {
  const db = await openSeriesEngine();
  await db.write('copies v="text" 1');
  await db.ask(`CREATE CONTINUOUS QUERY q ON db ${copying}`);
  const others = "SELECT v INTO others FROM cpu GROUP BY *";
  await db.ask(`CREATE CONTINUOUS QUERY r ON db BEGIN ${others} END`);
  await db.write("cpu,host=a v=1 1");
  await db.write("cpu,host=a v=2 1");
  assert.deepEqual(await measurementRows(db, "others"), ["1 a 2"]);
  assert.equal(db.warnings.length, 1);
  assert.match(db.warnings[0] ?? "", /^Continuous query "q" on db: partial write: field type/);
  await db.engine.close();
});
