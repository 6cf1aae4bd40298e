/**
 * Compares the index with a plain list of series. After any sequence of creations, removals,
 * merges, rollbacks and reloads, every query must match the list and snapshots must be unchanged.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { finishSteps } from "../../../base/steps.ts";
import fc from "fast-check";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import type { TestShard } from "../../../../test/support/test-shard.ts";
import type { ReadView, Snapshot } from "../../../store/base-tree.ts";
import { SeriesIndex } from "./series-index.ts";
import type { BackgroundWorkStep } from "./series-index.ts";
import type { Tag } from "./series-tags.ts";

type Model = ReadonlyMap<number, { readonly measurementId: number; readonly tags: readonly Tag[] }>;

const measurements = [1, 2];
const keys = ["a", "b", "c"];

class Pair {
  model: Model = new Map();
  #parts: TestShard;
  #index: SeriesIndex;
  /** The pending background work, if any. */
  #work: BackgroundWorkStep | undefined;
  #lastId = 0;
  readonly #held: { readonly snapshot: Snapshot; readonly model: Model }[] = [];

  constructor(parts: TestShard) {
    this.#parts = parts;
    this.#index = this.#open();
  }

  #open(): SeriesIndex {
    this.#work = undefined;
    const runWork = (step: BackgroundWorkStep): Promise<void> => {
      this.#work = step;
      // The promise never resolves, because the test runs the steps itself in work().
      return new Promise(() => {});
    };
    return new SeriesIndex(this.#parts.shard.tip, { runWork, hashesMin: 20, goneMin: 5 });
  }

  /** Finds or creates series. If `isUndone` is set, the operation then throws. */
  create(measurementId: number, tagSets: readonly (readonly Tag[])[], isUndone: boolean): void {
    const model = new Map(this.model);
    let lastId = this.#lastId;
    const run = (): void => {
      this.#parts.shard.run((tx) => {
        for (const tags of tagSets) {
          const known = [...model].find(([, series]) => {
            return series.measurementId === measurementId && same(series.tags, tags);
          });
          const found = this.#index.lookUp(tx, measurementId, tags.toReversed());
          const id = typeof found === "number" ? found : this.#index.create(tx, found);
          assert.equal(typeof found, known === undefined ? "object" : "number");
          assert.equal(id, known?.[0] ?? ++lastId);
          model.set(id, { measurementId, tags });
        }
        this.#index.flush(tx);
        if (isUndone) throw new Error("undone");
      });
    };
    if (isUndone) return assert.throws(run, /undone/);
    run();
    this.#lastId = lastId;
    this.model = model;
  }

  remove(measurementId: number, part: number): void {
    const model = new Map(this.model);
    const ids = [...model.keys()].filter((id) => id % part === 0);
    const removed = this.#parts.shard.run((tx) => {
      return this.#index.removeSeries(tx, measurementId, Uint32Array.from([...ids, 1e9]));
    });
    const gone = ids.filter((id) => model.get(id)?.measurementId === measurementId);
    assert.equal(removed, gone.length);
    for (const id of gone) model.delete(id);
    this.model = model;
  }

  removeMeasurement(measurementId: number): void {
    this.#parts.shard.run((tx) => this.#index.removeMeasurement(tx, measurementId));
    const left = [...this.model].filter(([, each]) => each.measurementId !== measurementId);
    this.model = new Map(left);
  }

  work(steps: number): void {
    for (let i = 0; i < steps && this.#work !== undefined; i++) {
      if (!this.#parts.shard.run(this.#work)) this.#work = undefined;
    }
  }

  /** Reloads the index from its rows, as after a crash. */
  reopen(): void {
    this.#index = this.#open();
  }

  async hold(): Promise<void> {
    await this.#parts.shard.tipDurable();
    this.#held.push({ snapshot: this.#parts.shard.snapshot(), model: this.model });
  }

  check(): void {
    this.#check(this.#parts.shard.tip, this.model);
    for (const id of measurements) {
      const count = [...this.model.values()].filter((each) => each.measurementId === id).length;
      assert.equal(this.#index.seriesCount(id), count);
    }
  }

  checkHeld(): void {
    for (const { snapshot, model } of this.#held.splice(0)) {
      this.#check(snapshot, model);
      snapshot.release();
    }
  }

  #check(view: ReadView, model: Model): void {
    const index = this.#index;
    for (const measurementId of measurements) {
      const series = [...model].filter(([, each]) => each.measurementId === measurementId);
      const ids = series.map(([id]) => id).toSorted((a, b) => a - b);
      assert.deepEqual([...finishSteps(index.seriesOf(view, measurementId))], ids);
      const middle = (ids[ids.length >> 1] ?? 0) - (ids.length % 2);
      assert.deepEqual(
        [...index.seriesAfter(view, measurementId, Math.max(middle, 0))],
        ids.filter((id) => id > middle),
      );
      const tagsOfAll = Array.from(index.tagsOfAll(view, measurementId), (tags) => [...tags]);
      assert.deepEqual(
        tagsOfAll,
        ids.map((id) => model.get(id)?.tags),
      );
      for (const id of ids) {
        assert.deepEqual(index.tagsOf(view, measurementId, id), model.get(id)?.tags);
      }
      const byKey = new Map(keys.map((key) => [key, valuesOf(series, key)]));
      const there = keys.filter((key) => (byKey.get(key)?.size ?? 0) > 0);
      assert.deepEqual(index.tagKeys(view, measurementId), there);
      for (const [key, values] of byKey) {
        const found = groupTagEntries(index.tagValues(view, measurementId, key));
        assert.deepEqual(
          found,
          [...values].toSorted(([a], [b]) => (a < b ? -1 : 1)),
        );
        const value = `${measurementId}`;
        const withTag = finishSteps(index.seriesWithTag(view, measurementId, { key, value }));
        assert.deepEqual([...withTag], values.get(value) ?? []);
      }
    }
  }
}

