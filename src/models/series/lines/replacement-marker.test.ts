import assert from "node:assert/strict";
import { test } from "node:test";
import {
  hosts,
  pointPerHost,
  repeatToDirectWriteSize,
  SeriesShards,
  START_SECONDS,
} from "../../../../test/support/sharded-series.ts";
import { MEASUREMENT_FIELDS_MAX } from "../catalog/catalog.ts";
import { REPLACEMENT_MARKER_ID } from "./replacement-marker.ts";

/** Writes lines with the options of remote write, through the last shard's process. */
async function replace({ all }: SeriesShards, text: string): Promise<void> {
  const shard = all.engine(0).seriesModels.spread.map.shards.length - 1;
  const { users, seriesAccess, seriesWrites } = all.engine(shard);
  const caller = seriesAccess.principalOf(users.find("default") ?? assert.fail()) ?? "nobody";
  const options = { database: "db", precision: "s", isUnordered: true, replacesPoints: true };
  const request = { ...options, lines: Buffer.from(text) };
  const written =
    shard === 0
      ? seriesWrites.write(request)
      : all.shards(shard).writes.write(request, { caller, client: "127.0.0.1:1" });
  assert.equal((await all.until(written)).message, undefined);
}

test("no field can have the id of the marker", () => {
  assert.ok(MEASUREMENT_FIELDS_MAX <= REPLACEMENT_MARKER_ID);
});

for (const count of [1, 3]) {
  test(`a replaced point stays hidden after seals, merges and restarts on ${count} shards`, async (t) => {
    const series = await SeriesShards.start(t, { count });
    const { all } = series;
    const shards = Array.from({ length: count }, (_, shard) => shard);
    const time = START_SECONDS + 3;
    const expect = async (fields: string): Promise<void> => {
      const rows = hosts.map((host) => `${host} ${time} ${fields}`);
      const select = "SELECT a, b, c FROM m";
      assert.deepEqual(await series.ask(`${select} WHERE time = ${time}s GROUP BY *`), rows);
      assert.deepEqual(
        await series.ask(`${select} GROUP BY * ORDER BY time DESC LIMIT 1`),
        rows.toReversed(),
      );
    };
    const seal = () => all.until(series.engine.seriesModels.points.seal());
    const restart = async (): Promise<void> => {
      for (const shard of shards) await all.restart(shard);
    };
    // Four points give each series a newest-point row.
    for (let second = START_SECONDS; second <= time; second++) {
      await series.write(pointPerHost("a=1,b=1", second));
    }
    await seal();
    await replace(series, pointPerHost("b=2", time));
    await expect("- 2 -");
    await restart();
    await expect("- 2 -");
    await series.write(pointPerHost("c=3", time));
    await expect("- 2 3");
    await seal();
    await expect("- 2 3");
    assert.deepEqual(await series.ask("SELECT count(a) FROM m"), [`0 ${3 * hosts.length}`]);

    assert.ok(
      count === 1 || (await series.warmUp(repeatToDirectWriteSize(pointPerHost("a=4", time)))),
    );
    await replace(series, repeatToDirectWriteSize(pointPerHost("a=5", time)));
    await expect("5 - -");
    await seal();
    for (const shard of shards) {
      await all.until(all.engine(shard).seriesModels.storage.merge());
    }
    await restart();
    await expect("5 - -");
  });
}

test("a point that has only the marker left is deleted with its last field", async (t) => {
  const series = await SeriesShards.start(t, { count: 1 });
  await replace(series, `m,host=a a=1 ${START_SECONDS}\nm,host=b b=1 ${START_SECONDS}`);
  assert.deepEqual(await series.ask("ALTER MEASUREMENT m DROP FIELD a"), []);
  assert.deepEqual(await series.ask("SHOW SERIES"), ["m,host=b"]);
});
