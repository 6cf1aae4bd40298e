/**
 * The rows of a memtable in all their versions, without an object per row.
 *
 *   state     version, address, length (or one of the markers below)
 *   keys      for each key: its newest state, then the key
 *   history   for each write: the state that it replaced, then the key's id
 *
 * The version of a write is the position of its last word in the history. So a snapshot is one
 * number, and a reader follows a key's versions back until it finds one that is old enough.
 * A large range deletion has one history entry, with the id 0, and marks its keys (sweep-marks.ts).
 */
import { packedWordCount } from "../packed-key.ts";
import type { PackedKey } from "../packed-key.ts";
import { prefetchSink } from "../prefetch.ts";
import type { ValueSearch } from "../value-search.ts";
import { SortedKeyIndex } from "./sorted-key-index.ts";
import { KeyHashTable } from "./key-hash-table.ts";
import { SweepMarks } from "./sweep-marks.ts";
import { ValueArena } from "./value-arena.ts";
import { GrowableInt32Array } from "./growable-int32-array.ts";

/**
 * A row's state is three 32-bit words: its version, and its value's address and length. These are
 * their offsets from a key id in the key list, or from a version in the history array.
 */
const VERSION = -3;
const ADDRESS = -2;
const LENGTH = -1;
const STATE_WORDS = 3;

/** Stored in place of the value's length when a key is deleted. */
export const DELETED_ROW_MARKER = -1;
/**
 * Stored in place of the value's length when a range deletion has removed the key. It reads like
 * DELETED_ROW_MARKER, but a flush skips the key, because it writes the range deletion itself.
 */
const RANGE_DELETED_ROW_MARKER = -2;
/** The marker for a key that had not been written yet at the version being read. */
export const UNWRITTEN_ROW_MARKER = -3;

/**
 * If a reader has to step back through more than this many versions of a key to find the one that
 * it sees, it caches the result.
 */
const FOLLOWED_MAX = 32;
const SWEEP_BATCH_KEYS = 256;

/** The estimated overhead of a row in the base tree, in addition to its key and value. */
export const rowOverheadBytes = 64;

/** A reader of the rows as of one version. */
export interface VersionedReadState {
  readonly version: number;
  /**
   * Maps the id of a frequently overwritten key to the history entry with the state that this
   * reader sees.
   */
  shortcuts: Map<number, number> | undefined;
}

export class VersionedRows {
  readonly keys: KeyHashTable;
  readonly order: SortedKeyIndex;
  /** The estimated size of the rows that a flush would write. */
  rowBytes = 0;
  readonly #history: GrowableInt32Array;
  readonly #values: ValueArena;
  #sweeps: SweepMarks | undefined;
  /**
   * The newest version that a snapshot may read. No snapshot sees values written after it, so those
   * can be overwritten without a history entry.
   */
  #pinned: number;
  /** The value address that the last call of lengthOf() found. */
  #address = 0;

  /** Creates an empty set of rows, or the start of a copy that copyFor() completes. */
  constructor(original?: VersionedRows) {
    this.keys = new KeyHashTable(original?.keys);
    this.order = new SortedKeyIndex(this.keys.list, original?.order);
    this.#history = new GrowableInt32Array(original && original.#history);
    this.#values = new ValueArena(original && original.#values);
    this.#pinned = this.version;
  }

  /** Memory in use. */
  get bytes(): number {
    if (this.keys.count === 0) return 0;
    const versionBytes = this.#history.bytes + (this.#sweeps?.bytes ?? 0);
    return this.keys.bytes + this.order.nodes.bytes + versionBytes + this.#values.bytes;
  }

  get version(): number {
    return this.#history.length - 1;
  }

