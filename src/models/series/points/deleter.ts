/**
 * Deletes points from blocks by time range and by a condition on fields, in operations of bounded
 * size. The caller seals the heads first. Blocks from later heads are skipped, so that points
 * written after the delete began survive it.
 *
 * A condition sees the same points as a reader: overlapping blocks are merged before it is
 * evaluated, and the surviving points are written as blocks that do not overlap. Many overlapping
 * blocks are rewritten part by part, and their points outside of a part keep their sequence number.
 *
 * A crash can leave a delete partly done. Running the same delete again completes it.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { Row } from "../../../store/base-tree.ts";
import { WindowBlockEditor, openStoredBlock, readOverlappingBlocks } from "./block-rows.ts";
import type { StoredBlock } from "./block-rows.ts";
import { lowerBound, upperBound } from "./bounds.ts";
import { FilteredPointSource } from "./filtered-source.ts";
import { REPLACEMENT_MARKER_ID } from "../lines/replacement-marker.ts";
import { MergedPointSource } from "./merged-source.ts";
import { pointsAroundPart, pointsInPart, splitOverlap } from "./overlap-parts.ts";
import type { PointSource } from "./point-source.ts";
import { allBlockDurationsMask } from "../catalog/rows.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { scanPointSources, groupOverlappingSources } from "./scan.ts";
import type { PointBatch } from "../columns/series-scan.ts";
import { scanWindowSeries } from "./window-series.ts";
import type { OperationBudget, WindowTask } from "./window-task.ts";

/** Checking this many points that all survive takes about as long as rewriting one. */
const KEPT_POINTS_PER_REWRITTEN = 16;

/** A condition on field values that selects the points to delete. */
export interface DeleteCondition {
  /** The ids of the fields that the condition reads. */
  readonly fieldIds: readonly number[];
  /** Returns one flag per point, where 1 means delete. The batch's columns follow `fieldIds`. */
  matches(batch: PointBatch, seriesId: number): Uint8Array;
}

/** The part of a delete that applies to one window. */
export interface WindowDeleteRequest {
  readonly window: TimeWindowId;
  /** The affected series, in ascending order. */
  readonly seriesIds: Uint32Array;
  /** The inclusive range of time offsets to delete. */
  readonly from: number;
  readonly to: number;
  /** The sequence number of the last head (in-memory write buffer) whose points are affected. */
  readonly head: number;
  readonly where: DeleteCondition | undefined;
  /**
   * If set, only these fields are removed, at all times. Points left without fields are deleted.
   */
  readonly fieldIds?: readonly number[] | undefined;
  /** Called with the number of removed points when a step is applied. */
  readonly onRemoved: (points: number) => void;
}

/** Runs a delete in one window, step by step. */
export class PointDeleter implements WindowTask {
  readonly #delete: WindowDeleteRequest;
  #series = 0;
  #from: number;

  constructor(what: WindowDeleteRequest) {
    this.#delete = what;
    this.#from = what.from;
  }

  get isDone(): boolean {
    return this.#series >= this.#delete.seriesIds.length;
  }

  step(tx: Transaction, budget: OperationBudget): boolean {
    const { seriesIds, window, onRemoved } = this.#delete;
    const edit = new WindowBlockEditor(tx, window);
    let series = this.#series;
    let from = this.#from;
    let removed = 0;
    while (series < seriesIds.length && budget.lookups > 0 && !isUsedUp(budget, edit)) {
      const left = seriesIds.subarray(series);
      const { covered, found } = scanWindowSeries(tx, window, { seriesIds: left, budget });
      const firstFrom = from;
      let done = covered;
      from = this.#delete.from;
      for (const { seriesId, rows } of found) {
        const start = seriesId === left[0] ? firstFrom : this.#delete.from;
        const part = this.#removeFrom({ tx, edit, budget, rows }, seriesId, start);
        removed += part.removed;
        if (part.next === undefined) continue;
        done = lowerBound(left, seriesId);
        from = part.next;
        break;
      }
      series += done;
    }
    edit.finish();
    budget.bytes -= edit.written;
    tx.onApplied(() => {
      this.#series = series;
      this.#from = from;
      onRemoved(removed);
    });
    return series >= seriesIds.length;
  }

