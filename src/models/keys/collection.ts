/**
 * The common storage of lists, sets, sorted sets and streams. The header has a count, an id and
 * type-specific state, and the elements are rows under that id. RENAME therefore moves only the
 * header, and DEL deletes one range.
 *
 * Invariant: every read of a collection reads its header, and every change writes it. The header
 * therefore stands for the whole key in conflicts, WATCH, locks and blocking commands.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { ConflictCheckedView, Transaction } from "../../shard/transaction.ts";
import {
  headerBodyOffset,
  COLLECTION_HEADER_BYTES,
  elementCountFromHeader,
  collectionIdFromHeader,
  writeCollectionCountAndId,
} from "./header.ts";
import type { KeyAndType, KeyType } from "./header.ts";
import { keyTypeInfo } from "./key-types.ts";
import {
  notifyKeyChanged,
  findHeaderForWrite,
  putHeaderReturningRow,
  readHeaderAndRecordHit,
  removeHeader,
  removeKey,
  requireKeyType,
} from "./keys.ts";
import type { KeyOperationContext } from "./keys.ts";
import type { SteppedTransaction } from "./hidden-collections.ts";

const noBytes = Buffer.alloc(0);

/**
 * A handle on one collection for one command. Two handles on a key do not see each other's changes.
 */
export class CollectionKeyHandle {
  readonly key: Key;
  readonly type: KeyType;
  /** The prefix of the collection's row keys. The type may append up to 1,880 bytes. */
  readonly prefix: Key;
  /** Number of elements. */
  count: number;
  /** The type's part of the header; empty for a new key. Replace it; do not write into it. */
  state: Buffer;
  readonly #keys: KeyOperationContext;
  readonly #id: Key;
  #header: Uint8Array | undefined;

  /**
   * Opens a collection for reading. Returns undefined if the key does not exist. Throws WRONGTYPE.
   */
  static read(
    view: ConflictCheckedView,
    keys: KeyOperationContext,
    which: KeyAndType,
  ): CollectionKeyHandle | undefined {
    const header = readHeaderAndRecordHit(view, keys, which.key);
    return header && new CollectionKeyHandle(keys, which, header);
  }

  /**
   * Opens a collection for writing. Returns undefined if the key does not exist. Throws WRONGTYPE.
   */
  static find(
    tx: Transaction,
    keys: KeyOperationContext,
    which: KeyAndType,
  ): CollectionKeyHandle | undefined {
    const header = findHeaderForWrite(tx, keys, which.key);
    return header && new CollectionKeyHandle(keys, which, header);
  }

  /** Opens a collection for writing, or starts a new one, which is stored only by save(). */
  static open(tx: Transaction, keys: KeyOperationContext, which: KeyAndType): CollectionKeyHandle {
    return new CollectionKeyHandle(keys, which, findHeaderForWrite(tx, keys, which.key));
  }

  /**
   * Starts a collection that no key refers to yet. To store it, call removeOldValue() and then
   * save().
   */
  static hidden(
    tx: SteppedTransaction,
    keys: KeyOperationContext,
    which: KeyAndType,
  ): CollectionKeyHandle {
    const collection = new CollectionKeyHandle(keys, which, undefined);
    tx.hide?.(collection.prefix);
    return collection;
  }

  private constructor(
    keys: KeyOperationContext,
    which: KeyAndType,
    header: Uint8Array | undefined,
  ) {
    requireKeyType(header, which.type);
    this.key = which.key;
    this.type = which.type;
    this.#keys = keys;
    this.#header = header;
    this.#id = header === undefined ? keys.watcher.newId() : collectionIdFromHeader(header);
    this.prefix = keys.space.elements + this.#id;
    this.count = header === undefined ? 0 : elementCountFromHeader(header);
    this.state = header === undefined ? noBytes : stateFromHeader(header);
  }

  get isNew(): boolean {
    return this.#header === undefined;
  }

  /** Removes any existing key of a hidden collection's name, without a notification. */
  removeOldValue(tx: Transaction): void {
    const row = findHeaderForWrite(tx, this.#keys, this.key);
    if (row !== undefined) removeKey(tx, this.#keys, { key: this.key, row });
  }

  /**
   * Starts a hidden collection whose save() replaces the elements of this one, and keeps its
   * expiry. The caller must clear() this collection in the same step.
   */
  successor(tx: SteppedTransaction): CollectionKeyHandle {
    const next = CollectionKeyHandle.hidden(tx, this.#keys, this);
    next.#header = this.#header;
    return next;
  }

  /** Deletes all rows of the collection except its header. */
  clear(tx: Transaction): void {
    tx.deleteRange(this.prefix, keyAfterPrefix(this.prefix));
    this.count = 0;
  }

  /**
   * Writes the header and queues the keyspace notification. An empty collection's header is removed
   * instead. The caller must already have deleted the element rows, because a range delete for each
   * emptied queue would slow down all reads.
   */
  save(tx: Transaction, event: string | undefined): void {
    const { key, type, count, state } = this;
    const keys = this.#keys;
    const before = this.#header;
    if (before !== undefined && count < elementCountFromHeader(before)) tx.consume(0);
    const stays = count > 0 || keyTypeInfo(type).mayBeEmpty === true;
    if (stays) {
      const bodyBytes = COLLECTION_HEADER_BYTES + state.length;
      const row = putHeaderReturningRow(tx, keys, { key, type, expiry: "keep", before, bodyBytes });
      writeCollectionCountAndId(row, count, this.#id);
      if (state.length > 0) row.set(state, row.length - state.length);
      this.#header = row;
      // If removing elements enlarged the header, use reserved space, so that removals work on a
      // full disk.
      const isLarger = before !== undefined && row.length > before.length;
      if (isLarger && count < elementCountFromHeader(before))
        tx.useReserve(row.length - before.length);
    } else {
      if (before === undefined) return;
      removeHeader(tx, keys, { key, row: before });
      this.#header = undefined;
    }
    if (event !== undefined) notifyKeyChanged(tx, keys, { event, key });
    if (!stays) notifyKeyChanged(tx, keys, { event: "del", key });
  }
}

function stateFromHeader(header: Uint8Array): Buffer {
  const start = headerBodyOffset(header) + COLLECTION_HEADER_BYTES;
  return start < header.length ? asBuffer(header).subarray(start) : noBytes;
}
