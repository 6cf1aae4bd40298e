import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";
import type { SeriesEngine } from "../../../../test/support/series-engine.ts";

async function copying(...selects: readonly string[]): Promise<SeriesEngine> {
  const db = await openSeriesEngine();
  for (const [at, select] of selects.entries()) {
    assert.equal(await db.ask(`CREATE CONTINUOUS QUERY q${at} ON db BEGIN ${select} END`), "");
  }
  return db;
}

async function write(db: SeriesEngine, ...points: readonly string[]): Promise<void> {
  await db.write(...points);
  for (let turns = 0; turns < 3; turns++) await db.pass(0);
}

test("a copy is deleted when its point no longer matches, and other columns stay", async () => {
  const db = await copying("SELECT * INTO copies FROM cpu WHERE v > 5 GROUP BY *");
  await write(db, "cpu,host=a v=7 1", "cpu,host=a v=8 2", "cpu,host=a v=9 3", "cpu,host=b v=7 1");
  await write(db, "copies,host=a note=1 3");
  await write(db, "cpu,host=a v=1 1", "cpu,host=a v=1 3");
  assert.deepEqual(await measurementRows(db, "copies"), ["1 b  7", "2 a  8", "3 a 1 "]);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("a copy stays when a write has only other fields of its point", async () => {
  const db = await copying("SELECT v INTO copies FROM cpu WHERE v > 5 AND w = 1 GROUP BY *");
  await write(db, "cpu v=7,w=1 1");
  await write(db, "cpu other=1 1");
  assert.deepEqual(await measurementRows(db, "copies"), ["1 7"]);
  await write(db, "cpu w=0 1");
  assert.deepEqual(await measurementRows(db, "copies"), []);
  await db.engine.close();
});

test("values that other series or queries copy to the same point are kept", async () => {
  const db = await copying(
    "SELECT v INTO alarms FROM cpu WHERE v > 100",
    "SELECT v INTO alarms FROM cpu WHERE v < 0",
  );
  await write(db, "cpu,host=a v=200 1", "cpu,host=a v=-1 2", "cpu,host=a v=300 3");
  await write(db, "cpu,host=b v=50 1", "cpu,host=b v=50 2", "cpu,host=b v=400 3");
  await write(db, "cpu,host=b v=50 3");
  assert.deepEqual(await measurementRows(db, "alarms"), ["1 200", "2 -1", "3 300"]);
  await db.engine.close();
});

test("copies and aggregates lose the values of a point that is replaced", async () => {
  const db = await copying(
    "SELECT * INTO whole FROM cpu GROUP BY *",
    "SELECT v INTO part FROM cpu GROUP BY *",
    "SELECT mean(v) INTO means FROM cpu GROUP BY time(1m), *",
  );
  const replace = async (point: string): Promise<string[][]> => {
    const lines = Buffer.from(`${point} ${db.at(1)}`);
    await db.engine.seriesWrites.write({ database: "db", lines, replacesPoints: true });
    for (const ms of [0, 60_000, 1000, 0]) await db.pass(ms);
    return Promise.all(["whole", "part", "means"].map((name) => measurementRows(db, name)));
  };
  assert.deepEqual(await replace("cpu v=7"), [["1 7"], ["1 7"], ["0 7"]]);
  assert.deepEqual(await replace("cpu w=8"), [["1  8"], [], []]);
  assert.deepEqual(await replace("cpu v=9"), [["1 9 "], ["1 9"], ["0 9"]]);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});
