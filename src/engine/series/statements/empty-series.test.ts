import assert from "node:assert/strict";
import { test } from "node:test";
import { openQueryFixture } from "../../../../test/support/query-fixture.ts";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { countSnapshotReads } from "../../../../test/support/snapshot-reads.ts";

const WEEK_NS = 7 * 86_400 * 1e9;

for (const statement of ["DROP SHARD 1", "DELETE FROM m WHERE time < 1"]) {
  test(`${statement} pauses while it checks series that have later points`, async (t) => {
    const lines = [0, WEEK_NS].flatMap((time) => {
      return Array.from({ length: 10_000 }, (_, n) => `m,h=${n} v=1 ${time}`);
    });
    const { ask, shard, clock } = await openQueryFixture([...lines, "m,h=old v=1 0"].join("\n"));
    let inThisTurn = 0;
    let most = 0;
    let now = clock.monotonic();
    t.mock.method(clock, "monotonic", () => now);
    countSnapshotReads(t, shard, () => {
      if (inThisTurn === 0) clock.soon(() => (inThisTurn = 0));
      most = Math.max(most, ++inThisTurn);
      // At this speed, one scan uses up a slice.
      now += 0.05;
    });
    assert.equal(await ask(statement), "");
    // A slice does not time its first step, so it has two scans of 256 series.
    assert.ok(most >= 256 && most < 3 * 256, `${most} rows in one turn`);
    assert.match(await ask("SHOW SERIES EXACT CARDINALITY"), /\[\[10000\]\]/);
  });
}

const meanwhile = {
  "stays in the head": async () => {},
  "is sealed and merged": async ({ all }: SeriesShards) => {
    for (const shard of all.storages.keys()) {
      const { storage } = all.engine(shard).seriesModels;
      await storage.seal();
      await storage.merge();
    }
  },
  "is not tracked": async ({ engine }: SeriesShards) => {
    engine.seriesModels.storage.written.invalidate();
  },
};

for (const count of [1, 2]) {
  for (const [what, afterWrite] of Object.entries(meanwhile)) {
    test(`a point that follows the search for empty series and ${what} survives, with ${count} shards`, async (t) => {
      const series = await SeriesShards.start(t, { count });
      await series.write("m,h=a v=1 1\nm,h=b v=1 1\nn v=1 1");
      const { points } = series.engine.seriesModels;
      const search = points.withEmptySeries.bind(points);
      const { mock } = t.mock.method(points, "withEmptySeries");
      mock.mockImplementationOnce((request, work) => {
        return search(request, async (empty) => {
          assert.equal(empty.ids.length, 3);
          await series.post("m,h=a v=2 1");
          await series.query("SELECT * FROM m");
          await afterWrite(series);
          return work(empty);
        });
      });
      assert.deepEqual(await series.ask("DELETE WHERE time < 5s"), []);
      assert.deepEqual(await series.ask("SHOW SERIES"), ["m,h=a"]);
      assert.deepEqual(await series.ask("SELECT * FROM m"), ["1 a 2"]);
    });
  }
}

test("findEmptySeries() counts a point that is not durable yet", async () => {
  const { models, shard, ask, write } = await openQueryFixture("m v=1 1");
  const policyIds = models.catalog.requireDatabase("db").policies.map(({ id }) => id);
  await models.own.delete({
    policyId: policyIds[0] ?? 0,
    seriesIds: Uint32Array.of(1),
    from: 0n,
    to: 9n,
  });
  const request = { seriesIds: Uint32Array.of(1), policyIds, ignored: [] };
  assert.deepEqual([...(await models.own.findEmptySeries(request))], [1]);
  const writing = write("m v=2 2");
  assert.notEqual(shard.pending, undefined);
  assert.deepEqual([...(await models.own.findEmptySeries(request))], []);
  await writing;
  assert.match(await ask("SELECT v FROM m"), /\[2,2\]/);
});
