import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { listLabelValues } from "./list-labels.ts";
import { storedNames } from "./name-scheme.ts";

test("PromQL reads many series and long series from several shards", async (t) => {
  const series = await SeriesShards.start(t, { count: 2 });
  const { all, engine } = series;
  const long = Array.from({ length: 3000 }, (_, at) => `m,k=long value=1 ${at}`);
  await series.write(long.join("\n"), "ms");
  await all.until(engine.seriesModels.points.seal());
  const short = Array.from({ length: 300 }, (_, at) => `m,k=${at} value=${at} 1`);
  const special = ["m,k=0 stale=true 2", 'm,k=1 value_nonfinite="+Inf" 2', "m,k=long other=1 2000"];
  await series.write([...short, ...special].join("\n"), "ms");
  const cases = {
    "sum(count_over_time(m[1m]))": 3301,
    "count(m)": 300,
    "max(m)": Infinity,
    'topk(1, m < Inf) and {k="299"}': 299,
  };
  for (const [text, expected] of Object.entries(cases)) {
    const { samples } = await all.until(engine.series("db").promql(text, { time: 5000 }));
    assert.equal(samples[0]?.value, expected, text);
  }
  const listing = { selectors: [[]], range: { from: 2, to: Infinity }, limit: Infinity };
  for (const [name, expected] of Object.entries({
    k: ["0", "1", "long"],
    __name__: ["m", "m_other"],
  })) {
    const lists = engine.queries.promql.run(
      { text: "", database: "db" },
      {
        names: () => storedNames,
        read: async (context) => [await listLabelValues(name, listing, context)],
      },
    );
    assert.deepEqual((await all.until(lists.next())).value, expected);
    await lists.return();
  }
});
