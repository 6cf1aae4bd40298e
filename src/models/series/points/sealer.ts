/**
 * Converts a frozen head to blocks in operations of bounded size. The last one deletes the chunks.
 *
 *   op 1: blocks, progress ── op 2: blocks, progress ── … ── op n: blocks; delete chunks, progress
 *
 * A progress row holds the policy, window and series of the last block, so that sealing resumes
 * there after a restart, even within a series that is too large for one operation. Until sealing
 * ends, readers find points both in blocks and in the head. This is harmless, because both copies
 * have the head's sequence number and merge into one point.
 */
import { must } from "../../../base/assert.ts";
import { KEY_U48_MAX } from "../../../base/key.ts";
import { SharedSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { BLOCK_POINTS_MAX } from "./block.ts";
import {
  WindowBlockEditor,
  readPointSourceColumns,
  BLOCK_BYTES_PER_OPERATION,
} from "./block-rows.ts";
import { HEAD_ROWS_PER_STEP } from "./head-buffer.ts";
import type { HeadBuffer, HeadBufferTimeWindow } from "./head-buffer.ts";
import { headSourcesOrSteps } from "./head-source.ts";
import type { HeadBufferPointSource, HeadSourceLimits } from "./head-source.ts";
import { MergedPointSource } from "./merged-source.ts";
import type { PointSourceWithColumns } from "./newest-point.ts";
import {
  headBufferChunksKeyRange,
  decodePointChunkRowKey,
  sealedHeadWatermarkKey,
  headSealProgressKey,
} from "../catalog/rows.ts";
import type { Column } from "../columns/column.ts";
import { SeriesByteReader, SeriesByteWriter } from "../columns/series-bytes.ts";
import { NO_ROW } from "../index/newest-row-by-series.ts";

/**
 * The work budget of one operation. Each row costs 1, and each series an additional SERIES_COST.
 */
const SLICE_COST_MAX = 4096;
const SERIES_COST = 4;
/** A series with several rows also looks up its stored blocks and its newest point. */
const LOOKUP_COST = 24;
/** The cost of one step of reading or sorting a large series. */
const READ_STEP_COST = 1024;
/** Rows in full blocks are much cheaper than others, so this many of their values cost 1. */
const VALUES_PER_COST = 16;
/** A part fills a block, unless each point was written as very many rows. */
const partLimits: HeadSourceLimits = { times: BLOCK_POINTS_MAX, rows: 128 * BLOCK_POINTS_MAX };
const U32_MAX = 0xffffffff;
const HOUR_MIN = -(2 ** 31);
const HOUR_MAX = 2 ** 31 - 1;

/** Identifies the dropped windows and series, whose points must not be sealed. */
export interface DroppedPointsFilter {
  window(head: HeadBuffer, window: HeadBufferTimeWindow): boolean;
  series(head: HeadBuffer, seriesId: number): boolean;
}

/** A partly sealed series, of which only the earliest `rows` distinct times are in blocks. */
interface PartlySealedSeries {
  readonly seriesId: number;
  readonly rows: number;
  /** Reads the part that has the next point. Reading changes no rows, so it is never undone. */
  readonly part?: SeriesPart | SharedSteps<SeriesPart | undefined>;
}

/** The points of one of a series' sources. */
interface SeriesPart {
  readonly sources: readonly HeadBufferPointSource[];
  /** The number of distinct times in the earlier sources, and in all. */
  readonly first: number;
  readonly total: number;
  readonly points: PointSourceWithColumns;
  /** The points of the last source. Only the first part has them. */
  readonly newest: PointSourceWithColumns | undefined;
}

/** Seals one frozen head, step by step. */
export class HeadBufferSealer {
  readonly head: HeadBuffer;
  readonly #dropped: DroppedPointsFilter;
  readonly #windows: readonly HeadBufferTimeWindow[];
  #window = 0;
  /** The series of the current window, and how many of them are sealed. */
  #series: Uint32Array;
  #done = 0;
  #begun: PartlySealedSeries | undefined;

  /** Resumes from the head's progress row, if there is one. */
  constructor(head: HeadBuffer, view: ReadView, dropped: DroppedPointsFilter) {
    this.head = head;
    this.#dropped = dropped;
    this.#windows = [...head.windows()].sort((a, b) => {
      return a.policyId - b.policyId || a.startHour - b.startHour;
    });
    this.#series = this.#seriesOf(0);
    const progress = view.get(headSealProgressKey(head.sequence));
    if (progress !== undefined) this.#skipTo(new SeriesByteReader(progress));
  }

  /**
   * Seals the next part in one operation, and returns true if it was the last. The sealer advances
   * only when the operation is applied. `newestMin` is passed to WindowBlockEditor.
   */
  seal(tx: Transaction, newestMin?: number): boolean {
    let { window, series, done } = { window: this.#window, series: this.#series, done: this.#done };
    let begun = this.#begun;
    let cost = 0;
    let written = 0;
    let edit: WindowBlockEditor | undefined;
    const hasCapacity = (): boolean => {
      return cost < SLICE_COST_MAX && written + (edit?.written ?? 0) < BLOCK_BYTES_PER_OPERATION;
    };
    while (window < this.#windows.length && hasCapacity()) {
      const at = this.#windows[window] as HeadBufferTimeWindow;
      edit ??= new WindowBlockEditor(tx, at, newestMin);
      const end = this.#dropped.window(this.head, at) ? done : series.length;
      while (done < end && hasCapacity()) {
        const seriesId = series[done] as number;
        const from = begun?.seriesId === seriesId ? begun : { seriesId, rows: 0 };
        const sealed = this.#sealSeries(edit, at, from);
        cost += SERIES_COST + sealed.cost;
        begun = sealed.begun;
        if (begun === undefined) done++;
      }
      if (done < end) break;
      edit.finishSeal(true);
      written += edit.written;
      edit = undefined;
      begun = undefined;
      window++;
      series = this.#seriesOf(window);
      done = 0;
    }
    edit?.finishSeal(false);
    if (window < this.#windows.length) this.#putProgress(tx, { window, series, done, begun });
    else finishHead(tx, this.head);
    tx.onApplied(() => {
      this.#window = window;
      this.#series = series;
      this.#done = done;
      this.#begun = begun;
    });
    return window >= this.#windows.length;
  }

  /** Does the next step of a series. Returns its cost, and `begun` if the series is unfinished. */
  #sealSeries(
    edit: WindowBlockEditor,
    window: HeadBufferTimeWindow,
    from: PartlySealedSeries,
  ): { readonly cost: number; readonly begun?: PartlySealedSeries } {
    const { seriesId } = from;
    if (this.#dropped.series(this.head, seriesId)) return { cost: 0 };
    const row = this.head.onlyRowOf(window, seriesId, this.head.durableRows);
    if (row !== NO_ROW && edit.putPoint(seriesId, this.head, row)) return { cost: 1 };
    const reading = from.part ?? this.#readSeries(window, from);
    const step =
      reading instanceof SharedSteps ? reading.inSteps().next() : { done: true, value: reading };
    if (step.done !== true) return { cost: READ_STEP_COST, begun: { ...from, part: reading } };
    if (step.value === undefined) return { cost: 0 };
    const { sources, first, total, points, newest } = step.value;
    if (from.rows === 0) edit.updateNewestPoint(seriesId, must(newest), total);
    const rows = first + edit.seal(seriesId, points, from.rows - first);
    const sealed = rows - from.rows;
    const cost =
      sources.length > 1
        ? LOOKUP_COST + (sealed * points.columns.length) / VALUES_PER_COST
        : sealed + (sealed > 1 ? LOOKUP_COST : 0);
    if (rows === total) return { cost };
    const isPartDone = rows === first + points.source.count;
    const part = isPartDone ? new SharedSteps(readPart(sources, rows)) : reading;
    return { cost, begun: { seriesId, rows, part } };
  }

  /** Reads a small series at once, because generators would slow down its sealing by over a tenth. */
  #readSeries(
    window: HeadBufferTimeWindow,
    { seriesId, rows }: PartlySealedSeries,
  ): SeriesPart | SharedSteps<SeriesPart | undefined> {
    const wanted = { seriesId, end: this.head.durableRows, limits: partLimits };
    const read = headSourcesOrSteps(this.head, window, wanted);
    const only = Array.isArray(read) && read.length === 1 ? read[0] : undefined;
    if (only === undefined || only.count * only.fieldIds().length >= HEAD_ROWS_PER_STEP)
      return new SharedSteps(readSourcesAndPart(read, rows));
    const source = only.hasRepeats ? new MergedPointSource([only]) : only;
    const points = { source, columns: readPointSourceColumns(source) };
    return { sources: [only], first: 0, total: only.timeCount, points, newest: points };
  }

  #seriesOf(window: number): Uint32Array {
    return this.#windows[window]?.series.sortedIds() ?? new Uint32Array(0);
  }

  #putProgress(
    tx: Transaction,
    at: {
      readonly window: number;
      readonly series: Uint32Array;
      readonly done: number;
      readonly begun: PartlySealedSeries | undefined;
    },
  ): void {
    const { policyId, startHour } = this.#windows[at.window] as HeadBufferTimeWindow;
    const writer = new SeriesByteWriter();
    writer.integer(policyId);
    writer.integer(startHour);
    writer.integer(at.done === 0 ? -1 : (at.series[at.done - 1] as number));
    if (at.begun !== undefined && at.begun.rows > 0) {
      writer.integer(at.begun.seriesId);
      writer.integer(at.begun.rows);
    }
    tx.put(headSealProgressKey(this.head.sequence), writer.written());
  }

  #skipTo(progress: SeriesByteReader): void {
    const policyId = progress.integerInRange(0, U32_MAX);
    const startHour = progress.integerInRange(HOUR_MIN, HOUR_MAX);
    const seriesId = progress.integerInRange(-1, U32_MAX);
    const at = this.#windows.findIndex((window) => {
      return (window.policyId - policyId || window.startHour - startHour) >= 0;
    });
    this.#window = at === -1 ? this.#windows.length : at;
    this.#series = this.#seriesOf(this.#window);
    const window = this.#windows[this.#window];
    if (window?.policyId !== policyId || window.startHour !== startHour) return;
    const next = this.#series.findIndex((id) => id > seriesId);
    this.#done = next === -1 ? this.#series.length : next;
    if (progress.left === 0) return;
    this.#begun = {
      seriesId: progress.integerInRange(0, U32_MAX),
      rows: progress.integerInRange(1, U32_MAX),
    };
  }
}

