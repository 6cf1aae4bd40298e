/**
 * A base tree in memory, used by open(":memory:") and by simulations.
 *
 * MemoryTreeStorage stands in for the disk and outlives the tree. A crash is simulated by opening a
 * new tree on the same storage, after which the old tree can no longer write. As in the LMDB tree,
 * each slice is durable as soon as it is complete.
 */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { runOnNextLoopTick } from "../../ports/machine-time.ts";
import { keyBytesMax } from "../base-tree.ts";
import type {
  BaseTree,
  BaseTreeStats,
  Mutation,
  RangeScanOptions,
  Row,
  TreeSnapshot,
} from "../base-tree.ts";
import { OrderedTree, TreeCursor, treeGet } from "../ordered-tree.ts";
import type { TreeNode } from "../ordered-tree.ts";

/** The number of rows written before yielding to the event loop, which takes about 1 ms. */
const sliceRows = 2048;

export interface MemoryTreeFaults {
  /** Overrides the number of rows that write() applies before it yields to the event loop. */
  readonly sliceRows?: number;
  /**
   * Runs before each batch of rows (slice) that write() applies, numbered from 0. It may wait, or
   * throw a simulated disk error.
   */
  readonly beforeSlice?: (slice: number) => Promise<void> | void;
}

/** The state of a memory tree that survives a simulated crash. */
export class MemoryTreeStorage {
  readonly rows = new OrderedTree<Uint8Array>();
  bytes = 0;
  /** The total size of all rows that were ever overwritten or deleted. */
  replacedBytes = 0;
  /** The open snapshots, oldest first. */
  readonly snapshots = new Set<TreeSnapshot>();
  appliedIndex: LogIndex = logIndex(0);
  /** The newest record of which a write has left only some rows. */
  partialIndex = 0;
  owner: MemoryTree | undefined = undefined;
  /** The faults to inject. Tests may change them at any time. */
  faults: MemoryTreeFaults = {};

  /** The memory that snapshots retain in addition to `bytes`. */
  get pinnedBytes(): number {
    const [oldest] = this.snapshots;
    return oldest?.pinnedBytes ?? 0;
  }
}

/** Opens the tree that the storage holds, taking the storage away from any earlier tree. */
export function openMemoryTree(storage: MemoryTreeStorage = new MemoryTreeStorage()): MemoryTree {
  const tree = new MemoryTree(storage);
  storage.owner = tree;
  return tree;
}

export class MemoryTree implements BaseTree {
  readonly #storage: MemoryTreeStorage;
  #writing = false;

  constructor(storage: MemoryTreeStorage) {
    this.#storage = storage;
  }

  get appliedIndex(): LogIndex {
    return this.#storage.appliedIndex;
  }

  get wholeFrom(): LogIndex {
    return logIndex(Math.max(this.appliedIndex, this.#storage.partialIndex));
  }

  get(key: Key): Uint8Array | undefined {
    return this.#storage.rows.get(key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return treeRows(this.#storage.rows.capture(), { start, end, ...options });
  }

  async write(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    assert(!this.#writing, "Only one write may run at a time");
    this.#writing = true;
    try {
      await this.#writeSlices(mutations, appliedIndex);
      this.#storage.appliedIndex = appliedIndex;
    } finally {
      this.#writing = false;
    }
  }

  async forgetInterruptedWrite(): Promise<void> {
    this.#storage.partialIndex = 0;
  }

  snapshot(): TreeSnapshot {
    return new MemorySnapshot(this.#storage);
  }

  stats(): BaseTreeStats {
    const { bytes, pinnedBytes, rows } = this.#storage;
    const bytesOnDisk = bytes + pinnedBytes;
    return { bytesOnDisk, bytesUsed: bytes, bytesReusable: 0, rows: rows.size };
  }

  async close(): Promise<void> {
    if (this.#storage.owner === this) this.#storage.owner = undefined;
  }

  async #writeSlices(mutations: Iterable<Mutation>, appliedIndex: LogIndex): Promise<void> {
    const iterator = mutations[Symbol.iterator]();
    let step = iterator.next();
    for (let slice = 0; slice === 0 || step.done !== true; slice++) {
      await this.#storage.faults.beforeSlice?.(slice);
      if (slice > 0) await new Promise<void>((resolve) => runOnNextLoopTick(resolve));
      this.#checkOwner();
      this.#storage.partialIndex = Math.max(this.#storage.partialIndex, appliedIndex);
      const rows = this.#storage.faults.sliceRows ?? sliceRows;
      for (let i = 0; i < rows && step.done !== true; i++) {
        this.#apply(step.value);
        step = iterator.next();
      }
    }
  }

  #checkOwner(): void {
    if (this.#storage.owner === this) return;
    throw new CronosError("CLOSED", "Cannot write to the memory tree: it is closed");
  }

  #apply(mutation: Mutation): void {
    const { rows } = this.#storage;
    if (mutation.kind === "deleteRange") {
      rows.deleteRange(mutation.start, mutation.end, this.#forget);
    } else if (mutation.kind === "delete") {
      rows.deleteRange(mutation.key, mutation.key + "\0", this.#forget);
    } else {
      const { key } = mutation;
      assert(key.length >= 1 && key.length <= keyBytesMax, "Key must have 1 to keyBytesMax bytes");
      // Copy the value, because it may be a small view that would keep a large buffer alive.
      const value = Buffer.from(mutation.value);
      const replaced = rows.set(key, value);
      const keyBytes = replaced === undefined ? key.length : 0;
      this.#storage.bytes += keyBytes + value.length - (replaced?.length ?? 0);
      this.#storage.replacedBytes += replaced?.length ?? 0;
    }
  }

  readonly #forget = (key: Key, value: Uint8Array): void => {
    this.#storage.bytes -= key.length + value.length;
    this.#storage.replacedBytes += key.length + value.length;
  };
}

class MemorySnapshot implements TreeSnapshot {
  #root: TreeNode<Uint8Array> | undefined;
  readonly #storage: MemoryTreeStorage;
  readonly #replacedBefore: number;

  constructor(storage: MemoryTreeStorage) {
    this.#root = storage.rows.capture();
    this.#storage = storage;
    this.#replacedBefore = storage.replacedBytes;
    storage.snapshots.add(this);
  }

  /** The size of the replaced rows that this snapshot keeps in memory. */
  get pinnedBytes(): number {
    return this.#storage.replacedBytes - this.#replacedBefore;
  }

  get(key: Key): Uint8Array | undefined {
    return treeGet(this.#held(), key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    return treeRows(this.#held(), { start, end, ...options });
  }

  release(): void {
    this.#root = undefined;
    this.#storage.snapshots.delete(this);
  }

  #held(): TreeNode<Uint8Array> {
    assert(this.#root !== undefined, "Snapshot must not be read after its release");
    return this.#root;
  }
}

interface RowsQuery extends RangeScanOptions {
  readonly start: Key;
  readonly end: Key | undefined;
}

function* treeRows(root: TreeNode<Uint8Array>, query: RowsQuery): IterableIterator<Row> {
  const { start, end, reverse = false } = query;
  let left = query.limit ?? Number.POSITIVE_INFINITY;
  const cursor = new TreeCursor(root);
  if (reverse) cursor.seekBefore(end);
  else cursor.seek(start);
  for (; left > 0 && cursor.key !== undefined && cursor.value !== undefined; left--) {
    const { key, value } = cursor;
    if (reverse ? key < start : end !== undefined && key >= end) return;
    yield [key, value];
    if (reverse) cursor.previous();
    else cursor.next();
  }
}
