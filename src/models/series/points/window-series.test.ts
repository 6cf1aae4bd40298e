import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pointsOf, seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { countSnapshotReads } from "../../../../test/support/snapshot-reads.ts";
import { SeriesModel } from "../../../../test/support/series-model.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { must } from "../../../base/assert.ts";
import { finishSteps } from "../../../base/steps.ts";
import { OperationTransaction } from "../../../shard/operation.ts";
import { SeriesStorage } from "./storage.ts";
import { IDS_PER_SEEK, scanWindowSeries } from "./window-series.ts";

const all = { from: -(2n ** 62n), to: 2n ** 62n };
const idsOf = (count: number, gap = 1) =>
  Uint32Array.from({ length: count }, (_, n) => 1 + n * gap);
const pointsAt = (ids: Iterable<number>, time: number): TestPoint[] =>
  Array.from(ids, (seriesId) => ({ seriesId, time: BigInt(time), fields: { 1: BigInt(time) } }));

/** Each list of points gets its own blocks. */
async function start(t: TestContext, ...heads: TestPoint[][]) {
  const { shard, clock } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
  t.after(() => storage.close().then(() => shard.close()));
  const model = new SeriesModel();
  for (const points of heads) {
    await shard.execute((tx) => storage.write(tx, seriesBatch(points)));
    model.write(points);
    await storage.seal();
  }
  const findEmpty = (seriesIds: Uint32Array) => {
    const view = storage.view();
    const empty = finishSteps(view.seriesWithoutPoints(seriesIds, [{ policyId: 1, ...all }]));
    view.release();
    return empty;
  };
  return { shard, storage, model, findEmpty };
}

test("deleting many small series, and finding them empty, needs no seek for each", async (t) => {
  const seriesIds = idsOf(1024);
  const { shard, storage, findEmpty } = await start(t, pointsAt(seriesIds, 5));
  const inOperations = t.mock.method(OperationTransaction.prototype, "range").mock;
  assert.equal(await storage.deletePoints({ policyId: 1, seriesIds, from: 1n, to: 9n }), 1024);
  assert.ok(inOperations.callCount() <= 8, `${inOperations.callCount()} scans`);
  await shard.execute((tx) => storage.write(tx, seriesBatch(pointsAt([7, 1024], 1))));
  await storage.seal();
  const reads = countSnapshotReads(t, shard);
  assert.equal(findEmpty(seriesIds).length, 1022);
  assert.ok(reads.seeks <= 2, `${reads.seeks} scans`);
});

test("a scan ends at a large series, and before a distant one", async (t) => {
  const large = Array.from({ length: 20_000 }, (_, time) => pointsAt([30], time)).flat();
  const { shard, storage, findEmpty } = await start(t, pointsAt(idsOf(20, 2), 0), large);
  const scan = (...ids: number[]) => {
    const request = { seriesIds: Uint32Array.from(ids), budget: { lookups: 64 } };
    const { covered, found } = scanWindowSeries(shard.tip, must(storage.windows(1)[0]), request);
    return [
      covered,
      ...found.map(({ seriesId, rows }) => `${seriesId}: ${rows?.length ?? "many"}`),
    ];
  };
  assert.deepEqual(scan(1, 2, 5, 6), [4, "1: 1", "5: 1"]);
  assert.deepEqual(scan(27, 28, 30, 31), [3, "27: 1", "30: many"]);
  assert.deepEqual(scan(29, 31), [1, "29: 1"]);
  assert.deepEqual(scan(1, 39), [1, "1: 1"]);
  assert.deepEqual([...findEmpty(Uint32Array.of(27, 28, 30, 31, 32))], [28, 32]);
});

test("a delete in scanned series keeps other times, and the series between them", async (t) => {
  const heads = [[1, 4], [3, 8], [9]].map((times, n) =>
    times.flatMap((time) => pointsAt(idsOf(600 / (n + 1), n + 1), time)),
  );
  const { storage, model } = await start(t, ...heads);
  const range = { from: 2n, to: 4n };
  await storage.deletePoints({ policyId: 1, seriesIds: idsOf(200, 3), ...range });
  const view = storage.view();
  for (const seriesId of idsOf(600)) {
    const stored = pointsOf(view.scan({ policyId: 1, measurementId: 1, seriesId }, [1], all), [1]);
    const spans =
      seriesId % 3 === 1
        ? [
            { ...all, to: 1n },
            { ...all, from: 5n },
          ]
        : [all];
    assert.deepEqual(
      stored,
      spans.flatMap((span) => model.scan(seriesId, span, [1])),
    );
  }
  view.release();
});

test("reads, deletes and drops find series that are more than one seek apart", async (t) => {
  const stored = [IDS_PER_SEEK - 1, IDS_PER_SEEK, 3 * IDS_PER_SEEK + 4, 100 * IDS_PER_SEEK];
  const absent = Array.from({ length: 200 }, (_, n) => 5 + (n * IDS_PER_SEEK) / 2);
  const seriesIds = Uint32Array.from([...stored, ...absent]).sort();
  const { shard, storage, findEmpty } = await start(t, pointsAt(stored, 1), pointsAt(stored, 5));
  assert.deepEqual([...findEmpty(seriesIds)], absent);
  assert.equal(await storage.deletePoints({ policyId: 1, seriesIds, from: 0n, to: 2n }), 4);
  const view = storage.view();
  // The first rounds teach the view which ids the window has.
  for (let round = 0; round < 5; round++) {
    const found = seriesIds.filter((seriesId) => {
      return [...view.scan({ policyId: 1, measurementId: 1, seriesId }, [1], all)].length > 0;
    });
    assert.deepEqual([...found], stored);
  }
  view.release();
  await shard.execute((tx) => storage.drop(tx, { policyIds: [1], seriesIds }));
  await storage.seal();
  assert.deepEqual(storage.windows(1), []);
});
