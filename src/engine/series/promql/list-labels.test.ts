import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { listLabelValues } from "./list-labels.ts";
import { storedNames } from "./name-scheme.ts";
import { SampleBuffer } from "./sample-buffer.ts";

for (const count of [1, 2]) {
  test(`listLabelValues() reads one sample for each value, with ${count} shards`, async (t) => {
    const series = await SeriesShards.start(t, { count });
    const { all, engine } = series;
    // Of the 20 series of a host, only the last 15 have a sample in the range.
    const lines = Array.from({ length: 1000 }, (_, n) => {
      return `m,host=${Math.floor(n / 20)},pod=${n} value=1 ${n % 20 < 5 ? 1 : 5}`;
    });
    await series.write(lines.join("\n"), "ms");
    const reads = t.mock.method(SampleBuffer.prototype, "append").mock;
    const listing = { selectors: [[]], range: { from: 2, to: Infinity }, limit: Infinity };
    const lists = engine.queries.promql.run(
      { text: "", database: "db" },
      {
        names: () => storedNames,
        read: async (context) => [await listLabelValues("host", listing, context)],
      },
    );
    const hosts = Array.from({ length: 50 }, (_, n) => String(n)).toSorted();
    assert.deepEqual((await all.until(lists.next())).value, hosts);
    await lists.return();
    assert.equal(reads.callCount(), 50);
  });
}
