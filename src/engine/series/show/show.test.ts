import assert from "node:assert/strict";
import { test } from "node:test";
import { assertSameAsSingleShard, pointPerHost } from "../../../../test/support/sharded-series.ts";

test("executeShow() and EXPLAIN ask all shards about points", async (t) => {
  const week = 7 * 86_400;
  const statements = [
    "SHOW FIELD KEYS FROM n",
    "SHOW SERIES WHERE time > 10d",
    "SHOW TAG KEYS WHERE time < 10d",
    "SHOW TAG VALUES WITH KEY = host WHERE time > 10d",
    "SHOW SERIES EXACT CARDINALITY",
    "SHOW SHARDS",
    "SHOW SHARD GROUPS",
    "EXPLAIN SELECT mean(v) FROM m",
    "EXPLAIN ANALYZE SELECT mean(v) FROM m",
    "EXPLAIN ANALYZE SELECT v FROM m",
  ];
  const answers = await assertSameAsSingleShard(t, async (series) => {
    await series.write(`${pointPerHost("v=1", 10)}\nn,place=x w=1 10`);
    await series.all.until(series.engine.seriesModels.points.seal());
    await series.write(`m,host=h01 v=2 ${2 * week}\nm,host=h02 v=2 ${3 * week}`);
    const all: string[][] = [];
    for (const text of statements) all.push(await series.ask(text));
    return all.map((rows) => rows.filter((row) => !row.includes("_time: ")));
  });
  assert.deepEqual(answers.slice(0, 2), [["w float"], ["m,host=h01", "m,host=h02"]]);
  for (const rows of answers) assert.match(rows[0] ?? "error", /^(?!error)/);
});
