/** Tests that retractions propagate through chains of continuous queries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSeriesEngine, measurementRows } from "../../../../test/support/series-engine.ts";

test("a retracted copy is removed from the aggregates and copies derived from it", async () => {
  const db = await openSeriesEngine();
  const selects = {
    high: "v INTO high FROM cpu WHERE v > 5 GROUP BY *",
    sums: "sum(v) INTO sums FROM high GROUP BY time(10s), *",
    totals: "sum(sum) INTO totals FROM sums GROUP BY time(20s)",
    last: "sum INTO last FROM sums GROUP BY *",
  };
  for (const [name, select] of Object.entries(selects)) {
    await db.ask(`CREATE CONTINUOUS QUERY ${name} ON db BEGIN SELECT ${select} END`);
  }
  const results = async (): Promise<string[][]> => {
    for (let passes = 0; passes < 4; passes++) await db.pass(10_000);
    return [await measurementRows(db, "totals"), await measurementRows(db, "last")];
  };
  await db.write("cpu,host=a v=6 1", "cpu,host=a v=7 2", "cpu,host=b v=8 3", "cpu,host=c v=9 4");
  assert.deepEqual(await results(), [["0 30"], ["0 a 13", "0 b 8", "0 c 9"]]);
  // DELETE retracts no results, even when the window is recomputed.
  await db.ask("DELETE FROM high WHERE host = 'c'");
  await db.write("cpu,host=a v=0 1", "cpu,host=b v=0 3");
  assert.deepEqual(await results(), [["0 16"], ["0 a 7", "0 c 9"]]);
  assert.deepEqual(db.warnings, []);
  await db.engine.close();
});

test("a stream sends a window again when one of its points is retracted", async () => {
  const db = await openSeriesEngine();
  await db.ask("CREATE CONTINUOUS QUERY q ON db BEGIN SELECT v INTO high FROM cpu WHERE v > 5 END");
  const text = "SELECT sum(v) FROM high GROUP BY time(10s)";
  const stream = db.engine.seriesWork.streams.open({ database: "db", text });
  const sums: unknown[] = [];
  const ended = (async () => {
    for await (const item of stream) if (item.kind === "rows") sums.push(item.chunk.rows[0]?.[1]);
  })();
  for (const points of [["cpu v=6 1", "cpu v=7 2"], ["cpu v=0 1"]]) {
    await db.write(...points);
    for (let passes = 0; passes < 3; passes++) await db.pass(10_000);
  }
  assert.deepEqual(sums, [13, 7]);
  await db.engine.close();
  await ended;
});
