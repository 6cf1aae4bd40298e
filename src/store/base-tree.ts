/**
 * The interface of the base tree, the ordered tree on disk under the memtable. It is implemented in
 * lmdb/, runs/ and memory/, and prefix-routed-tree.ts combines two trees into one.
 * test/contracts/base-tree-contract.ts tests every implementation against this contract.
 *
 * Row keys are binary strings of 1 to keyBytesMax bytes, which write() asserts. Range bounds and
 * lookup keys may have any length. Returned values are copies or immutable, so they stay valid for
 * as long as the caller keeps them, and must not be modified. Every value has a checksum that is
 * verified on each read. A mismatch throws CORRUPTION with the file and the row. A scan may defer
 * that error until the row's value is accessed.
 */
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { ValueSearch } from "./value-search.ts";

/** The maximum length of a row's key, in bytes. LMDB's limit with 4 KiB pages is 1978. */
export const keyBytesMax = 1900;

/** A key and its value. */
export type Row = readonly [key: Key, value: Uint8Array];

/** A value, or null where the key is deleted. */
export type ValueOrTombstone = Uint8Array | null;

export interface RangeScanOptions {
  /** Whether to scan from the end of the range to its start. */
  readonly reverse?: boolean;
  /** The maximum number of rows to return. */
  readonly limit?: number;
  /**
   * A filter that a view may apply to skip rows without copying them. The value is valid only
   * during the call, and the filter must not read from the store.
   */
  readonly where?: ((value: Uint8Array) => boolean) | undefined;
  /**
   * A view may call this for each deleted row that it steps over, which `limit` does not count. If
   * it returns true, the scan ends, and has returned all rows up to that key.
   */
  readonly stopsAtTombstone?: ((key: Key) => boolean) | undefined;
  /** Allows a view to leave out rows that do not have the value that the caller looks for. */
  readonly search?: ValueSearch | undefined;
  /** Allows a base tree to return rows in a buffer that it reuses (see borrowed-row.ts). */
  readonly borrows?: boolean;
}

/** Synchronous read access to a tree, a snapshot or a transaction. */
export interface ReadView {
  get(key: Key): Uint8Array | undefined;
  /**
   * Returns the rows with start <= key < end, without an upper bound if `end` is undefined. Leaving
   * the loop frees the cursor.
   */
  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row>;
}

export const emptyView: ReadView = { get: () => undefined, range: () => [] };

/** A view that does not change. Reading it after release() fails an assertion. */
export interface Snapshot extends ReadView {
  release(): void;
}

export interface TreeSnapshot extends Snapshot {
  /**
   * The bytes on disk that were replaced since the snapshot and cannot be reused until its release.
   * Bytes that several snapshots pin are counted by each of them.
   */
  readonly pinnedBytes: number;
}

/**
 * A change that does not depend on the old value, so that replaying mutations in order any number
 * of times gives the same tree.
 */
export type Mutation =
  | { readonly kind: "put"; readonly key: Key; readonly value: Uint8Array }
  | { readonly kind: "delete"; readonly key: Key }
  | { readonly kind: "deleteRange"; readonly start: Key; readonly end: Key | undefined };

/** Returns how many rows the next commit of a flush must write to keep up with new writes. */
export type FlushBatchSizer = () => number;

export type CompactionPause = (rowsCopied: number) => Promise<void>;

export interface BaseTreeStats {
  /** The size of the files on disk. `bytesUsed` estimates the part that rows occupy. */
  readonly bytesOnDisk: number;
  readonly bytesUsed: number;
  /** The free space inside the files that new rows can use, excluding space that snapshots pin. */
  readonly bytesReusable: number;
  /**
   * The number of rows. A tree of sorted run files (runs/) counts an overwritten row once per file
   * until the files are merged.
   */
  readonly rows: number;
}

export interface BaseTree extends ReadView {
  /** Index of the last record whose mutations are all in the tree; 0 for a new tree. */
  readonly appliedIndex: LogIndex;
  /**
   * The record up to which the log must be replayed before all transactions are whole. It is above
   * `appliedIndex` if a write was interrupted. A tree that writes atomically omits it.
   */
  readonly wholeFrom?: LogIndex;
  /** The memory of the tree's caches, if it has any. */
  readonly cacheBytes?: number;
  /**
   * Applies the mutations and resolves when they are durable. Range deletions must come first,
   * followed by puts and deletes in key order, with each key once. The mutations may be iterated
   * several times in sequence. Calls must not overlap.
   *
   * The tree may commit in slices, to limit memory use and blocking of the event loop. Only the
   * last slice advances `appliedIndex`. A crash between slices leaves rows of later records in the
   * tree, which replaying those records corrects.
   */
  write(
    mutations: Iterable<Mutation>,
    appliedIndex: LogIndex,
    pace?: FlushBatchSizer,
  ): Promise<void>;
  /**
   * Resets `wholeFrom`, because the records of an interrupted write will never be replayed. It must
   * not overlap a write.
   */
  forgetInterruptedWrite?(): Promise<void>;
  /**
   * Rewrites the files without their free space, while reads and writes continue. `pause` is
   * awaited before each slice, and may throw to abandon the compaction. Calls must not overlap
   * each other or close().
   */
  compact?(pause: CompactionPause): Promise<void>;
  snapshot(): TreeSnapshot;
  stats(): BaseTreeStats;
  close(): Promise<void>;
}