function* readSourcesAndPart(
  read: HeadBufferPointSource[] | Steps<HeadBufferPointSource[]>,
  rows: number,
): Steps<SeriesPart | undefined> {
  return yield* readPart(Array.isArray(read) ? read : yield* read, rows);
}

/** Reads the source that follows the first `rows` distinct times, or contains the next of them. */
function* readPart(
  sources: readonly HeadBufferPointSource[],
  rows: number,
): Steps<SeriesPart | undefined> {
  let found: HeadBufferPointSource | undefined;
  let first = 0;
  let total = 0;
  for (const source of sources) {
    if (total <= rows) {
      found = source;
      first = total;
    }
    total += source.timeCount;
  }
  if (found === undefined) return undefined;
  const points = yield* readColumns(found);
  const last = must(sources.at(-1));
  const newest = rows > 0 ? undefined : last === found ? points : yield* readColumns(last);
  return { sources, first, total, points, newest };
}

/** Each column takes a pass over all rows, even if only a few of them have the field. */
function* readColumns(rows: HeadBufferPointSource): Steps<PointSourceWithColumns> {
  const source = rows.hasRepeats ? new MergedPointSource([rows]) : rows;
  const columns: (readonly [number, Column])[] = [];
  let work = 0;
  for (const id of source.fieldIds()) {
    const column = source.column(id);
    if (column !== undefined) columns.push([id, column]);
    work += rows.count;
    if (work < HEAD_ROWS_PER_STEP) continue;
    work = 0;
    yield;
  }
  return { source, columns };
}

