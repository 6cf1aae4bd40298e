import assert from "node:assert/strict";
import { test } from "node:test";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { StorageDataSource, TagCache } from "../state/storage-data-source.ts";
import { listLabelNames, listLabelValues } from "./list-labels.ts";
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

const listers = [
  ["listLabelValues()", listLabelValues.bind(undefined, "zone"), ["z0", "z1", "z3", "z4"]],
  ["listLabelNames()", listLabelNames, ["__name__", "pod", "rare", "zone"]],
] as const;

for (const [name, lister, expected] of listers) {
  test(`${name} finds what is missing in the tag index`, async (t) => {
    const series = await SeriesShards.start(t, { count: 1 });
    // In the range, z2 has no sample, and z3 has one only in its last series.
    const zones = [2000, 2000, 20, 20, 2000].flatMap((size, zone) => {
      return Array.from({ length: size }, (_, n) => {
        const isOld = zone === 2 || (zone === 3 && n < size - 1);
        const extra = isOld ? ",old=1" : zone === 4 && n === size - 1 ? ",rare=1" : "";
        return `m,zone=z${zone},pod=${n}${extra} value=1 ${isOld ? 1 : 5}`;
      });
    });
    await series.write(zones.join("\n"), "ms");
    const reads = t.mock.method(TagCache.prototype, "tagsOf").mock;
    const listing = { selectors: [[]], range: { from: 2, to: Infinity }, limit: Infinity };
    const lists = series.engine.queries.promql.run(
      { text: "", database: "db" },
      { names: () => storedNames, read: async (context) => [await lister(listing, context)] },
    );
    assert.deepEqual((await series.all.until(lists.next())).value, expected);
    await lists.return();
    assert.ok(reads.callCount() <= 200, `${reads.callCount()} series`);
  });
}

for (const [name, values, searches] of [
  ["pod", 1000, 0],
  ["host", 100, 1],
] as const) {
  test(`listLabelValues() reads the tag index only if series repeat a value: ${name}`, async (t) => {
    const series = await SeriesShards.start(t, { count: 1 });
    const lines = Array.from({ length: 1000 }, (_, n) => `m,host=${n % 100},pod=${n} value=1 5`);
    await series.write(lines.join("\n"), "ms");
    const reads = t.mock.method(StorageDataSource.prototype, "tagValues").mock;
    const listing = { selectors: [[]], range: { from: 2, to: Infinity }, limit: Infinity };
    const lists = series.engine.queries.promql.run(
      { text: "", database: "db" },
      {
        names: () => storedNames,
        read: async (context) => [await listLabelValues(name, listing, context)],
      },
    );
    assert.equal((await series.all.until(lists.next())).value?.length, values);
    await lists.return();
    assert.equal(reads.callCount(), searches);
  });
}