function valuesOf(
  series: readonly (readonly [number, { readonly tags: readonly Tag[] }])[],
  key: string,
): Map<string, number[]> {
  const values = new Map<string, number[]>();
  for (const [id, { tags }] of series.toSorted(([a], [b]) => a - b)) {
    const value = new Map(tags).get(key);
    if (value !== undefined) values.set(value, [...(values.get(value) ?? []), id]);
  }
  return values;
}

function same(a: readonly Tag[], b: readonly Tag[]): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

type Step = (pair: Pair) => Promise<void> | void;

const tags = fc
  .subarray(keys)
  .chain((some) => fc.tuple(...some.map((key) => fc.nat(9).map((n): Tag => [key, `${n}`]))));
const measurementIds = fc.constantFrom(...measurements);
const creating = fc.tuple(measurementIds, fc.array(tags, { maxLength: 12 }), fc.nat(9)).map(
  ([id, sets, n]): Step =>
    (pair) =>
      pair.create(id, sets, n === 0),
);
const steps: fc.Arbitrary<Step> = fc.oneof(
  { weight: 12, arbitrary: creating },
  {
    weight: 6,
    arbitrary: fc.nat(20).map(
      (count): Step =>
        (pair) =>
          pair.work(count),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(measurementIds, fc.integer({ min: 1, max: 9 })).map(
      ([id, part]): Step =>
        (pair) =>
          pair.remove(id, part),
    ),
  },
  {
    weight: 1,
    arbitrary: measurementIds.map(
      (id): Step =>
        (pair) =>
          pair.removeMeasurement(id),
    ),
  },
  { weight: 1, arbitrary: fc.constant<Step>((pair) => pair.reopen()) },
  { weight: 2, arbitrary: fc.constant<Step>((pair) => pair.hold()) },
  { weight: 2, arbitrary: fc.constant<Step>((pair) => pair.checkHeld()) },
);

test("SeriesIndex returns the same results as a plain list of series", async () => {
  const property = fc.asyncProperty(fc.array(steps, { maxLength: 80 }), async (all) => {
    const parts = await openTestShard();
    const pair = new Pair(parts);
    for (const step of all) {
      await step(pair);
      pair.check();
    }
    pair.checkHeld();
    await parts.shard.close();
  });
  await fc.assert(property, { numRuns: 150 });
});
