/**
 * Writes a run file sequentially from rows in key order. The file consists of:
 *
 *   the tree of rows: leaves, with each inner page after the last of its children
 *   the tree of deleted ranges, in the same layout
 *   the pages of the Bloom filter
 *   the footer
 *
 * The trees are static B+ trees. An entry of an inner page has the shortest key that separates a
 * child from the previous child, and a pointer to the child (page-pointer.ts). Building a tree
 * needs one page of memory per level.
 *
 * put() only buffers in memory, so the caller must await drain() whenever `isFull` is true.
 */
import { assert } from "../../base/assert.ts";
import { commonPrefixLength } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import { keyBytesMax } from "../base-tree.ts";
import { encodePagePointer } from "./page-pointer.ts";
import { nextStorageSlice } from "./slices.ts";
import { encodeFilterPage, BloomFilterBuilder, firstBlocksOfFilterPages } from "./run-filter.ts";
import { encodeFooter } from "./run-footer.ts";
import type { RootPageLocation } from "./run-footer.ts";
import { PageBuilder, pageBytesTarget } from "./run-page.ts";

/** The number of buffered bytes at which the buffer should be written to the file. */
const drainBytes = 512 * 1024;

/** A value of at least this size gets a page of its own. */
const ownPageBytes = pageBytesTarget / 2;

/** A deleted range. An `end` of null means that there is no upper bound. */
export type DeletedRange = readonly [start: Key, end: Key | null];

/** The summary of a run that is stored in the manifest. */
export interface RunInfo {
  readonly id: number;
  readonly fileBytes: number;
  readonly puts: number;
  readonly tombstones: number;
  readonly rangeCount: number;
  /**
   * The smallest and largest keys, including tombstones. Both are empty if the run has no entries.
   */
  readonly firstKey: Key;
  readonly lastKey: Key;
}

/**
 * Pages are collected in buffers of this size. The first buffer is smaller, for the sake of small
 * runs.
 */
const chunkBytes = 128 * 1024;
const firstChunkBytes = 16 * 1024;

/** Buffers finished pages until they are written to the file. */
class FileTail {
  readonly #file: DiskFile;
  /** The completed chunks that wait to be written. */
  #chunks: Buffer[] = [];
  #chunk = Buffer.allocUnsafeSlow(firstChunkBytes);
  #chunkEnd = 0;
  #written = 0;
  #waiting = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  get position(): number {
    return this.#written + this.#waiting;
  }

  get isFull(): boolean {
    return this.#waiting >= drainBytes;
  }

  /** Appends a copy of `bytes`. */
  append(bytes: Buffer): void {
    if (this.#chunkEnd + bytes.length > this.#chunk.length) {
      this.#endChunk();
      this.#chunk = Buffer.allocUnsafeSlow(Math.max(chunkBytes, bytes.length));
    }
    bytes.copy(this.#chunk, this.#chunkEnd);
    this.#chunkEnd += bytes.length;
    this.#waiting += bytes.length;
  }

  async drain(): Promise<void> {
    this.#endChunk();
    const chunks = this.#chunks;
    const position = this.#written;
    this.#written += this.#waiting;
    this.#chunks = [];
    this.#waiting = 0;
    await this.#file.write(chunks, position);
  }

  /** Queues the used part of the current chunk, and keeps the rest for later appends. */
  #endChunk(): void {
    if (this.#chunkEnd > 0) this.#chunks.push(this.#chunk.subarray(0, this.#chunkEnd));
    this.#chunk = this.#chunk.subarray(this.#chunkEnd);
    this.#chunkEnd = 0;
  }
}

/**
 * One level of a tree under construction: its current page, and the data for that page's entry in
 * its parent.
 */
interface Level {
  readonly builder: PageBuilder;
  separator: Key;
  putsBefore: number;
  tombstonesBefore: number;
}

/** Builds the pages of one tree. */
class TreeWriter {
  readonly #tail: FileTail;
  /** The levels of the tree, starting with the leaves. */
  readonly #levels: Level[] = [];
  #lastKey: Key = "";
  puts = 0;
  tombstones = 0;

  constructor(tail: FileTail) {
    this.#tail = tail;
  }

