import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesShards, START_SECONDS } from "../../../../test/support/sharded-series.ts";
import { ShardedGroupReader } from "./sharded-group-reader.ts";
import type { SeriesScanPage } from "../../shard-point-reader.ts";

const LENGTH = 300_000;

function charactersOf(pages: readonly SeriesScanPage[]): number {
  const columns = pages.flatMap(({ sent }) => sent).flatMap((points) => points.columns);
  const values = columns.flatMap((column): unknown[] => [...(column?.values ?? [])]);
  return values.join("").length;
}

test("scanSeries() limits the strings of a reply, and the query still gets all points", async (t) => {
  const series = await SeriesShards.start(t, { count: 2 });
  // One series exceeds a reply by itself, and the others do together.
  const hosts = Array.from({ length: 60 }, (_, n) => Math.max(0, n - 19));
  for (const [n, host] of hosts.entries())
    await series.write(`m,h=${host} v=${n},s="${"x".repeat(LENGTH)}" ${START_SECONDS + n}`);
  const sizes: number[] = [];
  const of = ShardedGroupReader.of.bind(ShardedGroupReader);
  t.mock.method(ShardedGroupReader, "of", (...[groups, settings]: Parameters<typeof of>) => {
    const scan: typeof settings.shards.scan = async (shard, request) => {
      const pages = await settings.shards.scan(shard, request);
      sizes.push(charactersOf(pages));
      return pages;
    };
    return of(groups, { ...settings, shards: { ...settings.shards, scan } });
  });
  const all = [...hosts.keys()];
  for (const order of ["ASC", "DESC"]) {
    const rows = await series.ask(`SELECT v, s FROM m ORDER BY time ${order}`);
    const values = rows.map((row) => Number(/(\d+)\D+$/.exec(row.slice(0, 100))?.[1]));
    assert.deepEqual(values, order === "ASC" ? all : all.toReversed());
  }
  assert.ok(sizes.length > 0 && Math.max(...sizes) < 4_600_000, `Replies have ${sizes.join()}`);
});
