/**
 * The series that a draft of points creates. They are in an index of their own, with ids from 1, and
 * are renumbered when the commit adds them to the shard's index. So others may create series meanwhile.
 */
import type { Key } from "../../../base/key.ts";
import { finishSteps, forEachInSteps, StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { NewTagValues } from "../index/cardinality-limiter.ts";
import type { SeriesToCreate } from "../index/new-series.ts";
import { shiftIdsInRow } from "../index/renumber-rows.ts";
import { SeriesIndex } from "../index/series-index.ts";
import type { DraftedIndex, SeriesIndexObserver } from "../index/series-index.ts";
import { toBinaryString } from "../index/series-tags.ts";
import type { Tag } from "../index/series-tags.ts";
import { PROVISIONAL_ID_BASE } from "../lines/ingest-models.ts";
import type { IngestIndex } from "../lines/ingest-models.ts";
import { emptyView } from "../../../store/base-tree.ts";
import { ScratchOperation } from "./scratch-operation.ts";

/** The rows of this many series are written in one step. Fewer would leave more segments to merge. */
const FLUSH_SERIES_MIN = 2048;
/** Some ids are left for the series that others create before the commit, which saves it the encoding. */
const SERIES_PER_SPARE_ID = 16;
/** The weight of one lookup in a step. It reads a block of each segment of the tag. */
const VALUE_LOOKUP_BYTES = 4096;

export class IndexDraft implements IngestIndex, SeriesIndexObserver {
  readonly generation = 0;
  readonly #index: SeriesIndex;
  readonly #tip: ReadView;
  readonly #scratch = new ScratchOperation(emptyView);
  readonly #own = new SeriesIndex(emptyView);
  /** The measurements for which a lookup may now have another result. */
  readonly #changed = new Set<number>();
  readonly #firstVersion: number;
  #isLost = false;
  #flushedId = 0;
  #shifted: { readonly shift: number; readonly rows: Map<Key, Uint8Array> } | undefined;

  /** The owner must call release(). */
  constructor(index: SeriesIndex, tip: ReadView) {
    this.#index = index;
    this.#tip = tip;
    this.#firstVersion = index.version;
    index.observers.add(this);
  }

  get isEmpty(): boolean {
    return this.#own.lastId === 0;
  }

  /** What a commit would now add to the ids of the new series. */
  get shift(): number {
    if (this.isEmpty) return 0;
    const { lastId } = this.#index;
    if (this.#shifted !== undefined) return Math.max(this.#shifted.shift, lastId);
    return lastId + Math.floor(this.#own.lastId / SERIES_PER_SPARE_ID);
  }

  /** Whether nobody has changed the shard's index since the draft began. */
  get isAlone(): boolean {
    return this.#index.version === this.#firstVersion;
  }

  /** The counts become too high if others add the same values. */
  *countNewValues(measurementIds: readonly number[]): Steps<NewTagValues[]> {
    this.#own.flush(this.#scratch);
    const counts: NewTagValues[] = [];
    const meter = new StepMeter();
    for (const measurementId of measurementIds) {
      if (this.newSeriesCount(measurementId) === 0) continue;
      for (const name of this.#own.tagKeys(this.#scratch, measurementId)) {
        const key = toBinaryString(name);
        let count = 0;
        for (const value of this.#own.valuesOfStored(this.#scratch, measurementId, key)) {
          count += this.#index.hasTagValue(this.#tip, measurementId, { key, value }) ? 0 : 1;
          if (meter.add(VALUE_LOOKUP_BYTES)) yield;
        }
        if (count > 0) counts.push({ measurementId, key, count });
      }
    }
    return counts;
  }

  newSeriesCount(measurementId: number): number {
    return this.#own.seriesCount(measurementId);
  }

  lookUp(_view: ReadView, measurementId: number, tags: readonly Tag[]): number | SeriesToCreate {
    const found = this.#index.lookUp(this.#tip, measurementId, tags);
    if (typeof found === "number") return found;
    const id = this.#own.find(this.#scratch, found);
    return id === 0 ? found : PROVISIONAL_ID_BASE + id;
  }

  create(_tx: Transaction, series: SeriesToCreate): number {
    return PROVISIONAL_ID_BASE + this.#own.create(this.#scratch, series);
  }

  flush(): void {
    if (this.#own.lastId - this.#flushedId < FLUSH_SERIES_MIN) return;
    this.#flushedId = this.#own.lastId;
    this.#own.flush(this.#scratch);
  }

  onCreated(series: SeriesToCreate): void {
    if (this.#own.find(this.#scratch, series) !== 0) this.onChanged(series.measurementId);
  }

  onAdopted(other: DraftedIndex): void {
    if (other.index === this.#own) return;
    this.#isLost ||= this.#own.sharesSeries(this.#scratch, other);
  }

  onChanged(measurementId: number): void {
    this.#changed.add(measurementId);
  }

  onRebuilt(): void {
    this.#isLost = true;
  }

  isValidFor(measurementId: number): boolean {
    if (this.#isLost || this.#index.lastId >= PROVISIONAL_ID_BASE) return false;
    return !this.#changed.has(measurementId);
  }

  /** Encodes the rows for a shift. No series may be created afterwards. */
  *encode(shift: number): Steps<ReadonlyMap<Key, Uint8Array>> {
    if (this.#shifted?.shift === shift) return this.#shifted.rows;
    this.#own.flush(this.#scratch);
    const rows = new Map<Key, Uint8Array>();
    yield* forEachInSteps(this.#scratch.writtenRows(), ([key, value]) => {
      const row = shiftIdsInRow(key, value, shift);
      if (row !== undefined) rows.set(...row);
      return value.length;
    });
    this.#shifted = { shift, rows };
    return rows;
  }

  applyTo(tx: Transaction): void {
    if (this.isEmpty) return;
    const { shift } = this;
    const rows = finishSteps(this.encode(shift));
    this.#index.adopt(tx, { index: this.#own, view: this.#scratch }, { rows, shift });
  }

  release(): void {
    this.#index.observers.delete(this);
  }
}
