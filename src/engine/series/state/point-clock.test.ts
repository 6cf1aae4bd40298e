import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { wallTimeMs } from "../../../base/ids.ts";
import { parsePrecisionName } from "../../../models/series/catalog/precision.ts";
import { open } from "../../open/open.ts";
import { PointClock } from "./point-clock.ts";

async function openSeries(t: TestContext) {
  const db = await open(":memory:");
  t.after(() => db.close());
  const series = db.series("db");
  await series.createDatabase();
  const start = BigInt(db.clock.now()) * 1_000_000n;
  /** Returns the times of the selected rows, in ns since the start. */
  const offsets = async (query: string): Promise<number[]> => {
    const [result] = await series.query<{ time: bigint }>(query, { times: "ns" });
    return result?.rows.map(({ time }) => Number(time - start)) ?? [];
  };
  return { db, series, offsets };
}

test("concurrent writes without timestamps are all kept, and visible at once", async (t) => {
  const { db, series } = await openSeries(t);
  const writes = Array.from({ length: 10 }, () => [
    series.write("m v=1"),
    db.transact((tx) => tx.series("db").write("m v=1")),
    db.transactAsync(async (tx) => tx.series("db").write([{ measurement: "m", fields: { v: 1 } }])),
  ]);
  await Promise.all(writes.flat());
  for (const rest of ["", "WHERE time <= now()", "WHERE time > now() - 1m GROUP BY time(1h)"]) {
    const [result] = await series.query(`SELECT sum(v) FROM m ${rest}`);
    assert.equal(result?.rows.at(-1)?.["sum"], 30, rest);
  }
  await series.query("DELETE FROM m WHERE time > now()");
  assert.equal((await series.query("SELECT v FROM m"))[0]?.rows.length, 30);
});

test("only a request with a line that has no timestamp takes a time, for all its lines", async (t) => {
  const { db, series, offsets } = await openSeries(t);
  await series.write("other v=1 1");
  await series.write("m,t=a v=1\nm,t=b v=1");
  await series.write("m,t=a v=1\nm,t=b v=1");
  await series.write("m,t=a v=1", { precision: "u" });
  await series.write("m,t=c v=1", { precision: "ms" });
  await db.clock.advance(1);
  await series.write("m,t=a v=1");
  assert.deepEqual(await offsets("SELECT v FROM m"), [0, 0, 0, 1, 1, 1000, 1_000_000]);
});

for (const [kind, text] of [
  ["joined", ""],
  ["drafted", "x".repeat(8000)],
] as const) {
  test(`each of a transaction's ${kind} writes has its own default time`, async (t) => {
    const { db, offsets } = await openSeries(t);
    await db.transactAsync(async (tx) => {
      for (let n = 0; n < 20; n++) await tx.series("db").write(`m s="${text}"\nm v=1`);
    });
    const each = Array.from({ length: 20 }, (_, n) => n);
    assert.deepEqual(await offsets("SELECT s, v FROM m"), each);
  });
}

test("PointClock stays within the millisecond, and follows a clock that is set back", () => {
  let ms = 5000;
  const clock = new PointClock({ now: () => wallTimeMs(ms) });
  const take = (unit: string) => clock.defaultTimes(parsePrecisionName(unit))(0);
  for (let n = 0; n < 1000; n++) assert.equal(take("u").nanos, n * 1000);
  const late = ["u", "n", "u", "n"].map((unit) => take(unit).nanos);
  assert.deepEqual(late, [999_000, 999_001, 999_000, 999_002]);
  assert.equal(clock.now(), 5_000_999_002n);
  ms = 4000;
  assert.deepEqual([clock.now(), take("n")], [4_000_000_000n, { seconds: 4, nanos: 0 }]);
});
