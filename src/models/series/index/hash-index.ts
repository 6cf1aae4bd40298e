/**
 * Maps the hash of a series' tags to the series id. Hashes are stored in buckets by their leading
 * bits. New hashes accumulate in memory and in one row per operation, and are merged into the
 * buckets in bulk, so that a new series costs a few bytes rather than a row.
 *
 *   new series ─▶ table in memory, row of the operation ── mergeStep() ──▶ buckets
 *
 *   row       key after "Si" + kind     value
 *   bucket    lowest hash u32           entries: hash u32, measurement u32, series u32
 *   new       sequence u32              entries, as above; the top bit of the measurement marks a
 *                                       deleted series
 *   layout                              the bucket boundaries and the merge progress (Layout)
 *
 * An entry may refer to a deleted series or appear twice, so a lookup also compares the tags. A
 * merge walks the buckets in operations of bounded size, and resumes after a crash. It also builds
 * the Bloom filter, without which every new series would cost a read.
 */
import {
  addToBloomFilter,
  bloomFilterMayContain,
  bloomFilterWordCount,
} from "../../../base/bloom-filter.ts";
import type { Key } from "../../../base/key.ts";
import { readKeyU32 } from "../../../base/key.ts";
import { mixBits } from "../../../base/mix-bits.ts";
import { finishSteps, forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { BYTES_PER_HASH_ENTRY, WORDS_PER_HASH_ENTRY, SeriesHashTable } from "./hash-table.ts";
import type { HashedSeries, SeriesMatcher } from "./hash-table.ts";
import { putUint32Array, readUint32Array } from "../columns/index-bytes.ts";
import {
  hashBucketKey,
  hashIndexLayoutKey,
  unmergedHashesKey,
  unmergedHashesPrefix,
  prefixUpperBound,
} from "./index-rows.ts";

/** A merge starts when the new hashes reach MERGE_MIN and 1/MERGE_PART of the stored hashes. */
const MERGE_MIN = 128 * 1024;
const MERGE_PART = 16;
/** A merge also starts when it would drop DEAD_MIN entries and 1/DEAD_PART of all entries. */
const DEAD_MIN = 512;
const DEAD_PART = 2;
/** The maximum average number of entries per bucket after a merge. */
const BUCKET_ENTRIES = 384;
/** The Bloom filter's bits per entry. About one in 250 lookups of a missing hash costs a read. */
const FILTER_BITS = 12;
/** The number of entries that one merge operation processes. */
const STEP_ENTRIES = 24 * 1024;
const DELETED_FLAG = 0x80000000;

interface Layout {
  /** The number of hash bits that select a bucket. Buckets before `done` already use `nextBits`. */
  readonly bits: number;
  readonly nextBits: number;
  readonly done: number;
  /** The current merge covers the new-hash rows below this sequence number. It is 0 when idle. */
  readonly until: number;
  /** The total number of entries in the buckets. */
  readonly count: number;
}

const emptyLayout: Layout = { bits: 0, nextBits: 0, done: 0, until: 0, count: 0 };

/** The state of a merge in progress, which covers the oldest entries of the in-memory table. */
interface MergeState {
  readonly entries: number;
  /** The entry indexes sorted by bucket, and the position in `order` where each bucket starts. */
  readonly order: Uint32Array;
  readonly starts: Uint32Array;
  /**
   * The Bloom filter of the buckets merged so far, or undefined if the merge was resumed midway.
   */
  readonly filter: Uint32Array | undefined;
}

export interface SeriesHashIndexOptions {
  /**
   * Returns whether a measurement still exists. A merge drops the entries of other measurements.
   */
  readonly isAlive: (measurementId: number) => boolean;
  readonly mergeMin?: number | undefined;
}

export class SeriesHashIndex {
  readonly #isAlive: (measurementId: number) => boolean;
  readonly #mergeMin: number;
  #table = new SeriesHashTable();
  /** The number of table entries that have been written to rows. */
  #written = 0;
  /** The sequence number of the next new-hash row. */
  #sequence = 1;
  #layout = emptyLayout;
  /** Bloom filter of all hashes in buckets. */
  #filter: Uint32Array | undefined;
  #merging: MergeState | undefined;
  /** The number of table entries that belong to a merge that an earlier process started. */
  #begunEntries = 0;
  /** The estimated number of entries that the next merge will drop. */
  #dead = 0;

  constructor({ isAlive, mergeMin = MERGE_MIN }: SeriesHashIndexOptions) {
    this.#isAlive = isAlive;
    this.#mergeMin = mergeMin;
  }

  /** Reloads the in-memory state from the rows. */
  rebuild(view: ReadView, unmerged = finishSteps(readUnmergedHashes(view))): void {
    this.#table = unmerged.table;
    this.#sequence = unmerged.sequence;
    this.#filter = undefined;
    this.#merging = undefined;
    this.#layout = readLayout(view);
    this.#begunEntries = unmerged.begunEntries;
    this.#dead = unmerged.dead;
    this.#written = this.#table.count;
  }

  /** Returns the id of the series with this hash and measurement that `isSeries` accepts, or 0. */
  find(view: ReadView, { hash, measurementId }: HashLookupKey, isSeries: SeriesMatcher): number {
    const seriesId = this.#table.find(hash, measurementId, isSeries);
    if (seriesId !== 0 || this.#layout.count === 0) return seriesId;
    if (this.#filter !== undefined && !bloomFilterMayContain(this.#filter, hash, mixBits(hash)))
      return 0;
    const bytes = view.get(this.#bucketOf(hash));
    if (bytes === undefined) return 0;
    const entries = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const lowest = hash & 0xff;
    for (let at = 0; at < entries.length; at += BYTES_PER_HASH_ENTRY) {
      if (entries[at] !== lowest || entries.readUInt32LE(at) !== hash) continue;
      if (entries.readUInt32LE(at + 4) !== measurementId) continue;
      const found = entries.readUInt32LE(at + 8);
      if (isSeries(found)) return found;
    }
    return 0;
  }

  /** Registers the undo handler. An operation must call this before add() or remove(). */
  begin(tx: Transaction): void {
    const count = this.#table.count;
    const sequence = this.#sequence;
    const dead = this.#dead;
    tx.onUndone(() => {
      this.#dead = dead;
      this.#table.truncate(count);
      this.#written = count;
      this.#sequence = sequence;
    });
  }

  add(series: HashedSeries): void {
    this.#table.add(series);
  }

  /** Adds the series of an index that has never merged or removed any, and `shift` to their ids. */
  addAll(other: SeriesHashIndex, shift: number): void {
    this.#table.addAll(other.#table, shift);
  }

  /** Returns whether `isSame` accepts two series with equal hashes. Neither index may have merged. */
  intersects(
    other: SeriesHashIndex,
    isSame: (measurementId: number, id: number, otherId: number) => boolean,
  ): boolean {
    const { words } = other.#table;
    let at = 0;
    const matches = (id: number) => isSame(words[at + 1] as number, id, words[at + 2] as number);
    for (; at < words.length; at += WORDS_PER_HASH_ENTRY)
      if (this.#table.find(words[at] as number, words[at + 1] as number, matches) !== 0)
        return true;
    return false;
  }

  /** Marks a series as deleted, so that the next merge drops its entry. */
  remove({ hash, measurementId, seriesId }: HashedSeries): void {
    this.#table.add({ hash, measurementId: (measurementId | DELETED_FLAG) >>> 0, seriesId });
    // The merge drops both the series' entry and this mark.
    this.#dead += 2;
  }

  /** Counts the entries of a removed measurement, which have no marks. A restart forgets them. */
  countRemoved(seriesCount: number): void {
    this.#dead += seriesCount;
  }

  /** Writes the pending additions and removals as one row. */
  flush(tx: Transaction): void {
    const words = this.#table.words.subarray(this.#written * WORDS_PER_HASH_ENTRY);
    if (words.length === 0) return;
    putUint32Array(tx, unmergedHashesKey(this.#sequence++), words);
    this.#written = this.#table.count;
  }

  /** Whether a merge is in progress or should start. */
  get isWorkDue(): boolean {
    const { count, until } = this.#layout;
    if (until > 0 || (count > 0 && this.#filter === undefined)) return true;
    if (this.#dead >= Math.max(DEAD_MIN, (count + this.#table.count) / DEAD_PART)) return true;
    return this.#table.count >= Math.max(this.#mergeMin, count / MERGE_PART);
  }

  /**
   * Merges the next few buckets in a dedicated operation. Returns true when the merge is complete.
   */
  mergeStep(tx: Transaction): boolean {
    const isBegun = this.#layout.until > 0;
    const layout = isBegun ? this.#layout : this.#firstLayout();
    const merging = (isBegun ? this.#merging : undefined) ?? this.#begin(layout, isBegun);
    let { done, count } = layout;
    const end = 2 ** layout.bits;
    for (let cost = 0; done < end && cost < STEP_ENTRIES; done++) {
      const merged = this.#mergeBucket(tx, { ...layout, done }, merging);
      count += merged.after - merged.before;
      cost += merged.before + merged.after + 1;
    }
    tx.onApplied(() => {
      this.#merging = merging;
      if (!isBegun) this.#dead = 0;
    });
    if (done < end) {
      this.#saveLayout(tx, { ...layout, done, count });
      return false;
    }
    tx.deleteRange(unmergedHashesPrefix, unmergedHashesKey(layout.until));
    this.#saveLayout(tx, {
      ...emptyLayout,
      bits: layout.nextBits,
      nextBits: layout.nextBits,
      count,
    });
    tx.onApplied(() => {
      this.#table.dropFirst(merging.entries);
      this.#written -= merging.entries;
      this.#filter = merging.filter;
      this.#merging = undefined;
    });
    return true;
  }

  #saveLayout(tx: Transaction, layout: Layout): void {
    const { bits, nextBits, done, until, count } = layout;
    putUint32Array(tx, hashIndexLayoutKey, Uint32Array.of(bits, nextBits, done, until, count));
    tx.onApplied(() => {
      this.#layout = layout;
    });
  }

  #firstLayout(): Layout {
    const { bits, count } = this.#layout;
    const wanted = Math.ceil(Math.log2((count + this.#table.count) / BUCKET_ENTRIES));
    const nextBits = Math.max(bits, wanted);
    // If the buckets are empty, the new layout applies immediately and nothing has to be split.
    return { bits: count === 0 ? nextBits : bits, nextBits, done: 0, until: this.#sequence, count };
  }

  #begin({ bits, done, count }: Layout, isBegun: boolean): MergeState {
    const entries = isBegun ? this.#begunEntries : this.#table.count;
    const { words } = this.#table;
    const starts = new Uint32Array(2 ** bits + 1);
    for (let entry = 0; entry < entries; entry++) {
      const next = bucketAt(words[entry * WORDS_PER_HASH_ENTRY] as number, bits) + 1;
      starts[next] = (starts[next] as number) + 1;
    }
    for (let i = 1; i < starts.length; i++) {
      starts[i] = (starts[i] as number) + (starts[i - 1] as number);
    }
    const writeOffsets = starts.slice();
    const order = new Uint32Array(entries);
    for (let entry = 0; entry < entries; entry++) {
      const bucket = bucketAt(words[entry * WORDS_PER_HASH_ENTRY] as number, bits);
      const position = writeOffsets[bucket] as number;
      writeOffsets[bucket] = position + 1;
      order[position] = entry;
    }
    const filter =
      done === 0 ? new Uint32Array(bloomFilterWordCount(count + entries, FILTER_BITS)) : undefined;
    return { entries, order, starts, filter };
  }

  /** Merges bucket number `done`, and returns its entry counts before and after. */
  #mergeBucket(
    tx: Transaction,
    { bits, nextBits, done }: Layout,
    { order, starts, filter }: MergeState,
  ): { readonly before: number; readonly after: number } {
    const key = hashBucketKey(lowestHash(done, bits));
    const old = tx.get(key);
    const added = order.subarray(starts[done], starts[done + 1]);
    const entries = this.#merged(old ?? noBytes, added);
    if (filter !== undefined) {
      for (let at = 0; at < entries.length; at += WORDS_PER_HASH_ENTRY) {
        const hash = entries[at] as number;
        addToBloomFilter(filter, hash, mixBits(hash));
      }
    }
    const before = (old?.length ?? 0) / BYTES_PER_HASH_ENTRY;
    const after = entries.length / WORDS_PER_HASH_ENTRY;
    if (bits === nextBits && added.length === 0 && after === before) return { before, after };
    for (const [place, part] of splitBucket(entries, bits, nextBits).entries()) {
      const first = done * 2 ** (nextBits - bits);
      if (part.length > 0)
        putUint32Array(tx, hashBucketKey(lowestHash(first + place, nextBits)), part);
      else if (place === 0 && old !== undefined) tx.delete(key);
    }
    return { before, after };
  }

  /** Combines a bucket's entries with the added table entries, omitting deleted series. */
  #merged(old: Uint8Array, added: Uint32Array): Uint32Array {
    const { words } = this.#table;
    const deletedIds = new Set<number>();
    for (const entry of added) {
      const at = entry * WORDS_PER_HASH_ENTRY;
      if ((words[at + 1] as number) >= DELETED_FLAG) deletedIds.add(words[at + 2] as number);
    }
    const merged = new Uint32Array(old.length / 4 + added.length * WORDS_PER_HASH_ENTRY);
    let end = 0;
    let alive = 0;
    const push = (hash: number, measurementId: number, seriesId: number): void => {
      if (measurementId !== alive) {
        if (measurementId >= DELETED_FLAG || !this.#isAlive(measurementId)) return;
        alive = measurementId;
      }
      if (deletedIds.size > 0 && deletedIds.has(seriesId)) return;
      merged[end] = hash;
      merged[end + 1] = measurementId;
      merged[end + 2] = seriesId;
      end += WORDS_PER_HASH_ENTRY;
    };
    const stored = readUint32Array(old);
    for (let at = 0; at < stored.length; at += WORDS_PER_HASH_ENTRY) {
      push(stored[at] as number, stored[at + 1] as number, stored[at + 2] as number);
    }
    for (const entry of added) {
      const at = entry * WORDS_PER_HASH_ENTRY;
      push(words[at] as number, words[at + 1] as number, words[at + 2] as number);
    }
    return merged.subarray(0, end);
  }

  /** Returns the key of the bucket that holds a hash. */
  #bucketOf(hash: number): Key {
    const { bits, nextBits, done } = this.#layout;
    const bucket = bucketAt(hash, bits);
    if (bucket >= done) return hashBucketKey(lowestHash(bucket, bits));
    return hashBucketKey(lowestHash(bucketAt(hash, nextBits), nextBits));
  }
}

/** The hash and measurement id by which a series is looked up. */
export type HashLookupKey = Omit<HashedSeries, "seriesId">;

const noBytes = new Uint8Array(0);

function bucketAt(hash: number, bits: number): number {
  return bits === 0 ? 0 : hash >>> (32 - bits);
}

function lowestHash(bucket: number, bits: number): number {
  return bucket * 2 ** (32 - bits);
}

/** Splits a bucket's entries into the smaller buckets that `nextBits` selects. */
function splitBucket(entries: Uint32Array, bits: number, nextBits: number): readonly Uint32Array[] {
  if (bits === nextBits) return [entries];
  const last = 2 ** (nextBits - bits) - 1;
  const lengths = new Array<number>(last + 1).fill(0);
  for (let at = 0; at < entries.length; at += WORDS_PER_HASH_ENTRY) {
    const part = bucketAt(entries[at] as number, nextBits) & last;
    lengths[part] = (lengths[part] as number) + WORDS_PER_HASH_ENTRY;
  }
  const parts = lengths.map((length) => new Uint32Array(length));
  lengths.fill(0);
  for (let at = 0; at < entries.length; at += WORDS_PER_HASH_ENTRY) {
    const position = bucketAt(entries[at] as number, nextBits) & last;
    const part = parts[position] as Uint32Array;
    const to = lengths[position] as number;
    for (let i = 0; i < WORDS_PER_HASH_ENTRY; i++) part[to + i] = entries[at + i] as number;
    lengths[position] = to + WORDS_PER_HASH_ENTRY;
  }
  return parts;
}

/** The hashes that are not in the buckets yet, and the counters that follow from their rows. */
export interface UnmergedHashes {
  readonly table: SeriesHashTable;
  readonly sequence: number;
  readonly begunEntries: number;
  readonly dead: number;
}

export function* readUnmergedHashes(view: ReadView): Steps<UnmergedHashes> {
  const { until } = readLayout(view);
  const table = new SeriesHashTable();
  let [next, begunEntries, dead] = [1, 0, 0];
  const rows = view.range(unmergedHashesPrefix, prefixUpperBound(unmergedHashesPrefix));
  yield* forEachInSteps(rows, ([key, bytes]) => {
    const sequence = readKeyU32(key, unmergedHashesPrefix.length);
    const words = readUint32Array(bytes);
    for (let at = 0; at < words.length; at += WORDS_PER_HASH_ENTRY) {
      const [hash = 0, measurementId = 0, seriesId = 0] = words.subarray(
        at,
        at + WORDS_PER_HASH_ENTRY,
      );
      table.add({ hash, measurementId, seriesId });
      if (measurementId >= DELETED_FLAG && sequence >= until) dead += 2;
    }
    if (sequence < until) begunEntries = table.count;
    next = sequence + 1;
    return bytes.length;
  });
  return { table, sequence: Math.max(next, until), begunEntries, dead };
}

function readLayout(view: ReadView): Layout {
  const bytes = view.get(hashIndexLayoutKey);
  if (bytes === undefined) return emptyLayout;
  const [bits = 0, nextBits = 0, done = 0, until = 0, count = 0] = readUint32Array(bytes);
  return { bits, nextBits, done, until, count };
}
