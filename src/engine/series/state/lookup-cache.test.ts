import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { openSeriesFixture } from "../../../../test/support/series-fixture.ts";
import { must } from "../../../base/assert.ts";
import { ShardGroupCache } from "../../../models/series/catalog/shard-groups.ts";
import { LOOKUP_CACHE_BYTES_MAX } from "./lookup-cache.ts";
import { openLocalDataSource } from "./select-snapshot.ts";
import { TagCache } from "./storage-data-source.ts";

test("SeriesLookupCache gives the results of uncached queries after every change", async (t) => {
  const { ask, write, models } = await openQueryFixture("m,h=a v=1 1");
  const run = async (text: string): Promise<void> => assert.doesNotMatch(await ask(text), /error/);
  const queries = ["m WHERE h = 'a'", "m WHERE k = 'a'", "m WHERE time > 100d", "m GROUP BY *"]
    .map((rest) => `SELECT * FROM ${rest}`)
    .join(";");
  const changes = [
    () => write("m,h=a,dc=x v=2 2"),
    () => write("m,h=a w=3 3"),
    () => write("m,h=a v=4 90000000000000000"),
    () => run("DELETE FROM m WHERE time = 3"),
    () => run("DROP SERIES FROM m WHERE dc = 'x'"),
    () => run("ALTER MEASUREMENT m RENAME TAG h TO k"),
    () => run("CREATE RETENTION POLICY p ON db DURATION INF REPLICATION 1 DEFAULT"),
    () => write("m,k=a w=5 5"),
    () => run("DROP MEASUREMENT m"),
    () => write("m,h=a v=6 6"),
  ];
  const uncached = () => ({ index: models.index, groups: new ShardGroupCache() });
  for (const change of changes) {
    const before = await ask(queries);
    await change();
    const after = await ask(queries);
    assert.notEqual(after, before, String(change));
    const { mock } = t.mock.method(models.lookups, "current", uncached);
    assert.equal(after, await ask(queries), String(change));
    mock.restore();
  }
});

test("SeriesLookupCache keeps snapshots from before and after a new series apart", async () => {
  const { shard, models, a } = await openSeriesFixture();
  const { index } = models;
  const open = () => openLocalDataSource({ shard, models, tags: new TagCache(index) });
  const before = open();
  shard.run((tx) => {
    const series = index.lookUp(tx, a.measurementId, [["dc", "x"]]);
    assert.ok(typeof series !== "number");
    index.create(tx, series);
    index.flush(tx);
  });
  const notDurable = open();
  await shard.tipDurable();
  const seen = [before, notDurable, open()].map((data) => {
    const cpu = must(data.measurement(a.policyId, "cpu"));
    const text = `${cpu.tagKeys.join()} ${finishSteps(data.seriesWithTag(cpu, "dc", "x")).length}`;
    data.release();
    return text;
  });
  assert.deepEqual(seen, ["host 0", "host 0", "dc,host 1"]);
});

test("SeriesLookupCache survives new points, but not a rollback or its size limit", async (t) => {
  const { shard, models, a, write } = await openSeriesFixture();
  const { mock } = t.mock.method(models.index, "seriesWithTag");
  const readsOf = (value: string): number => {
    mock.resetCalls();
    const { index } = models.lookups.current();
    finishSteps(index.seriesWithTag(shard.tip, a.measurementId, { key: "host", value }));
    return mock.callCount();
  };
  assert.equal(readsOf("a"), 1);
  await write(a, 1n);
  assert.equal(readsOf("a"), 0);
  models.index.rebuild(shard.tip);
  assert.equal(readsOf("a"), 1);
  for (const letter of "xy") readsOf(letter.repeat(LOOKUP_CACHE_BYTES_MAX / 4));
  assert.equal(readsOf("a"), 1);
});
