/** Checks reads and deletes of long strings in blocks that overlap, against a model. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pointsOf, seriesBatch } from "../../../../test/support/series-batch.ts";
import type { TestPoint } from "../../../../test/support/series-batch.ts";
import { countSnapshotReads } from "../../../../test/support/snapshot-reads.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import { SeriesByteWriter } from "../columns/series-bytes.ts";
import type { PointBatch } from "../columns/series-scan.ts";
import { BLOCK_BYTES_MAX } from "./block-rows.ts";
import { SeriesStorage } from "./storage.ts";

const all = { from: 0n, to: 2n ** 48n };
const series = { policyId: 1, measurementId: 1, seriesId: 1 };

/** Field 1 is a number, and field 2 a long string that contains it. */
function pointAt(time: number, value: number, hasText = true): TestPoint {
  const text = hasText ? { 2: `${time} ${value}`.padEnd(16_000, "x") } : {};
  return { seriesId: 1, time: BigInt(time), fields: { 1: value, ...text } };
}

async function start(t: TestContext) {
  const { shard, clock } = await openTestShard({ memtableBytesMax: 2 ** 28 });
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
  t.after(() => storage.close().then(() => shard.close()));
  const model = new Map<bigint, TestPoint["fields"]>();
  const write = async (points: readonly TestPoint[]): Promise<void> => {
    for (let at = 0; at < points.length; at += 200)
      await shard.execute((tx) => storage.write(tx, seriesBatch(points.slice(at, at + 200))));
    for (const { time, fields } of points) model.set(time, { ...model.get(time), ...fields });
  };
  const assertStored = ({ from, to } = all, descending = false): void => {
    const view = storage.view();
    const batches = [...view.scan(series, [1, 2], { from, to, descending })];
    if (descending) batches.reverse();
    const stored = pointsOf(batches, [1, 2]).map(({ time, fields }) => [time, fields]);
    view.release();
    const expected = [...model].filter(([time]) => time >= from && time <= to);
    assert.deepEqual(
      stored,
      expected.sort(([a], [b]) => Number(a - b)),
    );
  };
  return { shard, storage, model, write, assertStored };
}

test("a late block over more than an operation's size is read and deleted in parts", async (t) => {
  const { storage, model, write, assertStored } = await start(t);
  await write(Array.from({ length: 2200 }, (_, time) => pointAt(time, 1)));
  await storage.seal();
  await write([pointAt(0, 2, false), pointAt(2199, 2, false)]);
  const view = storage.view();
  const counts = Array.from(view.scan(series, [2], all), ({ count }) => count);
  view.release();
  assert.ok(Math.max(...counts) <= 200, `batches of ${counts}`);
  assert.equal(await storage.deletePoints({ policyId: 1, seriesIds: [1], from: 5n, to: 5n }), 1);
  model.delete(5n);
  assertStored();
});

test("the blocks of a large series are read a few megabytes at a time", async (t) => {
  const { shard, storage, model, write, assertStored } = await start(t);
  // The later points are further apart, so their blocks are in another class of duration.
  await write(Array.from({ length: 1500 }, (_, n) => pointAt(n < 900 ? n * 1e9 : n * 1e10, n % 2)));
  await storage.seal();
  await write([pointAt(450e9, 0, false), pointAt(1200e10 + 1, 1)]);
  let rows = 0;
  countSnapshotReads(t, shard, () => rows++);
  const view = storage.view();
  view.scan(series, [2], all).next();
  view.release();
  assert.ok(rows <= 20, `${rows} of ${storage.windows(1)[0]?.stats.blocks} blocks`);
  assertStored();
  const matches = (batch: PointBatch) => Uint8Array.from(batch.column(0)?.values as Float64Array);
  const where = { fieldIds: [1], matches };
  for (const [time, fields] of model) if (fields[1] === 1) model.delete(time);
  assert.equal(await storage.deletePoints({ policyId: 1, seriesIds: [1], ...all, where }), 751);
  assertStored();
  const late = {
    fieldIds: [1],
    matches: (batch: PointBatch) => {
      return Uint8Array.from(batch.offsets(), (offset) => Number(offset >= 1400e10));
    },
  };
  assert.equal(
    await storage.deletePoints({ policyId: 1, seriesIds: [1], ...all, where: late }),
    50,
  );
});

test("sealing encodes no more long strings than a block holds, and repeated ones once", async (t) => {
  const { storage, write } = await start(t);
  await write(Array.from({ length: 400 }, (_, time) => pointAt(time, 1)));
  const copies = t.mock.method(SeriesByteWriter.prototype, "raw").mock;
  await storage.seal();
  assert.ok(copies.calls.every(({ arguments: [bytes] }) => bytes.length <= BLOCK_BYTES_MAX));
  const blocks = () => storage.windows(1)[0]?.stats.blocks ?? 0;
  const before = blocks();
  await write(Array.from({ length: 400 }, (_, n) => ({ ...pointAt(0, 1), time: BigInt(400 + n) })));
  await storage.seal();
  assert.equal(blocks(), before + 1);
});

for (const seed of seeds(1, 20)) {
  test(`parts of overlapping blocks agree with a model, seed ${seed}`, async (t) => {
    const { storage, model, write, assertStored } = await start(t);
    const random = new SeededRandom(seed);
    const range = () => {
      const from = random.below(500);
      return { from: BigInt(from * 1e9), to: BigInt((from + random.below(500)) * 1e9) };
    };
    for (let round = 0; round < 5; round++) {
      for (const count of [500, 3, 60]) {
        await storage.seal();
        const hasText = count > 60 || random.below(2) === 0;
        await write(
          Array.from({ length: count }, () =>
            pointAt(random.below(600) * 1e9, random.below(9), hasText),
          ),
        );
      }
      assertStored(range(), random.below(2) === 0);
      const { from, to } = range();
      const least = random.below(2) === 0 ? undefined : random.below(9);
      const matches = (batch: PointBatch) => {
        return Uint8Array.from(batch.column(0)?.values as Float64Array, (it) =>
          Number(it === least),
        );
      };
      const where = least === undefined ? undefined : { fieldIds: [1], matches };
      const size = model.size;
      for (const [time, fields] of model) {
        if (time >= from && time <= to && (least === undefined || fields[1] === least))
          model.delete(time);
      }
      const removed = await storage.deletePoints({ policyId: 1, seriesIds: [1], from, to, where });
      assert.equal(removed, size - model.size);
      if (random.below(3) === 0) await storage.merge();
      assertStored();
    }
  });
}
