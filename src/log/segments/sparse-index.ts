/**
 * Maps record indexes to file offsets, with about one entry per `intervalBytes`, so that a read
 * need not start at the beginning of a segment. The index exists only in memory. Writes and reads
 * fill it, and gaps are covered by searching the file (segment-search.ts). Opening a log therefore
 * loads no index, and a crash cannot corrupt one.
 *
 * The entries are sorted by both index and offset.
 */
import { partitionPoint } from "../../base/partition-point.ts";
import type { ScanStart } from "./segment-scanner.ts";

export class SparseIndex {
  readonly #intervalBytes: number;
  #entries: ScanStart[] = [];
  /**
   * The position at which the last reader stopped. A reader that tails the log resumes here,
   * instead of rescanning up to a whole interval after each write.
   */
  reached: ScanStart | undefined;

  constructor(intervalBytes: number) {
    this.#intervalBytes = intervalBytes;
  }

  get size(): number {
    return this.#entries.length;
  }

  /** Records the start of a write, unless another entry is less than one interval away. */
  note(start: ScanStart): void {
    const last = this.#entries.at(-1);
    if (last === undefined || start.offset >= last.offset + this.#intervalBytes) {
      this.#entries.push(start);
      return;
    }
    const at = this.#countUpTo(start.index);
    const before = this.#entries[at - 1];
    const after = this.#entries[at];
    if (before !== undefined && start.offset - before.offset < this.#intervalBytes) return;
    if (after !== undefined && after.offset - start.offset < this.#intervalBytes) return;
    this.#entries.splice(at, 0, start);
  }

  /** Returns the entries around the write that holds record `index`. */
  around(index: number): { readonly before?: ScanStart; readonly after?: ScanStart } {
    // Search for `index - 1`, because an entry holds the index of the last record before its write.
    const at = this.#countUpTo(index - 1);
    const before = this.#entries[at - 1];
    const after = this.#entries[at];
    return { ...(before && { before }), ...(after && { after }) };
  }

  clear(): void {
    this.#entries = [];
  }

  /** Returns how many entries have an index up to `index`. */
  #countUpTo(index: number): number {
    return partitionPoint(this.#entries, (entry) => entry.index <= index);
  }
}
