import assert from "node:assert/strict";
import { test } from "node:test";
import { pointPerHost, SeriesShards } from "../../../../test/support/sharded-series.ts";
import { limitOperations } from "../../../../test/support/test-shard.ts";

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

test("a drop on several shards may name more series than an operation can write", async (t) => {
  limitOperations(t, 8192);
  const series = await SeriesShards.start(t);
  await series.write(pointPerHost("v=1", 10));
  const { shard, models } = series.engine.shardParts.series;
  const policyIds = models.catalog.databases.flatMap(({ policies }) =>
    policies.map(({ id }) => id),
  );
  const seriesIds = Uint32Array.from({ length: 50_000 }, (_, n) => n + 1);
  await series.all.until(shard.execute((tx) => models.points.drop(tx, { policyIds, seriesIds })));
  assert.deepEqual(await series.ask(count), []);
});
