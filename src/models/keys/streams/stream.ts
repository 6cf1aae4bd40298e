/**
 * The entries of one stream during one command. Each entry is a row under its id.
 *
 * Consecutive entries form blocks, which only exist as counts. A closed block is a row under its
 * last id; the open block is in the header. Trimming counts by blocks, and approximate trimming
 * removes only whole ones, so it usually reads nothing but the header.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { joinKey, compareKeys } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps, StepMeter, sortInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { withoutStops } from "../../../store/tombstone-limited-scan.ts";
import { CollectionKeyHandle } from "../collection.ts";
import { keyTypeCodes } from "../header.ts";
import type { SteppedTransaction } from "../hidden-collections.ts";
import type { KeyOperationContext } from "../keys.ts";
import { ResultSizeLimiter } from "../result-limit.ts";
import {
  adjacentStreamId,
  fullStreamIdRange,
  highestStreamId,
  lowestStreamId,
} from "./stream-id.ts";
import type { StreamIdRange, StreamId } from "./stream-id.ts";
import {
  decodeEntryFields,
  decodeStreamState,
  encodeStreamState,
  putEntryFields,
  scanRowsInIdRange,
} from "./stream-rows.ts";
import type { StreamState } from "./stream-rows.ts";

export const BLOCK_ENTRIES_DEFAULT = 100;
export const BLOCK_ENTRIES_MAX = 10_000;
/**
 * The limit on a block's field names and values. It bounds the extra data that approximate trimming
 * keeps.
 */
const BLOCK_BYTES = 4096;
/**
 * Up to this many rows are deleted singly, because range deletes slow down all reads until the next
 * flush.
 */
const POINT_DELETES_MAX = 64;
/** The work of handling a field name or value, as a size for StepMeter. */
const FIELD_WORK_BYTES = 64;
const type = keyTypeCodes.stream;

export interface StreamEntry {
  readonly id: StreamId;
  /** Alternating field names and values, or undefined for a pending entry that was deleted. */
  readonly fields: readonly Uint8Array[] | undefined;
}

/** Entries beyond `maxLength` and entries below `minId` are removed, oldest first. */
export interface StreamTrimOptions {
  readonly maxLength: number;
  readonly minId: StreamId;
  readonly isApproximate: boolean;
  /** The maximum number of entries to remove. It is Infinity for an exact trim. */
  readonly limit: number;
}

interface Block {
  readonly lastId: StreamId;
  readonly count: number;
  readonly isOpen: boolean;
}

export class Stream {
  /** Whether RESTORE is building the stream, so that its groups and deliveries are new data. */
  isRestored = false;
  readonly view: ReadView;
  readonly state: StreamState;
  /** The wall-clock time of the command, in Unix ms. */
  readonly now: number;
  readonly #collection: CollectionKeyHandle;
  readonly #entries: Key;
  readonly #blocks: Key;
  #isHidden = false;

  /** Opens a stream for reading. Returns undefined if the key does not exist. Throws WRONGTYPE. */
  static read(view: ReadView, keys: KeyOperationContext, key: Key): Stream | undefined {
    const collection = CollectionKeyHandle.read(view, keys, { key, type });
    return collection && new Stream(view, collection, keys.now);
  }

  static find(tx: Transaction, keys: KeyOperationContext, key: Key): Stream | undefined {
    const collection = CollectionKeyHandle.find(tx, keys, { key, type });
    return collection && new Stream(tx, collection, keys.now);
  }

  static open(tx: Transaction, keys: KeyOperationContext, key: Key): Stream {
    return new Stream(tx, CollectionKeyHandle.open(tx, keys, { key, type }), keys.now);
  }

  /** Starts a stream that no key refers to until reveal(). Before that, save() writes nothing. */
  static hidden(tx: SteppedTransaction, keys: KeyOperationContext, key: Key): Stream {
    const stream = new Stream(tx, CollectionKeyHandle.hidden(tx, keys, { key, type }), keys.now);
    stream.#isHidden = true;
    return stream;
  }

  private constructor(view: ReadView, collection: CollectionKeyHandle, now: number) {
    this.view = view;
    this.state = decodeStreamState(collection.state);
    this.now = now;
    this.#collection = collection;
    this.#entries = `${collection.prefix}e`;
    this.#blocks = `${collection.prefix}b`;
  }

  get length(): number {
    return this.#collection.count;
  }

  get prefix(): Key {
    return this.#collection.prefix;
  }

