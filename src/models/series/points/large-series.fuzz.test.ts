/** Checks the work on a series that has more blocks than one step may read, against a model. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pointsOf } from "../../../../test/support/series-batch.ts";
import { countSnapshotReads } from "../../../../test/support/snapshot-reads.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import type { Steps } from "../../../base/steps.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { WINDOW_OFFSET_END_NS } from "../catalog/series-time.ts";
import type { Column } from "../columns/column.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import type { PointBatch, ScanRange } from "../columns/series-scan.ts";
import { readPointSourceColumns, WindowBlockEditor } from "./block-rows.ts";
import { PointDeleter } from "./deleter.ts";
import { BlockMerger } from "./merger.ts";
import { readNewestPoint } from "./newest-point.ts";
import type { PointSource } from "./point-source.ts";
import { SeriesRemover } from "./series-remover.ts";
import { SeriesStorage } from "./storage.ts";
import { readWindowStats, writeWindowStats } from "./window-stats.ts";
import { stepWindowTasks } from "./window-task.ts";
import type { WindowTask } from "./window-task.ts";

const SECOND = 1e9;
const window = { policyId: 1, startHour: 0 };
const series = { policyId: 1, measurementId: 1, seriesId: 1 };
const seriesIds = Uint32Array.of(1);
const all = { from: 0n, to: BigInt(WINDOW_OFFSET_END_NS - 1) };

/** Each point has the sequence number as the value of one field. */
function sourceOf(offsets: readonly number[], sequence: number, fieldId: number): PointSource {
  const values = new Float64Array(offsets.length).fill(sequence);
  const column: Column = { type: fieldTypeCodes.float, values, present: undefined };
  return {
    sequence,
    count: offsets.length,
    firstOffset: must(offsets[0]),
    lastOffset: must(offsets.at(-1)),
    hasRepeats: false,
    offsets: () => Float64Array.from(offsets),
    fieldIds: () => [fieldId],
    column: (id) => (id === fieldId ? column : undefined),
    summary: () => undefined,
  };
}

async function start(t: TestContext) {
  const { shard, clock } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const storage = new SeriesStorage({ shard, clock, onError: assert.ifError });
  t.after(() => storage.close().then(() => shard.close()));
  const model = new Map<number, Record<number, number>>();
  const rows = { inStep: 0, max: 0 };
  const onRow = (): void => void (rows.max = Math.max(rows.max, ++rows.inStep));
  countSnapshotReads(t, shard, onRow);
  const step = (operation: (tx: Transaction) => void): Promise<void> => {
    return shard.execute((tx) => {
      const range = tx.range.bind(tx);
      rows.inStep = 0;
      tx.range = function* (...bounds) {
        for (const row of range(...bounds)) yield (onRow(), row);
      };
      operation(tx);
      Reflect.deleteProperty(tx, "range");
    });
  };
  const stepsOf = <T>(steps: Iterator<T, unknown>): T[] => {
    const values: T[] = [];
    for (;;) {
      rows.inStep = 0;
      const next = steps.next();
      if (next.done === true) return values;
      values.push(next.value);
    }
  };
  const complete = async (task: WindowTask): Promise<void> => {
    while (!task.isDone) await step((tx) => stepWindowTasks(tx, [task]));
  };
  let sequence = 0;
  return {
    shard,
    rows,
    step,
    complete,
    /** Writes `count` blocks of two points that are `gap` apart, as one head would. */
    write: ({ first = 0, gap = 0, count = 1, fieldId = 1 }) => {
      sequence++;
      return shard.execute((tx) => {
        const edit = new WindowBlockEditor(tx, window);
        for (let n = 0; n < count; n++) {
          const offsets = [first + 2 * n * gap, first + (2 * n + 1) * gap];
          edit.put(1, sourceOf(offsets, sequence, fieldId), { start: 0, end: 2 });
          for (const at of offsets) model.set(at, { ...model.get(at), [fieldId]: sequence });
        }
        edit.finishSeal(true);
      });
    },
    assertStored: (range: ScanRange = all): void => {
      const view = storage.view();
      const batches = stepsOf(view.scan(series, [1, 2], range));
      if (range.descending === true) batches.reverse();
      const stored = pointsOf(batches, [1, 2]).map(({ time, fields }) => [Number(time), fields]);
      view.release();
      const expected = [...model].filter(([at]) => at >= range.from && at <= range.to);
      expected.sort(([a], [b]) => a - b);
      assert.ok(JSON.stringify(stored) === JSON.stringify(expected), "The points must match");
    },
    read: (read: (view: ReturnType<typeof storage.view>) => Steps<unknown>): void => {
      const view = storage.view();
      stepsOf(read(view));
      view.release();
    },
    /** Deletes the points of a range, or those of them whose field 1 has the value. */
    remove: (from: number, to: number, value?: number): Promise<void> => {
      const matches = (batch: PointBatch): Uint8Array => {
        const { values, present } = batch.column(0) ?? {};
        return Uint8Array.from(batch.offsets(), (_, row) => {
          return Number(values?.[row] === value && present?.[row] !== 0);
        });
      };
      const where = value === undefined ? undefined : { fieldIds: [1], matches };
      for (const [at, fields] of model)
        if (at >= from && at <= to && (!where || fields[1] === value)) model.delete(at);
      const request = { window, seriesIds, from, to, head: sequence + 1, where };
      return complete(new PointDeleter({ ...request, onRemoved: () => {} }));
    },
    merge: async (): Promise<void> => {
      const merger = new BlockMerger({ ...window, stats: readWindowStats(shard.tip, window) });
      while (!merger.isDone) await step((tx) => merger.step(tx));
    },
  };
}

