import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertSameAsSingleShard,
  pointPerHost,
  SeriesShards,
  START_SECONDS,
  sum,
} from "../../../../test/support/sharded-series.ts";
import { until } from "../../../../test/support/until.ts";
import { finishSteps } from "../../../base/steps.ts";
import { prepareDroppedSeries } from "../../../models/series/points/drop-markers.ts";
import { TAGGED_SERIES_MAX } from "./divide-changes.ts";

test("ShardedPointStore passes late points to a continuous query, and retracts its results", async (t) => {
  const results = await assertSameAsSingleShard(t, async (series) => {
    const select = "SELECT sum(v) INTO sums FROM m WHERE v > 0 GROUP BY time(2s), host";
    await series.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
    const seen: string[] = [];
    for (const lines of [
      pointPerHost("v=1", START_SECONDS + 2),
      pointPerHost("v=2", START_SECONDS + 3),
      `${pointPerHost("v=0", START_SECONDS + 2)}\n${pointPerHost("v=0", START_SECONDS + 3)}`,
    ]) {
      await series.write(lines);
      await series.all.time.advance(15_000);
      seen.push(String(await series.ask("SELECT count(sum), sum(sum) FROM sums")));
    }
    return seen;
  });
  assert.deepEqual(results, ["0 12 12", "0 12 36", ""]);
});

test("ShardedPointStore counts the points of all shards for a quota", async (t) => {
  const series = await SeriesShards.start(t);
  const { all, engine } = series;
  await all.until(engine.limits.set({ kind: "databases", name: "db" }, { storageBytes: 9_000 }));
  // No single shard reaches the quota.
  await series.write(pointPerHost(`s="${"x".repeat(1_000)}"`, 10));
  const admit = (): void => engine.limits.admitPoints({}, "db", Buffer.from("m v=1"));
  await all.time.advance(4_000);
  assert.throws(admit, /Limit of database db exceeded/);
  await series.ask("DELETE FROM m");
  await all.time.advance(4_000);
  admit();
});

test("ShardedPointStore ends a query that waits for a shard when it is killed", async (t) => {
  for (const waitsFor of ["its view", "the outbox"]) {
    const series = await SeriesShards.start(t);
    await series.write(pointPerHost("v=1", 10));
    await series.all.settle();
    series.all.processes[1]?.clock.pause();
    if (waitsFor === "the outbox") await series.write(pointPerHost("v=1", 20));
    const query = series.query("SELECT count(v) FROM m");
    assert.ok(await series.all.isPending(query));
    const [id] = (await series.ask("SHOW QUERIES")).filter((row) => row.includes("count(v)"));
    await series.ask(`KILL QUERY ${Number.parseInt(id ?? "")}`);
    assert.deepEqual(await series.all.until(query, 1_000), ["error: query interrupted"], waitsFor);
  }
});

test("ShardedPointStore refuses points while one disk is full, and loses none", async (t) => {
  const series = await SeriesShards.start(t, { count: 3, settings: { diskReserveBytes: 65_536 } });
  const disk = series.all.storages[2]?.disk ?? assert.fail();
  disk.setCapacity(disk.usedBytes + 4_000);
  await series.all.time.advance(3_000);
  // The shard checks its disk after a write, and reports the result with the next write.
  for (const value of [1, 2]) {
    await series.write(pointPerHost(`v=${value}`, 10));
    assert.deepEqual(await series.ask("SELECT count(v), min(v) FROM m"), [`0 12 ${value}`]);
  }
  await assert.rejects(series.write(pointPerHost("v=1", 20)), {
    code: "DISK_FULL",
    message: /^Shard 2/,
  });
  assert.deepEqual(await series.ask("DROP SERIES WHERE host = 'h00'"), []);
  disk.setCapacity(2 ** 30);
  await series.all.time.advance(3_000);
  await series.write(pointPerHost("v=1", 30));
  assert.deepEqual(await series.ask("SELECT count(v) FROM m"), ["0 23"]);
});

