import assert from "node:assert/strict";
import { test } from "node:test";
import { pointPerHost, SeriesShards } from "../../../../test/support/sharded-series.ts";

const count = "SELECT count(v) FROM m";

test("PointOutbox has the points of a transaction only if it commits", async (t) => {
  const series = await SeriesShards.start(t);
  const write = (second: number, end: () => void): Promise<void> => {
    const done = series.engine.transact((tx) => {
      tx.series("db").write(pointPerHost("v=1", second), { precision: "s" });
      end();
    });
    return series.all.until(done);
  };
  await assert.rejects(
    write(10, () => assert.fail("no")),
    /no/,
  );
  await write(20, () => {});
  assert.deepEqual(await series.ask(count), ["0 12"]);
  assert.ok(series.engine.seriesModels.spread.outbox.isEmpty);
});

test("PointOutbox keeps points for a shard that is down, through a power loss", async (t) => {
  const series = await SeriesShards.start(t);
  const { all } = series;
  all.kill(1);
  await series.write(pointPerHost("v=1", 10));
  await series.write(pointPerHost("v=2", 10));
  assert.match(String(await all.until(series.query(count), 1_000)), /Shard 1 is not running/);
  all.kill(0, "power loss");
  await all.until(Promise.all([all.open(0), all.open(1)]));
  assert.deepEqual(await series.ask("SELECT count(v), min(v) FROM m"), ["0 12 2"]);
});