  get(id: StreamId, limit: ResultSizeLimiter): StreamEntry {
    const row = this.view.get(this.#entries + id);
    return { id, fields: row && fieldsOf(row, limit) };
  }

  has(id: StreamId): boolean {
    return this.view.get(this.#entries + id) !== undefined;
  }

  /**
   * Yields the entries of a range, and counts them against `limit`. It yields undefined among many
   * deleted rows.
   */
  *range(
    range: StreamIdRange,
    limit = new ResultSizeLimiter(),
  ): Generator<StreamEntry | undefined, void> {
    if (this.length === 0 || range.start > this.state.lastId) return;
    for (const row of scanRowsInIdRange(this.view, this.#entries, range))
      yield row && { id: row[0], fields: fieldsOf(row[1], limit) };
  }

  after(id: StreamId, count: number, limit?: ResultSizeLimiter): Iterable<StreamEntry | undefined> {
    const start = adjacentStreamId(id, 1);
    return start === undefined ? [] : this.range({ start, end: highestStreamId, count }, limit);
  }

  *lastEntry(): Steps<StreamEntry | undefined> {
    const range = { ...fullStreamIdRange, count: 1, reverse: true };
    const [last] = yield* withoutStops(this.range(range));
    return last;
  }

  /** Appends an entry, whose id must be greater than the stream's last id. */
  append(
    tx: Transaction,
    { id, fields = [] }: StreamEntry,
    blockEntries = BLOCK_ENTRIES_DEFAULT,
  ): void {
    const { state } = this;
    let bytes = 0;
    for (const field of fields) bytes += field.length;
    const isFull = state.openAdded >= blockEntries || state.openBytes + bytes > BLOCK_BYTES;
    if (isFull && state.openCount > 0) {
      const { lastId, openCount: count } = state;
      this.#putBlock(tx, { lastId, count, isOpen: false });
      this.#putBlock(tx, { lastId, count: 0, isOpen: true });
      if (state.headCount === 0) {
        state.headLastId = lastId;
        state.headCount = count;
      }
    }
    putEntryFields(tx, joinKey(this.#entries, id), fields);
    if (this.#collection.count++ === 0) state.firstId = id;
    state.lastId = id;
    state.openCount++;
    state.openAdded++;
    state.openBytes = Math.min(state.openBytes + bytes, BLOCK_BYTES);
    state.entriesAdded++;
  }

  /** Deletes entries. Returns how many existed. */
  *delete(tx: Transaction, ids: readonly StreamId[]): Steps<number> {
    const { state, length } = this;
    const meter = new StepMeter();
    let block: Block | undefined;
    // In order, each block is read and written only once.
    for (const id of yield* sortInSteps([...ids], compareKeys)) {
      if (meter.add(0)) yield;
      if (!this.has(id)) continue;
      if (block !== undefined && id > block.lastId) {
        yield* this.#putThinnedBlock(tx, block);
        block = undefined;
        yield;
      }
      if (block === undefined) [block] = this.#blocksFrom(id);
      if (block === undefined) continue;
      tx.delete(this.#entries + id);
      this.#collection.count--;
      block = { ...block, count: block.count - 1 };
      if (id > state.maxDeletedId) state.maxDeletedId = id;
    }
    if (block !== undefined) yield* this.#putThinnedBlock(tx, block);
    return length - this.length;
  }

  /** Removes the oldest entries as `trim` specifies. Returns how many were removed. */
  *trim(tx: Transaction, trim: StreamTrimOptions): Steps<number> {
    const { state, length } = this;
    const head = this.#head();
    if (length > 0 && this.#isTrimmed(head, trim, 0)) yield* this.#trimBlocks(tx, trim);
    const hasMore = this.length > trim.maxLength || (this.length > 0 && state.firstId < trim.minId);
    if (hasMore && !trim.isApproximate) yield* this.#trimHead(tx, trim);
    return length - this.length;
  }

  /** Sets the stream's last id, which must not be less than the id of its last entry. */
  setLastId(tx: Transaction, id: StreamId): void {
    // Make a closed block that ends above `id` end at `id`, because new entries must fall into the
    // open block.
    const [block] = this.#blocksFrom(id);
    if (block?.isOpen === false) {
      this.#putBlock(tx, { ...block, count: 0 });
      this.#putBlock(tx, { ...block, lastId: id });
      this.#readHead();
    }
    this.state.lastId = id;
  }

  /** Writes the stream's header and queues the keyspace notification. */
  save(tx: Transaction, event: string | undefined): void {
    if (this.#isHidden) return;
    this.#collection.state = encodeStreamState(this.state);
    this.#collection.save(tx, event);
  }

  /** Replaces the key with a hidden stream. */
  reveal(tx: Transaction, event: string): void {
    this.#isHidden = false;
    this.#collection.removeOldValue(tx);
    this.save(tx, event);
  }

  /**
   * Returns whether the trim removes this whole block, given that it removes `removed` earlier
   * entries.
   */
  #isTrimmed({ lastId, count }: Block, trim: StreamTrimOptions, removed: number): boolean {
    if (removed + count > trim.limit) return false;
    return this.length - removed - count >= trim.maxLength || lastId < trim.minId;
  }

  *#trimBlocks(tx: Transaction, trim: StreamTrimOptions): Steps<void> {
    const { state } = this;
    const meter = new StepMeter();
    let last = this.#head();
    let removed = 0;
    for (const block of this.#blocksFrom(state.firstId)) {
      if (!this.#isTrimmed(block, trim, removed)) break;
      removed += block.count;
      last = block;
      if (meter.add(0)) yield;
    }
    const end = `${last.lastId}\0`;
    const [next] = yield* this.#idsFrom(end, 1);
    // End the deleted range where the next trim's range will start, so that the store can merge
    // them.
    const entriesEnd = this.#entries + (next ?? end);
    if (removed > POINT_DELETES_MAX) tx.deleteRange(this.#entries + state.firstId, entriesEnd);
    else
      for (const id of yield* this.#idsFrom(state.firstId, removed)) tx.delete(this.#entries + id);
    if (removed > last.count) tx.deleteRange(this.#blocks + state.firstId, this.#blocks + end);
    this.#putBlock(tx, { ...last, count: 0 });
    this.#collection.count -= removed;
    state.firstId = next ?? lowestStreamId;
    this.#readHead();
  }

  /** Removes single entries of the first block. */
  *#trimHead(tx: Transaction, { maxLength, minId }: StreamTrimOptions): Steps<void> {
    const { state } = this;
    const head = this.#head();
    const ids: StreamId[] = [];
    const range = { start: state.firstId, end: highestStreamId, count: head.count + 1 };
    state.firstId = lowestStreamId;
    const meter = new StepMeter();
    for (const row of scanRowsInIdRange(this.view, this.#entries, range)) {
      if (meter.add(0)) yield;
      if (row === undefined) continue;
      const [id] = row;
      if (this.length - ids.length <= maxLength && id >= minId) {
        state.firstId = id;
        break;
      }
      ids.push(id);
    }
    for (const id of ids) tx.delete(this.#entries + id);
    this.#collection.count -= ids.length;
    this.#putBlock(tx, { ...head, count: head.count - ids.length });
    if (ids.length === head.count) this.#readHead();
    else if (!head.isOpen) state.headCount -= ids.length;
  }

  /** Stores a block from which entries were deleted, and updates the start of the stream. */
  *#putThinnedBlock(tx: Transaction, block: Block): Steps<void> {
    const { state } = this;
    const isHead = block.lastId <= this.#head().lastId;
    this.#putBlock(tx, block);
    if (!isHead) return;
    if (!this.has(state.firstId))
      state.firstId = (yield* this.#idsFrom(state.firstId, 1))[0] ?? lowestStreamId;
    if (!block.isOpen) this.#readHead();
  }

  *#idsFrom(start: Key, count: number): Steps<StreamId[]> {
    const rows = scanRowsInIdRange(this.view, this.#entries, {
      start,
      end: highestStreamId,
      count,
    });
    return (yield* withoutStops(rows)).map(([id]) => id);
  }

  /** Yields the blocks in order, starting with the block that contains the id `start`. */
  *#blocksFrom(start: StreamId): Generator<Block, void> {
    for (const row of scanRowsInIdRange(this.view, this.#blocks, { ...fullStreamIdRange, start })) {
      // A block stands for many entries, so deleted blocks are too few to need a pause.
      if (row === undefined) continue;
      yield { lastId: row[0], count: asBuffer(row[1]).readUInt16LE(), isOpen: false };
    }
    const { lastId, openCount: count } = this.state;
    if (count > 0) yield { lastId, count, isOpen: true };
  }

  #head(): Block {
    const { headLastId, headCount, lastId, openCount } = this.state;
    if (headCount > 0) return { lastId: headLastId, count: headCount, isOpen: false };
    return { lastId, count: openCount, isOpen: true };
  }

  #readHead(): void {
    const [head] = this.#blocksFrom(this.state.firstId);
    this.state.headLastId = head?.isOpen === false ? head.lastId : lowestStreamId;
    this.state.headCount = head?.isOpen === false ? head.count : 0;
  }

  #putBlock(tx: Transaction, { lastId, count, isOpen }: Block): void {
    if (isOpen) {
      this.state.openCount = count;
      if (count === 0) this.state.openAdded = this.state.openBytes = 0;
    } else if (count === 0) tx.delete(this.#blocks + lastId);
    else tx.reserve(this.#blocks + lastId, 2).writeUInt16LE(count);
  }
}

export function* collectStreamEntries(
  entries: Iterable<StreamEntry | undefined>,
): Steps<StreamEntry[]> {
  const list: StreamEntry[] = [];
  yield* forEachInSteps(entries, (entry) => {
    if (entry === undefined) return 0;
    list.push(entry);
    return streamEntryBytes(entry);
  });
  return list;
}

/** Returns the size of an entry for StepMeter. */
export function streamEntryBytes({ fields = [] }: StreamEntry): number {
  let bytes = 0;
  for (const field of fields) bytes += FIELD_WORK_BYTES + field.length;
  return bytes;
}

function fieldsOf(row: Uint8Array, limit: ResultSizeLimiter): readonly Uint8Array[] {
  const fields = decodeEntryFields(row);
  for (const field of fields) limit.add(field.length);
  return fields;
}
