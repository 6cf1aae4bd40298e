/**
 * Scans one run in either direction. The cursor keeps the path from the root to the leaf, so moving
 * to the next leaf usually reads one page. Only the first leaves go through the page cache, so that
 * a long scan does not evict frequently used pages.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { LayerEntryCursor } from "../merged-rows.ts";
import type { RowKeyRange } from "../range-tombstones.ts";
import { decodePagePointer } from "./page-pointer.ts";
import type { SortedRunFile } from "./run.ts";
import type { RunPage } from "./run-page.ts";

/** The number of leaves that one scan adds to the cache. */
const cachedLeaves = 2;

export class RunCursor implements LayerEntryCursor {
  key: Key | undefined = undefined;
  readonly #run: SortedRunFile;
  readonly #reverse: boolean;
  /** The inner pages on the path to the current leaf, starting at the root. */
  readonly #pages: RunPage[] = [];
  readonly #entries: number[] = [];
  #leaf: RunPage | undefined = undefined;
  #entry = 0;
  #span: RowKeyRange = { start: "", end: "" };
  #leavesRead = 0;

  constructor(run: SortedRunFile, reverse: boolean) {
    this.#run = run;
    this.#reverse = reverse;
  }

  get value(): Uint8Array | null | undefined {
    return this.#leaf === undefined ? undefined : this.#leaf.value(this.#entry);
  }

  seek(span: RowKeyRange): void {
    this.#span = span;
    const { start, end } = span;
    const { firstKey, lastKey } = this.#run.info;
    const isOutside = lastKey < start || (end !== undefined && firstKey >= end);
    if (this.#run.entryCount === 0 || isOutside) return this.close();
    this.#descend(this.#reverse ? end : start);
    const leaf = must(this.#leaf);
    if (!this.#reverse) this.#entry = leaf.find(start);
    else this.#entry = (end === undefined ? leaf.count : leaf.find(end)) - 1;
    this.#settle();
  }

  advance(): void {
    if (this.#leaf === undefined) return;
    this.#entry += this.#reverse ? -1 : 1;
    this.#settle();
  }

  close(): void {
    this.#leaf = undefined;
    this.key = undefined;
  }

  /**
   * Moves to the next leaf if the current one is exhausted, and loads the key if it is within the
   * scanned range.
   */
  #settle(): void {
    // Loop to skip empty leaves, which a repair leaves in place of damaged ones.
    while (this.#entry < 0 || this.#entry >= must(this.#leaf).count) {
      if (!this.#nextLeaf()) return this.close();
    }
    const key = must(this.#leaf).key(this.#entry);
    const { start, end } = this.#span;
    if (this.#reverse ? key < start : end !== undefined && key >= end) return this.close();
    this.key = key;
  }

  /** Descends to the leaf in which `bound` belongs, or to the last leaf if it is undefined. */
  #descend(bound: Key | undefined): void {
    const { offset, pageBytes, depth } = this.#run.root;
    let page = depth === 0 ? this.#readLeaf(offset, pageBytes) : this.#run.page(offset, pageBytes);
    for (let level = 0; level < depth; level++) {
      const entry = bound === undefined ? page.count - 1 : Math.max(0, page.floor(bound));
      this.#pages[level] = page;
      this.#entries[level] = entry;
      page = this.#child(level);
    }
    this.#leaf = page;
  }

  #nextLeaf(): boolean {
    const { depth } = this.#run.root;
    const step = this.#reverse ? -1 : 1;
    let level = depth - 1;
    while (level >= 0) {
      const next = must(this.#entries[level]) + step;
      if (next >= 0 && next < must(this.#pages[level]).count) break;
      level--;
    }
    if (level < 0) return false;
    this.#entries[level] = must(this.#entries[level]) + step;
    let page = this.#child(level);
    for (level++; level < depth; level++) {
      this.#pages[level] = page;
      this.#entries[level] = this.#reverse ? page.count - 1 : 0;
      page = this.#child(level);
    }
    this.#leaf = page;
    this.#entry = this.#reverse ? page.count - 1 : 0;
    return true;
  }

  /** Reads the child page of the current entry at `level`. */
  #child(level: number): RunPage {
    const parent = must(this.#pages[level]);
    const at = parent.valueStart(must(this.#entries[level]));
    const { offset, pageBytes } = decodePagePointer(parent.bytes, at);
    if (level + 1 < this.#run.root.depth) return this.#run.page(offset, pageBytes);
    return this.#readLeaf(offset, pageBytes);
  }

  #readLeaf(offset: number, pageBytes: number): RunPage {
    this.#leavesRead++;
    if (this.#leavesRead <= cachedLeaves) return this.#run.page(offset, pageBytes);
    return this.#run.uncachedPage(offset, pageBytes);
  }
}
