/**
 * The rows that the queries of an interactive transaction have read. A query reads more than its
 * result: entries of an index that serves only one condition, and documents that it rejects. So a
 * write to such a row is a conflict only if the query says that the write affects its result.
 */
import type { Key } from "../base/key.ts";
import { getOrCreate } from "../base/maps.ts";
import type { ReadConflict, KeyRange, ReadSet, ConflictFilter } from "./commit-history.ts";
import type { TrackedQuery, ReadAndCommitViews } from "./transaction.ts";

/**
 * The maximum number of concurrent writes for which one commit tests whether they affect a query's
 * result, at a few microseconds each. Any further write counts as a conflict.
 */
const TESTS_MAX = 5_000;

export interface QueryReadSet extends ReadSet {
  readonly keys: Set<Key>;
  readonly ranges: KeyRange[];
}

type FindConflict = (reads: ReadSet, isConflict: ConflictFilter) => ReadConflict | undefined;

export class QueryReadTracker {
  readonly #byQuery = new Map<TrackedQuery, QueryReadSet>();

  has(query: TrackedQuery): boolean {
    return this.#byQuery.has(query);
  }

  of(query: TrackedQuery): QueryReadSet {
    return getOrCreate(this.#byQuery, query, () => ({ keys: new Set(), ranges: [] }));
  }

  *keys(): IterableIterator<Key> {
    for (const { keys } of this.#byQuery.values()) yield* keys;
  }

  conflict(find: FindConflict, states: ReadAndCommitViews): ReadConflict | undefined {
    let testsLeft = TESTS_MAX;
    let arePlansOutdated = false;
    const conflictIn = (query: TrackedQuery, rows: ReadSet): ReadConflict | undefined => {
      return find(rows, (key) => {
        arePlansOutdated ||= query.guidesPlans === true;
        return --testsLeft < 0 || query.affects(key, states);
      });
    };
    for (const [query, rows] of this.#byQuery) {
      const conflict = conflictIn(query, rows);
      if (conflict !== undefined) return conflict;
    }
    if (!arePlansOutdated) return undefined;
    for (const query of this.#byQuery.keys()) {
      const conflict = query.scope && conflictIn(query, { keys: [], ranges: [query.scope] });
      if (conflict !== undefined) return conflict;
    }
    return undefined;
  }

  clear(): void {
    this.#byQuery.clear();
  }
}
