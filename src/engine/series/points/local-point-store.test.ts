import assert from "node:assert/strict";
import { test } from "node:test";
import {
  assertSameAsSingleShard,
  hosts,
  pointPerHost,
  START_SECONDS,
  sum,
} from "../../../../test/support/sharded-series.ts";
import { RETENTION_FIRST_CHECK_DELAY_MS } from "../statements/retention-enforcer.ts";

const WEEK = 7 * 86_400;

/**
 * Each of 12 hosts has points of m in two windows, and of n in the first window. Each case lists
 * the points and series that remain.
 */
const removals = [
  ["DELETE FROM m WHERE time < 1d", 24, 24],
  ["DELETE WHERE time < 1d", 12, 12],
  ["DELETE FROM m WHERE v = 2 AND host =~ /h0/", 26, 24],
  ["DELETE FROM n WHERE v = 3", 24, 12],
  ["DROP SERIES WHERE host =~ /h1/", 30, 20],
  ["DROP MEASUREMENT m", 12, 12],
  ["DROP SHARD 1", 12, 12],
  ["DROP RETENTION POLICY autogen ON db", 0, undefined],
  ["DROP DATABASE db", 0, undefined],
] as const;

for (const [statement, points, seriesLeft] of removals) {
  test(`each shard removes its own points for ${statement}`, async (t) => {
    const left = await assertSameAsSingleShard(t, async (series) => {
      await series.write([pointPerHost("v=1", 10), pointPerHost("v=3", 10, "n")].join("\n"));
      await series.all.until(series.engine.seriesModels.points.seal());
      await series.write(pointPerHost("v=2", 2 * WEEK));
      const [shard = ""] = await series.ask("SHOW SHARDS");
      assert.deepEqual(
        await series.ask(statement.replace("SHARD 1", `SHARD ${Number.parseInt(shard)}`)),
        [],
      );
      const rows = await series.ask("SELECT * FROM m, n; SHOW MEASUREMENTS; SHOW SHARDS");
      return { rows, series: await series.ask("SHOW SERIES"), points: sum(await series.stored()) };
    });
    assert.equal(left.points, points);
    if (seriesLeft !== undefined) assert.equal(left.series.length, seriesLeft);
  });
}

test("each shard removes its own points when they expire", async (t) => {
  const left = await assertSameAsSingleShard(t, async (series) => {
    await series.ask("CREATE RETENTION POLICY short ON db DURATION 3602s REPLICATION 1 DEFAULT");
    // The one-hour window of these points expires in two seconds.
    await series.write(
      `${pointPerHost("v=1", START_SECONDS - 3_601)}\nm,host=h00 v=2 ${START_SECONDS}`,
    );
    assert.equal(sum(await series.stored()), hosts.length + 1);
    await series.all.time.advance(2_000);
    await series.ask("ALTER RETENTION POLICY short ON db DEFAULT");
    await series.all.time.advance(RETENTION_FIRST_CHECK_DELAY_MS);
    for (let steps = 0; steps < 10; steps++) await series.all.settle();
    return [...(await series.ask("SELECT v FROM m; SHOW SERIES")), sum(await series.stored())];
  });
  assert.deepEqual(left, [`${START_SECONDS} 2`, "m,host=h00", 1]);
});
