/**
 * Points that other queries took back, until the continuous queries that read them have computed
 * their groups again. A group that has no point left can be found only from them. They are not in
 * the rows of the queries: instead `seen` stays before them, so a restart reads them from the log.
 */
import type { LogIndex } from "../../../base/ids.ts";
import type { Removal } from "../../../models/series/points/removal-note.ts";

/** Points that wait for a query. */
export const REMOVED_POINTS_MAX = 1_000_000;

interface Waiting {
  readonly notes: { readonly index: LogIndex; readonly removal: Removal }[];
  points: number;
}

export class LateRemovals {
  /** By query; oldest first. */
  readonly #waiting = new Map<string, Waiting>();

  /** False: too many wait. */
  add(query: string, removal: Removal, index: LogIndex): boolean {
    const waiting = this.#waiting.get(query) ?? { notes: [], points: 0 };
    if (waiting.points >= REMOVED_POINTS_MAX) return false;
    waiting.notes.push({ index, removal });
    waiting.points += removal.seriesIds.length;
    this.#waiting.set(query, waiting);
    return true;
  }

  of(query: string): readonly Removal[] {
    return this.#waiting.get(query)?.notes.map(({ removal }) => removal) ?? [];
  }

  /** The first so many are in the results. */
  settle(query: string, count: number): void {
    const waiting = this.#waiting.get(query);
    if (waiting === undefined) return;
    for (const { removal } of waiting.notes.splice(0, count)) {
      waiting.points -= removal.seriesIds.length;
    }
  }

  /** The last record, up to `seen`, that the query need not read again. */
  settledUpTo(query: string, seen: LogIndex): number {
    const first = this.#waiting.get(query)?.notes[0];
    return first === undefined ? seen : Math.min(seen, first.index - 1);
  }

  /** Forgets queries that are gone. */
  keepOnly(queries: ReadonlySet<string>): void {
    for (const query of this.#waiting.keys()) if (!queries.has(query)) this.#waiting.delete(query);
  }
}
