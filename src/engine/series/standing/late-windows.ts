/**
 * Tracks the windows of continuous queries that received points after they were computed. They are
 * kept in memory, and saved in each query's row (`late`) to survive a restart.
 */
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { StoredTimeSpan } from "../state/definition-contents.ts";
import { alignToWindows, mergeTimeSpans } from "./continuous-schedule.ts";
import type { ContinuousQueryIntervals, TimeSpan } from "./continuous-schedule.ts";

/**
 * The maximum number of separate time spans to recompute per query. Beyond it, they are merged into
 * one.
 */
const SPANS_MAX = 1000;

/** The part of a query's plan that is needed to detect late points. */
export interface LatePointFilter {
  readonly intervals: ContinuousQueryIntervals;
  /** Returns true if the query reads the point in this row of the batch. */
  readonly readsPoint: (batch: WriteBatch, row: number) => boolean;
}

export class LateWindowTracker {
  /** The time spans that each query must recompute. No list is empty. */
  readonly #spans = new Map<string, readonly TimeSpan[]>();

  get isEmpty(): boolean {
    return this.#spans.size === 0;
  }

  of(query: string): readonly TimeSpan[] {
    return this.#spans.get(query) ?? [];
  }

  add(query: string, spans: readonly TimeSpan[]): void {
    if (spans.length === 0) return;
    const all = mergeTimeSpans([...this.of(query), ...spans]);
    const first = all[0];
    const last = all.at(-1);
    const isTooMany = all.length > SPANS_MAX && first !== undefined && last !== undefined;
    this.#spans.set(query, isTooMany ? [{ from: first.from, to: last.to }] : all);
  }

  /**
   * Removes and returns a query's late time spans. The caller must add() back any spans that it
   * fails to compute.
   */
  take(query: string): readonly TimeSpan[] {
    const spans = this.of(query);
    this.#spans.delete(query);
    return spans;
  }

  /** Discards the late windows of the queries that are not in `queries`. */
  keepOnly(queries: ReadonlySet<string>): void {
    for (const query of this.#spans.keys()) if (!queries.has(query)) this.#spans.delete(query);
  }
}

export function serializeTimeSpans(
  spans: readonly TimeSpan[],
): readonly StoredTimeSpan[] | undefined {
  return spans.length === 0 ? undefined : spans.map(({ from, to }) => [String(from), String(to)]);
}

export function parseStoredTimeSpans(stored: readonly StoredTimeSpan[] = []): TimeSpan[] {
  return stored.map(([from, to]) => ({ from: BigInt(from), to: BigInt(to) }));
}

/**
 * Returns the windows of the batch's points that the query reads and that are earlier than
 * `before`.
 */
export function findLateWindows(
  batch: WriteBatch,
  reads: LatePointFilter,
  before: bigint,
): TimeSpan[] {
  const { intervals } = reads;
  const lastSecond = Number(before / SECOND_NS) + 1;
  const spans: TimeSpan[] = [];
  let known: TimeSpan = { from: 0n, to: 0n };
  for (let row = 0; row < batch.rows; row++) {
    const second = batch.seconds[row] as number;
    if (second > lastSecond || !reads.readsPoint(batch, row)) continue;
    const time = BigInt(second) * SECOND_NS + BigInt(batch.nanos[row] as number);
    if (time >= before || (time >= known.from && time < known.to)) continue;
    known = alignToWindows(intervals, { from: time, to: time + 1n });
    spans.push(known);
  }
  return mergeTimeSpans(spans);
}

/** Returns the earliest time in a batch in nanoseconds, rounded down to a whole second. */
export function earliestSecondOfBatch({ seconds, rows }: WriteBatch): bigint {
  let first = Number.POSITIVE_INFINITY;
  for (let row = 0; row < rows; row++) first = Math.min(first, seconds[row] as number);
  return rows === 0 ? 0n : BigInt(first) * SECOND_NS;
}
