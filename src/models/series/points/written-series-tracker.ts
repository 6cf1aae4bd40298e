/**
 * Tracks which series get points during a search for empty series. The search reads a snapshot and
 * pauses, so its result alone must not remove a series: a newer point would be lost.
 */
import { lowerBoundOfId } from "../index/series-ids.ts";
import type { SeriesIds } from "../index/series-ids.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

/** Returns those of the tracked ids that got no points, or undefined if that is no longer known. */
export type UnwrittenFilter = (ids: SeriesIds) => SeriesIds | undefined;

interface TrackedSeries {
  readonly ids: SeriesIds;
  /** One flag for each id. */
  readonly written: Uint8Array;
}

export class WrittenSeriesTracker {
  readonly #tracked = new Set<TrackedSeries>();

  get isIdle(): boolean {
    return this.#tracked.size === 0;
  }

  /** Tracks the ascending ids from now until `work` has ended. */
  async track<T>(ids: SeriesIds, work: (unwritten: UnwrittenFilter) => Promise<T>): Promise<T> {
    const tracked = { ids, written: new Uint8Array(ids.length) };
    this.#tracked.add(tracked);
    try {
      return await work((some) => {
        if (!this.#tracked.has(tracked)) return undefined;
        return some.filter((id) => tracked.written[lowerBoundOfId(ids, id)] === 0);
      });
    } finally {
      this.#tracked.delete(tracked);
    }
  }

  /** Must be called in the operation that stores the points. */
  record({ rows, seriesIds }: WriteBatch): void {
    for (const { ids, written } of this.#tracked) {
      for (let row = 0; row < rows; row++) {
        const id = seriesIds[row] as number;
        const at = lowerBoundOfId(ids, id);
        if (ids[at] === id) written[at] = 1;
      }
    }
  }

  /** Must be called if points may appear without record(). */
  invalidate(): void {
    this.#tracked.clear();
  }
}
