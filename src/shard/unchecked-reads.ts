/**
 * The reads of a transaction with snapshot isolation. Its commit ignores them. But if it also reads
 * another shard from a later snapshot, the two snapshots fit only while these rows are unchanged.
 */
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { KeyRange, ReadConflict, ReadSet, ConflictFilter } from "./commit-history.ts";
import { QueryReadTracker } from "./query-reads.ts";
import type { QueryReadSet } from "./query-reads.ts";
import type { TrackedQuery } from "./transaction.ts";
import type { WriteSink } from "./write-overlay.ts";

/** Further reads are not recorded, and count as changed. */
const READS_MAX = 50_000;

interface Snapshot {
  readonly view: ReadView;
  conflict(reads: ReadSet, isConflict?: ConflictFilter): ReadConflict | undefined;
}

export class UncheckedReads {
  /** The rows that were read outside of queries. */
  readonly rows: QueryReadSet = { keys: new Set(), ranges: [] };
  readonly #queries = new QueryReadTracker();
  readonly #ranges: KeyRange[] = [];
  #count = 0;

  rowsOf(query: TrackedQuery): QueryReadSet {
    return this.#queries.has(query) || this.#hasRoom() ? this.#queries.of(query) : this.rows;
  }

  add(key: Key, rows = this.rows): void {
    if (!rows.keys.has(key) && this.#hasRoom()) rows.keys.add(key);
  }

  addRange(range: KeyRange, rows = this.rows): void {
    if (!this.#hasRoom()) return;
    rows.ranges.push(range);
    this.#ranges.push(range);
  }

  haveChanged({ view, conflict }: Snapshot, tip: ReadView): boolean {
    if (this.#count > READS_MAX || conflict(this.rows) !== undefined) return true;
    return this.#queries.conflict(conflict, { before: view, after: tip }) !== undefined;
  }

  /** Sends all keys and ranges to `sink`, as deletions. */
  reportTo(sink: WriteSink): void {
    for (const key of [...this.rows.keys, ...this.#queries.keys()]) sink.delete(key);
    for (const { start, end } of this.#ranges) sink.deleteRange(start, end);
  }

  #hasRoom(): boolean {
    return ++this.#count <= READS_MAX;
  }
}