  /** Deletes points of one series. If it is unfinished, `next` is the offset at which to resume. */
  #removeFrom(
    at: {
      readonly tx: Transaction;
      readonly edit: WindowBlockEditor;
      readonly budget: OperationBudget;
      /** All block rows of the series, if they have been read. */
      readonly rows: readonly Row[] | undefined;
    },
    seriesId: number,
    from: number,
  ): { readonly removed: number; readonly next: number | undefined } {
    const { window, to, head } = this.#delete;
    const range = { from, to, spans: allBlockDurationsMask, head };
    const scanned = at.rows?.map((row) => openStoredBlock(...row));
    const own = scanned?.filter(({ source }) => source.sequence <= head);
    const { blocks, ...known } =
      own === undefined
        ? readOverlappingBlocks(at.tx, { ...window, seriesId }, range)
        : { blocks: own, start: -Infinity, end: Infinity };
    const bySource = new Map<PointSource, StoredBlock>();
    for (const block of blocks) bySource.set(block.source, block);
    let removed = 0;
    for (const cluster of groupOverlappingSources([...bySource.keys()])) {
      const first = (cluster[0] as PointSource).firstOffset;
      if (first > to || cluster.every(({ lastOffset }) => lastOffset < from)) continue;
      const parts = splitOverlap(cluster).filter(({ start, end }) => end > from && start <= to);
      for (const whole of parts) {
        // Outside of the known span, blocks that were not read may overlap these.
        const start = Math.max(whole.start, known.start);
        const part = { ...whole, start, end: Math.min(whole.end, known.end) };
        const next = Math.max(first, from, part.start);
        if (isUsedUp(at.budget, at.edit)) return { removed, next };
        const rest = this.#survivorsOf(pointsInPart(part), seriesId);
        if (rest === undefined) {
          chargeForCheck(at.budget, part.sources);
          continue;
        }
        for (const source of part.sources) {
          at.budget.points -= source.count;
          at.edit.remove(bySource.get(source) as StoredBlock);
        }
        at.edit.forgetNewest(seriesId);
        removed += rest.removed;
        for (const source of [...rest.sources, ...pointsAroundPart(part)]) {
          at.edit.put(seriesId, source, { start: 0, end: source.count });
        }
        // The next part may share blocks with this one, so they must be read again.
        if (whole !== parts.at(-1)) return { removed, next: part.end };
      }
    }
    return { removed, next: known.end <= to ? known.end : undefined };
  }

  /** Returns the surviving points of overlapping sources, or undefined if nothing is deleted. */
  #survivorsOf(
    cluster: readonly PointSource[],
    seriesId: number,
  ): { readonly removed: number; readonly sources: readonly PointSource[] } | undefined {
    if (cluster.length === 0) return undefined;
    const { from, to, where, fieldIds } = this.#delete;
    const isInside = cluster.every((each) => each.firstOffset >= from && each.lastOffset <= to);
    const [only] = cluster as [PointSource];
    const source = cluster.length === 1 ? only : new MergedPointSource(cluster);
    if (fieldIds !== undefined) return withoutFields(source, fieldIds);
    if (isInside && where === undefined) return { removed: source.count, sources: [] };
    const flags = this.#flags(source, seriesId);
    const removed = flags.reduce((sum, flag) => sum + flag, 0);
    if (removed === 0) return undefined;
    return { removed, sources: [new FilteredPointSource(source, flags)] };
  }

  /** Returns one flag per point, where 1 means that the point is deleted. */
  #flags(source: PointSource, seriesId: number): Uint8Array {
    const { from, to, where, window } = this.#delete;
    const offsets = source.offsets();
    const flags = new Uint8Array(source.count);
    let at = lowerBound(offsets, from);
    if (where === undefined) return flags.fill(1, at, upperBound(offsets, to));
    const { startHour } = window;
    const part = { startHour, from, to, descending: false, fieldIds: where.fieldIds };
    for (const batch of scanPointSources([source], part)) {
      const matches = where.matches(batch, seriesId);
      for (let i = 0; i < batch.count; i++) flags[at++] = matches[i] === 1 ? 1 : 0;
    }
    return flags;
  }
}

function chargeForCheck(budget: OperationBudget, sources: readonly PointSource[]): void {
  for (const { count, byteLength = 0 } of sources) {
    budget.points -= count / KEPT_POINTS_PER_REWRITTEN;
    budget.bytes -= byteLength / KEPT_POINTS_PER_REWRITTEN;
  }
}

function isUsedUp(budget: OperationBudget, edit: WindowBlockEditor): boolean {
  return budget.points <= 0 || edit.written >= budget.bytes;
}

/** Removes fields from a source. Returns undefined if the source has none of them. */
function withoutFields(source: PointSource, fieldIds: readonly number[]) {
  const all = source.fieldIds().filter((id) => id !== REPLACEMENT_MARKER_ID);
  const others = all.filter((id) => !fieldIds.includes(id));
  if (others.length === all.length) return undefined;
  const isEmpty = new Uint8Array(source.count).fill(1);
  for (const id of others) {
    const column = source.column(id);
    if (column === undefined) continue;
    for (let row = 0; row < source.count; row++) {
      if (column.present?.[row] !== 0) isEmpty[row] = 0;
    }
  }
  const rest = new FilteredPointSource(source, isEmpty, fieldIds);
  return { removed: source.count - rest.count, sources: rest.count === 0 ? [] : [rest] };
}
