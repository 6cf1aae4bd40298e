/**
 * Holds retracted points (outdated results that a continuous query deleted) until the continuous
 * queries that read them have recomputed their windows. A group that has lost all its points can be
 * found only through these retractions. They are not saved in a query's row; instead its saved log
 * position (`seen`) does not advance past them, so a restart reads them from the log again.
 */
import type { LogIndex } from "../../../base/ids.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";

/** The maximum number of pending retracted points per query. */
export const PENDING_RETRACTED_POINTS_MAX = 1_000_000;

interface Waiting {
  readonly notes: { readonly index: LogIndex; readonly removal: PointRemoval }[];
  points: number;
}

export class PointRetractionQueue {
  /** The pending retractions of each query, oldest first. */
  readonly #waiting = new Map<string, Waiting>();

  /** Queues a retraction. Returns false if too many are pending. */
  add(query: string, removal: PointRemoval, index: LogIndex): boolean {
    const waiting = this.#waiting.get(query) ?? { notes: [], points: 0 };
    if (waiting.points >= PENDING_RETRACTED_POINTS_MAX) return false;
    waiting.notes.push({ index, removal });
    waiting.points += removal.seriesIds.length;
    this.#waiting.set(query, waiting);
    return true;
  }

  of(query: string): readonly PointRemoval[] {
    return this.#waiting.get(query)?.notes.map(({ removal }) => removal) ?? [];
  }

  /** Discards the oldest `count` retractions, which the query's results now reflect. */
  settle(query: string, count: number): void {
    const waiting = this.#waiting.get(query);
    if (waiting === undefined) return;
    for (const { removal } of waiting.notes.splice(0, count)) {
      waiting.points -= removal.seriesIds.length;
    }
  }

  /**
   * Returns the last record, up to `seen`, that the query does not need to read again after a
   * restart.
   */
  settledUpTo(query: string, seen: LogIndex): number {
    const first = this.#waiting.get(query)?.notes[0];
    return first === undefined ? seen : Math.min(seen, first.index - 1);
  }

  /** Discards the retractions of the queries that are not in `queries`. */
  keepOnly(queries: ReadonlySet<string>): void {
    for (const query of this.#waiting.keys()) if (!queries.has(query)) this.#waiting.delete(query);
  }
}
