/**
 * The groups of continuous queries that points touched after they were computed. They are in memory
 * while the database is open, and in the rows of the queries (`late`) for the next time.
 */
import { SECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import type { StoredSpan } from "../state/definition-contents.ts";
import { groupsTouched, mergeSpans } from "./continuous-schedule.ts";
import type { ContinuousIntervals, TimeSpan } from "./continuous-schedule.ts";

/** Spans kept apart for a query; more become one. */
const SPANS_MAX = 1000;

/** What a query says about the points that it reads. */
export interface LateReads {
  readonly intervals: ContinuousIntervals;
  /** Whether it reads the point in this row. */
  readonly readsPoint: (batch: WriteBatch, row: number) => boolean;
}

export class LateGroups {
  /** By query; never an empty list. */
  readonly #spans = new Map<string, readonly TimeSpan[]>();

  get isEmpty(): boolean {
    return this.#spans.size === 0;
  }

  of(query: string): readonly TimeSpan[] {
    return this.#spans.get(query) ?? [];
  }

  add(query: string, spans: readonly TimeSpan[]): void {
    if (spans.length === 0) return;
    const all = mergeSpans([...this.of(query), ...spans]);
    const first = all[0];
    const last = all.at(-1);
    const isTooMany = all.length > SPANS_MAX && first !== undefined && last !== undefined;
    this.#spans.set(query, isTooMany ? [{ from: first.from, to: last.to }] : all);
  }

  /** Removes and returns what is to be computed now; add() what could not be. */
  take(query: string): readonly TimeSpan[] {
    const spans = this.of(query);
    this.#spans.delete(query);
    return spans;
  }

  /** Forgets queries that are gone. */
  keepOnly(queries: ReadonlySet<string>): void {
    for (const query of this.#spans.keys()) if (!queries.has(query)) this.#spans.delete(query);
  }
}

export function storedSpans(spans: readonly TimeSpan[]): readonly StoredSpan[] | undefined {
  return spans.length === 0 ? undefined : spans.map(({ from, to }) => [String(from), String(to)]);
}

export function readSpans(stored: readonly StoredSpan[] = []): TimeSpan[] {
  return stored.map(([from, to]) => ({ from: BigInt(from), to: BigInt(to) }));
}

/** The groups before `before` that have points of the batch. */
export function lateSpans(batch: WriteBatch, reads: LateReads, before: bigint): TimeSpan[] {
  const { intervals } = reads;
  const lastSecond = Number(before / SECOND_NS) + 1;
  const spans: TimeSpan[] = [];
  let known: TimeSpan = { from: 0n, to: 0n };
  for (let row = 0; row < batch.rows; row++) {
    const second = batch.seconds[row] as number;
    if (second > lastSecond || !reads.readsPoint(batch, row)) continue;
    const time = BigInt(second) * SECOND_NS + BigInt(batch.nanos[row] as number);
    if (time >= before || (time >= known.from && time < known.to)) continue;
    known = groupsTouched(intervals, { from: time, to: time + 1n });
    spans.push(known);
  }
  return mergeSpans(spans);
}

/** The earliest time of a batch, ns, or a little before it. */
export function firstSecond({ seconds, rows }: WriteBatch): bigint {
  let first = Number.POSITIVE_INFINITY;
  for (let row = 0; row < rows; row++) first = Math.min(first, seconds[row] as number);
  return rows === 0 ? 0n : BigInt(first) * SECOND_NS;
}
