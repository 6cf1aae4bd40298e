/**
 * Looks up, creates, changes and drops bucket definitions. Decoded definitions are cached, and each
 * cache hit is validated against the stored bytes, so an old snapshot still gets its own version of
 * a definition.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import { forEachInSteps, mapInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { unpooledCopy } from "../../base/unpooled-copy.ts";
import type { Key } from "../../base/key.ts";
import { areEqual } from "../../bson/compare.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Random } from "../../ports/random.ts";
import { deleteUnlessEmpty } from "../../shard/delete-unless-empty.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { mapWithoutStops, rangeWithStops } from "../../store/tombstone-limited-scan.ts";
import {
  decodeBucket,
  encodeBucket,
  haveSameSettings,
  mergeMultikeyAndLongKeyFlags,
} from "./bucket.ts";
import type { Bucket, BucketSettings, Index } from "./bucket.ts";
import { readBucketTotals } from "./bucket-totals.ts";
import { checkBucketShardLayout, bucketAndIndexIdsOf } from "./placement-rules.ts";
import { bucketMovedError, placementOf } from "./placement.ts";
import { conflictViewForDefinitions } from "./query-views.ts";
import {
  indexBackfillBatchKey,
  bucketDefinitionKey,
  bucketDefinitionRange,
  indexBuildPositionKey,
  documentRowPrefix,
  indexEntryPrefix,
  bucketTotalsKey,
  nextCatalogIdKey,
  cappedOrderPrefix,
  cappedPositionPrefix,
  rowRangeOfPrefix,
  parseBucketDefinitionKey,
  removedIndexEntryPrefix,
  vectorRowPrefix,
} from "./rows.ts";
import { collatedIdIndex, idCollationOf } from "./collated-id-index.ts";

const FIRST_ID = 1;
const UUID_BYTES = 16;
export const BUCKET_NAME_BYTES_MAX = 255;
/** The maximum number of decoded definitions in the cache. */
const CACHED_DEFINITIONS_MAX = 10_000;
/** Dropping a bucket costs about as much as reading this many bytes of rows. */
const DROP_BYTES = 8 * 1024;

export const defaultBucketSettings: BucketSettings = {
  collation: undefined,
  validator: undefined,
  validationLevel: "strict",
  validationAction: "error",
  others: undefined,
};

interface CachedDefinition {
  readonly bytes: Buffer;
  readonly bucket: Bucket;
  /**
   * The version that this one has displaced. After a change, reads of older snapshots alternate with
   * writes, and a paused write must find the definition whose filters it has compiled.
   */
  readonly other?: { readonly bytes: Buffer; readonly bucket: WeakRef<Bucket> } | undefined;
}

/** It gets the bucket unless only the flags of its indexes have changed. */
export type DefinitionListener = (definitionKey: Key, bucket?: Bucket) => void;

/** Returns the buckets that pass a test. */
export type BucketFinder = (test: (bucket: Bucket) => boolean) => Bucket[];

export class BucketCatalog {
  readonly #cache = new Map<Key, CachedDefinition>();
  readonly #onChanged: DefinitionListener;
  readonly onRemoved: () => void;
  /** Unlike the stored counter, this is also past the ids of uncommitted transactions. */
  #nextId = FIRST_ID;

  /**
   * `onChanged` is called when a definition was created or changed, and `onRemoved` when a bucket was
   * dropped or renamed.
   */
  constructor(onChanged: DefinitionListener = () => {}, onRemoved = (): void => {}) {
    this.onRemoved = onRemoved;
    this.#onChanged = onChanged;
  }

  /** Returns the bucket, even if it is being removed, or undefined if it does not exist. */
  find(view: ReadView, namespaceId: number, name: string): Bucket | undefined {
    const key = bucketDefinitionKey(namespaceId, name);
    const bytes = conflictViewForDefinitions(view).get(key);
    return bytes === undefined ? undefined : this.#decode(key, bytes);
  }

  /** Reads the bucket's definition from a newer view. Throws if its documents have since moved. */
  reload(view: ReadView, bucket: Bucket): Bucket | undefined {
    const now = this.find(view, bucket.namespaceId, bucket.name);
    if (now?.placement === undefined) return now;
    const isSame = String(now.placement.shards) === String(placementOf(bucket).shards);
    if (now.id !== bucket.id || !isSame) throw bucketMovedError(bucket.name);
    return now;
  }

  /** Yields the buckets of one namespace or of all namespaces, sorted by name within each. */
  *list(view: ReadView, namespaceId?: number): Iterable<Bucket> {
    const { start, end } = bucketDefinitionRange(namespaceId);
    for (const [key, bytes] of view.range(start, end)) yield this.#decode(key, bytes);
  }

