/**
 * The rows of a memtable in all their versions, without an object per row.
 *
 *   state     version, address, length (or one of the markers below)
 *   keys      for each key: its newest state, then the key
 *   history   for each write: the state that it replaced, then the key's id
 *
 * The version of a write is the position of its last word in the history. So a snapshot is one
 * number, and a reader follows a key's versions back until it finds one that is old enough.
 */
import type { PackedKey } from "../packed-key.ts";
import { prefetched } from "../prefetch.ts";
import { KeyOrder } from "./key-order.ts";
import { KeyTable } from "./key-table.ts";
import { ValueArena } from "./value-arena.ts";
import { WordList } from "./word-list.ts";

/** The words of a state, relative to the key's id or to the version. */
const VERSION = -3;
const ADDRESS = -2;
const LENGTH = -1;
const STATE_WORDS = 3;

/** The key was deleted. */
export const DELETED = -1;
/** A deleted range has removed it: as DELETED, but the flush need not mention the key. */
export const SWEPT = -2;
/** It had not been written yet. */
export const UNWRITTEN = -3;

/** Versions that a reader follows before it remembers the result. */
const FOLLOWED_MAX = 32;

/** What a row is assumed to need in the base tree beside its key and value. */
export const rowOverheadBytes = 64;

/** The state at one version. */
export interface RowsReader {
  readonly version: number;
  /** For keys that were written very often since: the write that replaced the reader's state. */
  shortcuts: Map<number, number> | undefined;
}

export class VersionedRows {
  readonly keys: KeyTable;
  readonly order: KeyOrder;
  /** Size of what a flush would write. */
  rowBytes: number;
  readonly #history: WordList;
  readonly #values: ValueArena;
  /** No reader needs a state that was both written and replaced after this version. */
  #pinned: number;
  /** Of the state that lengthOf() has found. */
  #address = 0;

  /** No rows, or a copy. */
  constructor(original?: VersionedRows) {
    this.keys = new KeyTable(original?.keys);
    this.order = new KeyOrder(this.keys.list, original?.order);
    this.rowBytes = original?.rowBytes ?? 0;
    this.#history = new WordList(original && original.#history);
    this.#values = new ValueArena(original && original.#values);
    this.#pinned = this.version;
  }

  /** Memory in use. */
  get bytes(): number {
    if (this.keys.count === 0) return 0;
    return this.keys.bytes + this.order.nodes.bytes + this.#history.bytes + this.#values.bytes;
  }

  get version(): number {
    return this.#history.length - 1;
  }

  /** The newest version, which stays readable from now on. */
  pin(): number {
    return (this.#pinned = this.version);
  }

  /** The key's id; a new key is added. */
  idFor(key: PackedKey): number {
    const found = this.keys.find(key);
    if (found !== 0) return found;
    const id = this.keys.add(key, STATE_WORDS);
    this.keys.list.words[id + LENGTH] = UNWRITTEN;
    this.order.add(key, id);
    return id;
  }

  put(id: number, value: Uint8Array): void {
    this.#write(id, value.length, this.#values.add(value));
  }

  mark(id: number, marker: typeof DELETED | typeof SWEPT): void {
    this.#write(id, marker, 0);
  }

  /** The length of a key's value, or a marker; without a reader in the newest state. */
  lengthOf(id: number, reader?: RowsReader): number {
    let { words } = this.keys.list;
    let at = id;
    if (reader !== undefined && (words[id + VERSION] as number) > reader.version) {
      at = this.#replacedAt(id, reader);
      words = this.#history.words;
    }
    this.#address = words[at + ADDRESS] as number;
    return words[at + LENGTH] as number;
  }

  /** The value for which lengthOf() has just returned this length. */
  valueFound(length: number): Uint8Array {
    return this.#values.get(this.#address, length);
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
    prefetched.sum = sum & 1;
  }

  writesSince(version: number): number {
    return (this.version - version) / (STATE_WORDS + 1);
  }

  /** Calls `visit` with the key id of each write after a version. */
  eachWriteSince(version: number, visit: (id: number) => void): void {
    for (let at = this.version; at > version; at -= STATE_WORDS + 1) {
      visit(this.#history.words[at] as number);
    }
  }

  /** A copy whose newest state is the reader's. */
  copyFor(reader: RowsReader): VersionedRows {
    const copy = new VersionedRows(this);
    this.eachWriteSince(reader.version, (id) => {
      const length = this.lengthOf(id, reader);
      copy.#setState(id, length, this.#address);
    });
    return copy;
  }

  #replacedAt(id: number, reader: RowsReader): number {
    const { words } = this.#history;
    let at = reader.shortcuts?.get(id) ?? (this.keys.list.words[id + VERSION] as number);
    let followed = 0;
    for (; (words[at + VERSION] as number) > reader.version; followed++) {
      at = words[at + VERSION] as number;
    }
    if (followed > FOLLOWED_MAX) (reader.shortcuts ??= new Map()).set(id, at);
    return at;
  }

  #write(id: number, length: number, address: number): void {
    const { words } = this.keys.list;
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
    const keyBytes = words[id] as number;
    this.rowBytes += rowSize(keyBytes, length) - rowSize(keyBytes, words[id + LENGTH] as number);
    words[id + ADDRESS] = address;
    words[id + LENGTH] = length;
  }
}

function rowSize(keyBytes: number, length: number): number {
  return length < DELETED ? 0 : rowOverheadBytes + keyBytes + Math.max(0, length);
}