  /** Returns the current version and keeps it readable from now on. */
  pin(): number {
    return (this.#pinned = this.version);
  }

  /** Allocates memory for more rows, whose keys have `keyBytes` on average. */
  reserve({ rows, keyBytes }: { readonly rows: number; readonly keyBytes: number }): void {
    this.keys.reserve(rows, STATE_WORDS + packedWordCount(keyBytes));
    this.order.reserve(rows);
    this.#history.reserve(rows * (STATE_WORDS + 1));
  }

  /** Returns the key's id, and adds the key first if it is new. */
  idFor(key: PackedKey): number {
    const found = this.keys.find(key);
    if (found !== 0) return found;
    const id = this.keys.add(key, STATE_WORDS);
    this.keys.list.words[id + LENGTH] = UNWRITTEN_ROW_MARKER;
    this.order.add(key, id);
    return id;
  }

  put(id: number, value: Uint8Array): void {
    this.#write(id, value.length, this.#values.add(value));
  }

  delete(id: number): void {
    this.#write(id, DELETED_ROW_MARKER, 0);
  }

  /** Removes a key's entry for a range deletion. Returns false if it has none. */
  sweep(id: number): boolean {
    if (this.lengthOf(id) < DELETED_ROW_MARKER) return false;
    this.#write(id, RANGE_DELETED_ROW_MARKER, 0);
    return true;
  }

  /** Works like sweep() for all remaining keys of a cursor, and returns the id of the last. */
  sweepMany(cursor: { take(ids: Int32Array): number }): number {
    this.#history.append(STATE_WORDS + 1);
    const marks = (this.#sweeps ??= new SweepMarks());
    // The pin gives each later write a version after that of the sweep.
    const canMark = marks.begin({ version: this.pin(), idsEnd: this.keys.list.length });
    const ids = new Int32Array(SWEEP_BATCH_KEYS);
    let id = 0;
    for (let count = cursor.take(ids); count > 0; count = cursor.take(ids)) {
      for (let at = 0; at < count; at++) {
        id = ids[at] as number;
        if (!canMark || !marks.add(id)) this.sweep(id);
      }
    }
    if (!canMark) return id;
    // The rows are measured in a second pass, because in key order each would be a cache miss.
    const { words } = this.keys.list;
    this.rowBytes -= marks.sum((at) => rowSize(words[at] as number, words[at + LENGTH] as number));
    return id;
  }

  /**
   * Returns the length of a key's value as of the reader's version, or a negative marker if the key
   * is deleted or not yet written. Without a reader, it uses the newest version.
   */
  lengthOf(id: number, reader?: VersionedReadState): number {
    let { words } = this.keys.list;
    let at = id;
    if (reader !== undefined && (words[id + VERSION] as number) > reader.version) {
      at = this.#replacedAt(id, reader);
      words = this.#history.words;
    }
    if (this.#sweeps !== undefined) {
      const sweptAt = this.#sweeps.versionOf(id);
      const isSeen = reader === undefined || sweptAt <= reader.version;
      if (isSeen && sweptAt > (words[at + VERSION] as number)) return RANGE_DELETED_ROW_MARKER;
    }
    this.#address = words[at + ADDRESS] as number;
    return words[at + LENGTH] as number;
  }

  /**
   * Returns the value that the preceding call of lengthOf() found. `length` is the result of that
   * call.
   */
  valueFound(length: number): Uint8Array {
    return this.#values.get(this.#address, length);
  }

  /** Whether the reader sees a value for the key, and that value cannot match. */
  isMismatch(id: number, reader: VersionedReadState, search: ValueSearch): boolean {
    const length = this.lengthOf(id, reader);
    return length >= 0 && !this.#values.mayMatch(this.#address, length, search);
  }

  prefetch(ids: readonly number[]): void {
    const { words } = this.keys.list;
    const values = this.#values;
    let sum = 0;
    for (const id of ids) sum ^= words[id + VERSION] as number;
    for (const id of ids) {
      sum ^= words[id + ((words[id] as number) >> 2)] as number;
      sum ^= values.touch(words[id + ADDRESS] as number, words[id + LENGTH] as number);
    }
    prefetchSink.sum = sum & 1;
  }

  writesSince(version: number): number {
    return (this.version - version) / (STATE_WORDS + 1);
  }

  /** Calls `visit` with the key id of each write after a version. */
  eachWriteSince(version: number, visit: (id: number) => void): void {
    for (let at = this.version; at > version; at -= STATE_WORDS + 1) {
      const id = this.#history.words[at] as number;
      if (id !== 0) visit(id);
    }
  }

  /** Returns a copy that is rolled back to the reader's version, which had these `rowBytes`. */
  copyFor(reader: VersionedReadState, rowBytes: number): VersionedRows {
    const copy = new VersionedRows(this);
    copy.rowBytes = rowBytes;
    copy.#sweeps = this.#sweeps?.copyAt(reader.version);
    this.eachWriteSince(reader.version, (id) => {
      const length = this.lengthOf(id, reader);
      copy.#setState(id, length, this.#address);
    });
    return copy;
  }

  #replacedAt(id: number, reader: VersionedReadState): number {
    const { words } = this.#history;
    let at = reader.shortcuts?.get(id) ?? (this.keys.list.words[id + VERSION] as number);
    let followed = 0;
    for (; (words[at + VERSION] as number) > reader.version; followed++) {
      at = words[at + VERSION] as number;
    }
    if (followed > FOLLOWED_MAX) (reader.shortcuts ??= new Map()).set(id, at);
    return at;
  }

  /** Whether a mark hides the key's newest state. */
  #isSwept(id: number): boolean {
    if (this.#sweeps === undefined) return false;
    return this.#sweeps.versionOf(id) > (this.keys.list.words[id + VERSION] as number);
  }

  #write(id: number, length: number, address: number): void {
    const { words } = this.keys.list;
    const keyBytes = words[id] as number;
    const before = this.#isSwept(id) ? 0 : rowSize(keyBytes, words[id + LENGTH] as number);
    this.rowBytes += rowSize(keyBytes, length) - before;
    if ((words[id + VERSION] as number) <= this.#pinned) {
      const version = this.#history.append(STATE_WORDS + 1) + STATE_WORDS;
      const history = this.#history.words;
      history[version + VERSION] = words[id + VERSION] as number;
      history[version + ADDRESS] = words[id + ADDRESS] as number;
      history[version + LENGTH] = words[id + LENGTH] as number;
      history[version] = id;
      words[id + VERSION] = version;
    }
    this.#setState(id, length, address);
  }

  #setState(id: number, length: number, address: number): void {
    const { words } = this.keys.list;
    words[id + ADDRESS] = address;
    words[id + LENGTH] = length;
  }
}

function rowSize(keyBytes: number, length: number): number {
  return length < DELETED_ROW_MARKER ? 0 : rowOverheadBytes + keyBytes + Math.max(0, length);
}