/** Deletes the chunks of a fully sealed head, and ensures that its number is never reused. */
function finishHead(tx: Transaction, head: HeadBuffer): void {
  const { start, end } = headBufferChunksKeyRange(head.sequence);
  const sealed = readSealedHeadWatermark(tx);
  const nextHead = Math.max(sealed.nextHead, head.sequence + 1);
  let { record } = sealed;
  for (const [key] of tx.range(start, end, { reverse: true, limit: 1 })) {
    record = Math.max(record, decodePointChunkRowKey(key).record);
  }
  putSealedHeadWatermark(tx, { nextHead, record });
  tx.deleteRange(start, end);
  tx.delete(headSealProgressKey(head.sequence));
}

/**
 * Makes new points go to a later head than `head`, which has blocks, so that they win against its
 * points. A repair calls this, because the rows that record the sealing can be lost.
 */
export function closeHead(tx: Transaction, head: number): void {
  const { start, end } = headBufferChunksKeyRange(head);
  const [chunk] = tx.range(start, end, { limit: 1 });
  if (chunk === undefined) {
    const sealed = readSealedHeadWatermark(tx);
    if (sealed.nextHead <= head) putSealedHeadWatermark(tx, { ...sealed, nextHead: head + 1 });
  } else if (tx.get(headSealProgressKey(head)) === undefined) {
    // A head with a progress row is frozen. No policy has the id 0, so sealing starts over.
    const writer = new SeriesByteWriter();
    for (const policyWindowAndSeries of [0, 0, -1]) writer.integer(policyWindowAndSeries);
    tx.put(headSealProgressKey(head), writer.written());
  }
}

/** The high-water marks of the heads that have been sealed. */
export interface SealedHeadWatermark {
  /** The lowest sequence number that a new head may have. */
  readonly nextHead: number;
  /** The newest log record that contained a chunk of a sealed head, or 0 if there is none. */
  readonly record: number;
}

export function readSealedHeadWatermark(view: ReadView): SealedHeadWatermark {
  const bytes = view.get(sealedHeadWatermarkKey);
  if (bytes === undefined) return { nextHead: 1, record: 0 };
  const reader = new SeriesByteReader(bytes);
  const nextHead = reader.integerInRange(1, U32_MAX);
  return { nextHead, record: reader.left === 0 ? 0 : reader.integerInRange(0, KEY_U48_MAX) };
}

function putSealedHeadWatermark(tx: Transaction, { nextHead, record }: SealedHeadWatermark): void {
  const writer = new SeriesByteWriter();
  writer.integer(nextHead);
  writer.integer(record);
  tx.put(sealedHeadWatermarkKey, writer.written());
}