  /** Works like Array.from(list(), map) for one namespace. */
  listInSteps<T>(view: ReadView, namespaceId: number, map: (bucket: Bucket) => T): Steps<T[]> {
    const rows = rangeWithStops(view, bucketDefinitionRange(namespaceId));
    return mapWithoutStops(rows, ([key, bytes]) => map(this.#decode(key, bytes)));
  }

  /** Returns up to `limit` buckets of all namespaces, beginning behind the name of `after`. */
  page(view: ReadView, after: Bucket | undefined, limit: number): Bucket[] {
    const { start, end } = bucketDefinitionRange();
    const from = after ? `${bucketDefinitionKey(after.namespaceId, after.name)}\x00` : start;
    return Array.from(view.range(from, end, { limit }), ([key, bytes]) => this.#decode(key, bytes));
  }

  #decode(key: Key, value: Uint8Array): Bucket {
    const bytes = asBuffer(value);
    const known = this.#cache.get(key);
    if (known !== undefined && known.bytes.equals(bytes)) return known.bucket;
    const { namespaceId, name } = parseBucketDefinitionKey(key);
    const displaced = known?.other?.bytes.equals(bytes) ? known.other.bucket.deref() : undefined;
    const bucket =
      displaced ?? withKnownFilters(decodeBucket(bytes, namespaceId, name), bytes, known);
    if (this.#cache.size >= CACHED_DEFINITIONS_MAX) this.#cache.clear();
    const other = known && { bytes: known.bytes, bucket: new WeakRef(known.bucket) };
    this.#cache.set(key, { bytes: unpooledCopy(bytes), bucket, other });
    return bucket;
  }

  /**
   * Allocates an id for a bucket or an index, or `count` consecutive ones, and returns the first.
   * Like a sequence in SQL, it causes no conflicts, and a rollback leaves the ids unused.
   */
  allocateId(tx: Transaction, count = 1): number {
    let id: number | undefined;
    // A get() would put the counter into the read set. The retries of all transactions that create
    // buckets would then wait for each other (retry-priorities.ts).
    tx.modify(nextCatalogIdKey, (before) => {
      id ??= Math.max(this.#nextId, decodeNextId(before));
      const row = Buffer.alloc(4);
      row.writeUInt32LE(Math.max(decodeNextId(before), id + count));
      return row;
    });
    this.#nextId = must(id) + count;
    return must(id);
  }

  /** Creates a bucket. The caller must ensure that the name is unused. */
  create(
    tx: Transaction,
    identity: { readonly namespaceId: number; readonly name: string; readonly uuid: Buffer },
    settings: BucketSettings = defaultBucketSettings,
  ): Bucket {
    checkName(identity.name);
    const id = this.allocateId(tx);
    const collation = idCollationOf(settings);
    const indexes = collation ? [collatedIdIndex(this.allocateId(tx), collation)] : [];
    const bucket = { id, ...identity, settings, indexes, isRemoved: false, hasLongIds: false };
    this.save(tx, bucket);
    return bucket;
  }

  save(tx: Transaction, bucket: Bucket): void {
    if (bucket.placement !== undefined) checkBucketShardLayout(bucket, bucket.placement);
    if (bucket.placement?.move !== undefined) checkBucketShardLayout(bucket, bucket.placement.move);
    const key = bucketDefinitionKey(bucket.namespaceId, bucket.name);
    tx.checkRow?.(key);
    tx.put(key, encodeBucket(bucket));
    tx.onApplied(() => this.#onChanged(key, bucket));
  }

  /**
   * Merges the multikey and long-key flags into the stored definition, without conflicting with
   * other transactions.
   */
  saveShape(tx: Transaction, bucket: Bucket): void {
    const key = bucketDefinitionKey(bucket.namespaceId, bucket.name);
    tx.modify(
      key,
      (row) => row && encodeBucket(mergeMultikeyAndLongKeyFlags(this.#decode(key, row), bucket)),
    );
    tx.onApplied(() => this.#onChanged(key));
  }

  /** Renames a bucket. Its documents and index entries are keyed by id and do not move. */
  rename(
    tx: Transaction,
    bucket: Bucket,
    to: { readonly namespaceId: number; readonly name: string },
  ): void {
    checkName(to.name);
    tx.checkRow?.(bucketDefinitionKey(bucket.namespaceId, bucket.name));
    tx.delete(bucketDefinitionKey(bucket.namespaceId, bucket.name));
    this.save(tx, { ...bucket, ...to });
    tx.onApplied(this.onRemoved);
  }

  /** Deletes a bucket with its documents and indexes. */
  drop(tx: Transaction, bucket: Bucket): void {
    tx.onDurable(() => this.#cache.delete(bucketDefinitionKey(bucket.namespaceId, bucket.name)));
    deleteBucketRows(tx, bucket);
    tx.useReserve();
    tx.onApplied(this.onRemoved);
  }

  /** Works like drop() for all buckets of a namespace, and returns them. It adds each hook only once. */
  *dropAll(tx: Transaction, namespaceId: number): Steps<readonly Bucket[]> {
    const buckets = yield* mapInSteps(this.list(tx, namespaceId), (it) => it);
    if (buckets.length === 0) return buckets;
    yield* forEachInSteps(buckets, (bucket) => {
      deleteBucketRows(tx, bucket);
      return DROP_BYTES;
    });
    tx.onDurable(() => {
      for (const [key, { bucket }] of this.#cache)
        if (bucket.namespaceId === namespaceId) this.#cache.delete(key);
    });
    tx.useReserve();
    tx.onApplied(this.onRemoved);
    return buckets;
  }
}

function deleteBucketRows(tx: Transaction, bucket: Bucket): void {
  tx.delete(bucketDefinitionKey(bucket.namespaceId, bucket.name));
  if (readBucketTotals(tx, bucket.id).documents > 0) deleteAll(tx, documentRowPrefix(bucket.id));
  tx.delete(bucketTotalsKey(bucket.id));
  if (bucket.placement?.move !== undefined) dropRemovedBucketAndIndexRows(tx, [bucket], []);
  for (const head of [cappedOrderPrefix, cappedPositionPrefix]) deleteAll(tx, head(bucket.id));
  for (const { id } of bucket.indexes) dropIndexEntries(tx, id);
}

/**
 * Takes over the unchanged parts of another version, because compiled validators, partial filters and
 * the prepared filters of a view are found by object identity.
 */
function withKnownFilters(
  decoded: Bucket,
  bytes: Buffer,
  known: CachedDefinition | undefined,
): Bucket {
  if (known === undefined) return decoded;
  const { settings } = haveSameSettings(known.bytes, bytes) ? known.bucket : decoded;
  const indexes = decoded.indexes.map((index): Index => {
    if (index.partialFilter === undefined) return index;
    const partialFilter = known.bucket.indexes.find(({ id }) => id === index.id)?.partialFilter;
    return areEqual(partialFilter, index.partialFilter) ? { ...index, partialFilter } : index;
  });
  return { ...decoded, settings, indexes };
}

/** Deletes the rows of every bucket id and index id that is used in `before` but not in `after`. */
export function dropRemovedBucketAndIndexRows(
  tx: Transaction,
  before: readonly Bucket[],
  after: readonly Bucket[],
): void {
  const used = new Set(after.flatMap(bucketAndIndexIdsOf));
  for (const id of before.flatMap(bucketAndIndexIdsOf)) {
    if (used.has(id)) continue;
    deleteAll(tx, documentRowPrefix(id));
    tx.delete(bucketTotalsKey(id));
    dropIndexEntries(tx, id);
  }
}

/** Deletes the entries of an index. */
export function dropIndexEntries(tx: Transaction, indexId: number): void {
  deleteAll(tx, indexEntryPrefix(indexId));
  deleteAll(tx, vectorRowPrefix(indexId));
  dropIndexBuildRows(tx, indexId);
}

/** Deletes the temporary rows of an index build. */
export function dropIndexBuildRows(tx: Transaction, indexId: number): void {
  deleteAll(tx, removedIndexEntryPrefix(indexId));
  tx.delete(indexBackfillBatchKey(indexId));
  tx.delete(indexBuildPositionKey(indexId));
}

function deleteAll(tx: Transaction, head: Key): void {
  deleteUnlessEmpty(tx, rowRangeOfPrefix(head));
}

function decodeNextId(row: Uint8Array | undefined): number {
  return row === undefined ? FIRST_ID : asBuffer(row).readUInt32LE(0);
}

/** Returns a UUID of version 4 for a new bucket. */
export function newUuid(random: Random): Buffer {
  const uuid = Buffer.from(random.bytes(UUID_BYTES));
  uuid[6] = ((uuid[6] as number) & 0x0f) | 0x40;
  uuid[8] = ((uuid[8] as number) & 0x3f) | 0x80;
  return uuid;
}

function checkName(name: string): void {
  const bytes = Buffer.byteLength(name);
  if (bytes === 0 || bytes > BUCKET_NAME_BYTES_MAX || name.includes("\0")) {
    throw mqlError(
      "InvalidNamespace",
      `Invalid collection name: '${name.slice(0, 100)}' must have 1 to ${BUCKET_NAME_BYTES_MAX} bytes`,
    );
  }
}