  add(key: Key, value: Uint8Array | null): void {
    const leaf = this.#level(0);
    const isLarge = value !== null && value.length >= ownPageBytes;
    if (leaf.builder.isFull || (isLarge && leaf.builder.count > 0)) this.#finishPage(0);
    if (leaf.builder.count === 0) {
      leaf.separator = key.slice(0, commonPrefixLength(this.#lastKey, key) + 1);
      leaf.putsBefore = this.puts;
      leaf.tombstonesBefore = this.tombstones;
    }
    leaf.builder.add(key, value);
    this.#lastKey = key;
    if (value === null) this.tombstones++;
    else this.puts++;
    if (isLarge) this.#finishPage(0);
  }

  /** Finishes all pages, the root last. */
  finish(): RootPageLocation {
    for (let depth = 0; depth < this.#levels.length; depth++) {
      const { builder } = this.#level(depth);
      if (builder.count === 0) continue;
      if (depth < this.#levels.length - 1) this.#finishPage(depth);
      else return { ...this.#append(builder), depth };
    }
    return { offset: 0, pageBytes: 0, depth: 0 };
  }

  #finishPage(depth: number): void {
    const { builder, separator, putsBefore, tombstonesBefore } = this.#level(depth);
    const pointer = { ...this.#append(builder), putsBefore, tombstonesBefore };
    const above = this.#level(depth + 1);
    if (above.builder.isFull) this.#finishPage(depth + 1);
    if (above.builder.count === 0) {
      Object.assign(above, { separator, putsBefore, tombstonesBefore });
    }
    above.builder.add(separator, encodePagePointer(pointer));
  }

  #append(builder: PageBuilder): { readonly offset: number; readonly pageBytes: number } {
    const offset = this.#tail.position;
    const page = builder.finish(offset);
    this.#tail.append(page);
    return { offset, pageBytes: page.length };
  }

  #level(depth: number): Level {
    return (this.#levels[depth] ??= {
      builder: new PageBuilder(),
      separator: "",
      putsBefore: 0,
      tombstonesBefore: 0,
    });
  }
}

interface RunDestination {
  readonly disk: Disk;
  readonly clock: SchedulerClock | undefined;
  path(id: number): string;
}

export class RunWriter {
  readonly #id: number;
  readonly #clock: SchedulerClock | undefined;
  readonly #file: DiskFile;
  readonly #tail: FileTail;
  readonly #rows: TreeWriter;
  readonly #filter = new BloomFilterBuilder();
  #firstKey: Key = "";
  #lastKey: Key = "";

  static async open(files: RunDestination, id: number): Promise<RunWriter> {
    return new RunWriter(id, await files.disk.open(files.path(id), { mode: "write" }), files.clock);
  }

  private constructor(id: number, file: DiskFile, clock: SchedulerClock | undefined) {
    this.#clock = clock;
    this.#id = id;
    this.#file = file;
    this.#tail = new FileTail(file);
    this.#rows = new TreeWriter(this.#tail);
  }

  /** Whether the caller should await drain() before adding more rows. */
  get isFull(): boolean {
    return this.#tail.isFull;
  }

  /** Adds a row or a tombstone. Keys must be strictly ascending. */
  put(key: Key, value: Uint8Array | null): void {
    const { length } = key;
    assert(length > 0 && length <= keyBytesMax, "Key must have 1 to keyBytesMax bytes");
    const isFirst = this.#rows.puts + this.#rows.tombstones === 0;
    assert(isFirst || key > this.#lastKey, "Rows must be written in the order of their keys");
    if (isFirst) this.#firstKey = key;
    this.#lastKey = key;
    this.#rows.add(key, value);
    this.#filter.add(key);
  }

  drain(): Promise<void> {
    return this.#tail.drain();
  }

  /** Completes and syncs the file. The caller must still sync the directory. */
  async finish(ranges: readonly DeletedRange[]): Promise<RunInfo> {
    const rows = this.#rows.finish();
    const rangeTree = new TreeWriter(this.#tail);
    for (const [start, end] of ranges) {
      rangeTree.add(start, end === null ? null : Buffer.from(end, "latin1"));
      if (this.isFull) await this.drain();
    }
    const rangeRoot = rangeTree.finish();
    const filterOffset = await this.#writeFilter();
    const { puts, tombstones } = this.#rows;
    const counts = { puts, tombstones, rangeCount: ranges.length };
    const filter = { filterOffset, filterBlocks: this.#filter.blocks };
    const footer = { id: this.#id, rows, ranges: rangeRoot, ...counts, ...filter };
    this.#tail.append(encodeFooter(footer));
    await this.drain();
    await this.#file.sync();
    await this.#file.close();
    const keys = { firstKey: this.#firstKey, lastKey: this.#lastKey };
    return { id: this.#id, fileBytes: this.#tail.position, ...counts, ...keys };
  }

  /** Closes the unfinished file, which the caller must remove. */
  async abandon(): Promise<void> {
    await this.#file.close();
  }

  async #writeFilter(): Promise<number> {
    const offset = this.#tail.position;
    let bits: Uint8Array | undefined;
    for (bits of this.#filter.fill()) await nextStorageSlice(this.#clock);
    if (bits === undefined) return offset;
    for (const first of firstBlocksOfFilterPages(this.#filter.blocks)) {
      this.#tail.append(encodeFilterPage(bits, first, this.#tail.position));
      if (this.isFull) await this.drain();
    }
    return offset;
  }
}
