/** Tests results that depend on other windows, with sparse series. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";
import type { SeriesEngine } from "../../../../test/support/series-engine.ts";

const hourMs = 3_600_000;

async function define(select: string, rest: string): Promise<SeriesEngine> {
  const db = await openSeriesEngine();
  const query = `SELECT ${select} AS x INTO found FROM cpu GROUP BY ${rest}`;
  assert.equal(await db.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${query} END`), "");
  return db;
}

async function passWindows(db: SeriesEngine, count: number): Promise<void> {
  for (let passed = 0; passed < count; passed++) await db.pass(10_000);
}

test("difference() compares with the last window that has points, late ones too", async () => {
  const db = await define("difference(sum(v))", "time(10s)");
  await db.write("cpu v=1 1", "cpu v=5 31", "cpu v=20 3001");
  await passWindows(db, 5);
  await db.pass(hourMs);
  assert.deepEqual(await measurementRows(db, "found"), ["30 4", "3000 15"]);
  await db.write("cpu v=7 601");
  await passWindows(db, 1);
  assert.deepEqual(await measurementRows(db, "found"), ["30 4", "600 2", "3000 13"]);
  await db.engine.close();
});

test("FILL(linear) fills a gap when it ends, and computes only that host again", async (t) => {
  const db = await define("mean(v)", "time(10s), host FILL(linear)");
  const steady = Array.from({ length: 5 }, (_, at) => `cpu,host=b v=1 ${at * 10}`);
  await db.write("cpu,host=a v=0 1", "cpu,host=a v=8 41", ...steady);
  await passWindows(db, 4);
  const writes = t.mock.method(db.engine.seriesWrites, "write");
  await passWindows(db, 1);
  const lines = writes.mock.calls.flatMap(({ arguments: [request] }) => {
    return request instanceof Promise ? [] : Buffer.from(request.lines).toString().split("\n");
  });
  const written = ["a x=8", "b x=1", "a x=6", "a x=2", "a x=4"];
  assert.deepEqual(
    lines.map((line) => /host=(. x=\d)/.exec(line)?.[1]),
    written,
  );
  await db.engine.close();
});

test("a series without points for 1,000 windows ends, and later starts afresh", async () => {
  const db = await openSeriesEngine();
  await db.write(...[-2003, -1003, -2].map((hour, at) => `cpu v=${at} ${hour * 3600}`));
  const backfill = (name: string, select: string, fill: string): Promise<string> => {
    const query = `SELECT ${select} INTO ${name} FROM cpu GROUP BY time(1h) FILL(${fill})`;
    return db.ask(`CREATE CONTINUOUS QUERY ${name} ON db BACKFILL BEGIN ${query} END`);
  };
  await backfill("steps", "difference(max(v))", "none");
  await db.pass(0);
  assert.deepEqual(await measurementRows(db, "steps"), [`${-1003 * 3600} 1`]);
  await db.ask("DELETE FROM cpu WHERE v != 1");
  await backfill("held", "max(v)", "previous");
  await db.pass(0);
  const last = `${-3 * 3600} 1`;
  assert.deepEqual(await measurementRows(db, `held WHERE time >= ${db.at(-3 * 3600)}`), [last]);
  await db.engine.close();
});

test("cumulative_sum() over short windows starts again each hour", async () => {
  const db = await define("cumulative_sum(sum(v))", "time(10s)");
  await db.write("cpu v=1 1", "cpu v=2 21", "cpu v=4 3599", "cpu v=8 3600", "cpu v=16 3611");
  await passWindows(db, 3);
  await db.pass(hourMs);
  await db.write("cpu v=100 11");
  await passWindows(db, 1);
  const sums = ["0 1", "10 101", "20 103", "3590 107", "3600 8", "3610 24"];
  assert.deepEqual(await measurementRows(db, "found"), sums);
  await db.engine.close();
});

test("calendar months in a time zone are compared across empty months", async () => {
  const db = await openSeriesEngine();
  const day = 86_400;
  await db.write(`cpu v=1 ${-300 * day}`, `cpu v=4 ${-100 * day}`);
  const select = "SELECT difference(sum(v)) INTO found FROM cpu GROUP BY time(1M) tz('Asia/Tokyo')";
  await db.ask(`CREATE CONTINUOUS QUERY q ON db BACKFILL BEGIN ${select} END`);
  const values = async (): Promise<unknown[]> => {
    await db.pass(2000);
    return (await measurementRows(db, "found")).map((row) => row.split(" ")[1]);
  };
  assert.deepEqual(await values(), ["3"]);
  await db.write(`cpu v=3 ${-200 * day}`);
  assert.deepEqual(await values(), ["2", "1"]);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});