test("ShardedPointStore drops a field and changes a tag's value on all shards", async (t) => {
  const results = await assertSameAsSingleShard(t, async (series) => {
    const lines = Array.from({ length: 12 }, (_, i) => {
      return `m,dc=a,k=${i} ${i < 9 ? `u=${2n ** 64n - 1n - BigInt(i)}u,` : ""}w=1`;
    });
    await series.write(lines.join("\n"));
    await series.ask("ALTER MEASUREMENT m RENAME TAG dc VALUE 'a' TO 'b'");
    await series.ask("ALTER MEASUREMENT m DROP FIELD w");
    const totals = await series.ask("SELECT count(*), spread(u), max(u) FROM m WHERE dc = 'b'");
    return [String(totals), String(await series.ask("SHOW SERIES CARDINALITY"))];
  });
  assert.deepEqual(results, [`0 9 8 ${2n ** 64n - 1n}`, "9"]);
});

test("ShardedPointStore deletes by fields and tags from more series than one message has", async (t) => {
  const count = TAGGED_SERIES_MAX + 8;
  const results = await assertSameAsSingleShard(t, async (series) => {
    const lines = Array.from({ length: count }, (_, i) => `m,k=${i},dc=${i % 2} v=${i % 4}`);
    await series.write(lines.join("\n"));
    await series.ask("DELETE FROM m WHERE v > 1 AND dc = '1'");
    return [String(await series.ask("SELECT count(v), max(v) FROM m"))];
  });
  assert.deepEqual(results, [`0 ${(count * 3) / 4} 2`]);
});

test("a continuous query with time_weighted_mean() fills a gap when it has ended", async (t) => {
  const results = await assertSameAsSingleShard(t, async (series) => {
    const select = "SELECT time_weighted_mean(v) AS w INTO means FROM m GROUP BY time(2s), host";
    await series.ask(`CREATE CONTINUOUS QUERY q ON db BEGIN ${select} END`);
    for (const second of [2, 17]) {
      await series.write(pointPerHost("v=5", START_SECONDS + second));
      await series.all.time.advance(15_000);
    }
    // A run over several shards takes many event loop ticks, which the simulated clock does not
    // wait for.
    const hasCaughtUp = async (): Promise<boolean> => {
      await series.all.time.advance(100);
      return / 0s /.test(String(await series.ask("SHOW STANDING QUERIES")));
    };
    await until(hasCaughtUp);
    return String(await series.ask("SELECT count(w), mean(w) FROM means"));
  });
  assert.equal(results, `0 ${8 * 12} 5`);
});

test("ShardedPointStore delivers all parts of a prepared drop", async (t) => {
  const series = await SeriesShards.start(t);
  await series.write(pointPerHost("v=1", 10));
  const { spread, catalog } = series.engine.seriesModels;
  const policyIds = catalog.requireDatabase("db").policies.map(({ id }) => id);
  const parts = [1, 7].flatMap((first) => {
    return finishSteps(prepareDroppedSeries(Uint32Array.from({ length: 6 }, (_, i) => first + i)));
  });
  const dropping = spread.withWindows(0, (tx) => {
    for (const part of parts) spread.drop(tx, { ...part, policyIds });
  });
  await series.all.until(dropping);
  assert.deepEqual(await series.stored(), [0, 0, 0]);
});

for (const isOld of [false, true]) {
  const shards = isOld ? "shards of release 0.2.0" : "current shards";
  test(`ShardedPointStore deletes by fields from many measurements on ${shards}`, async (t) => {
    const series = await SeriesShards.start(t, { count: 2 });
    const { all } = series;
    const names = Array.from({ length: 100 }, (_, n) => `m${n}`);
    await series.write(names.map((name) => pointPerHost("v=1", 10, name)).join("\n"));
    await series.write(names.map((name) => `${name},host=h00 v=2 20`).join("\n"));
    const { links } = all.shards(0);
    if (isOld)
      t.mock.method(links, "shardSupports", (_: number, it: string) => it !== "pointBatches");
    const jobs = t.mock.method(all.engine(1).seriesModels.storage, "deletePoints").mock;
    assert.deepEqual(await series.ask("DELETE WHERE v = 1"), []);
    // Each job waits for its own fsync.
    assert.equal(jobs.callCount(), isOld ? 100 : 1);
    assert.equal(sum(await series.stored()), 100);
    assert.deepEqual(await series.ask("SHOW SERIES CARDINALITY"), ["100"]);
    await series.ask("DROP SHARD 1");
    assert.deepEqual(await series.ask("SHOW SERIES"), []);
  });
}