const BLOCKS = 6000;
const END = BLOCKS * 10 * SECOND;

const works: Record<string, (world: Awaited<ReturnType<typeof start>>) => Promise<void> | void> = {
  "a descending scan": ({ assertStored }) => assertStored({ ...all, descending: true }),
  "a scan for the first points": ({ assertStored }) => assertStored({ ...all, takesFew: true }),
  "the search for a point in a range": ({ read }) => {
    read(function* (view) {
      const spans = [{ ...all, policyId: 1, from: 1n }];
      assert.equal((yield* view.seriesWithoutPoints(seriesIds, spans)).length, 0);
    });
  },
  "an estimate of the cost": ({ read }) => {
    read(function* (view) {
      const cost = yield* view.costOf(series, { ...all, fieldIds: [], startHours: new Set([0]) });
      assert.equal(cost.blocks, BLOCKS + 1);
    });
  },
  "sealing a late point": async ({ shard, step }) => {
    const source = sourceOf([0, SECOND, 6 * SECOND, 11 * SECOND], 3, 3);
    const sealed = { source, columns: readPointSourceColumns(source) };
    await step((tx) => {
      const edit = new WindowBlockEditor(tx, window);
      edit.updateNewestPoint(1, sealed, sealed.source.count);
      edit.seal(1, sealed, 0);
      edit.finishSeal(true);
    });
    assert.equal(readNewestPoint(shard.tip, window, 1)?.lastOffset ?? END, END);
  },
  "a delete": ({ remove }) => remove(END / 2, END / 2 + 20 * SECOND),
  "a merge": async ({ shard, merge, assertStored }) => {
    await merge();
    assert.ok(readWindowStats(shard.tip, window).blocks < 30);
    assertStored();
  },
  "removing the series": async ({ shard, write, complete }) => {
    await write({ gap: 5 * SECOND, count: BLOCKS });
    await complete(new SeriesRemover(window, Uint32Array.of(1, 2)));
    assert.equal(readWindowStats(shard.tip, window).blocks, 0);
  },
};

test("no step reads all blocks of a large series, although one overlaps all others", async (t) => {
  const world = await start(t);
  await world.write({ first: SECOND, gap: 5 * SECOND, count: BLOCKS });
  await world.write({ gap: END });
  const excessive: string[] = [];
  for (const [name, work] of Object.entries(works)) {
    world.rows.max = 0;
    await work(world);
    if (world.rows.max > 4500) excessive.push(`${name}: ${world.rows.max} rows`);
  }
  assert.deepEqual(excessive, []);
});

for (const seed of seeds(1, 60)) {
  test(`the steps on a large series agree with a model, seed ${seed}`, async (t) => {
    const { shard, write, remove, merge, complete, assertStored } = await start(t);
    const random = new SeededRandom(seed);
    // With the smallest unit, all blocks are within one minute.
    const unit = must([1e6, SECOND, 30 * SECOND][random.below(3)]);
    const offset = (): number => random.below(10_000) * unit;
    const range = () => [offset(), offset()].sort((a, b) => a - b) as [number, number];
    for (let round = 0; round < 3; round++) {
      for (const count of [3000, 1 + random.below(600), 1 + random.below(3)]) {
        const first = Math.floor(offset() / unit / 4) * unit;
        const gap = (1 + random.below(Math.floor(7500 / 2 / count))) * unit;
        await write({ first, gap, count, fieldId: 1 + random.below(2) });
      }
      const [from, to] = range();
      const options = { descending: random.below(3) > 0, takesFew: random.below(2) === 0 };
      assertStored({ from: BigInt(from), to: BigInt(to), ...options });
      if (random.below(2) === 0) {
        await remove(
          ...range(),
          random.below(2) === 0 ? undefined : 1 + random.below(3 * round + 3),
        );
      } else {
        // Blocks beyond the sealed range remain from earlier merges.
        const [dirtyFrom, dirtyTo] = range();
        shard.run((tx) => {
          writeWindowStats(tx, window, { ...readWindowStats(tx, window), dirtyFrom, dirtyTo });
        });
        await merge();
      }
      assertStored({ ...all, descending: random.below(2) === 0 });
    }
    await complete(new SeriesRemover(window, seriesIds));
    const { blocks, points, bytes } = readWindowStats(shard.tip, window);
    assert.deepEqual([blocks, points, bytes], [0, 0, 0]);
  });
}
