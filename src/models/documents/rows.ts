/**
 * The row layout of the document model. Every row key starts with "D" and the number of its kind.
 *
 *   kind          row key after "D" + kind                        value
 *   0  next id    nothing                                         u32: the next id
 *   1  bucket     namespace id u32, name                          its definition, BSON (bucket.ts)
 *   2  document   bucket id u32, id key                           the document, BSON
 *   3  entry      index id u32, fields, id key                    nothing, or the length of the id
 *                                                                 key, u16, if that is not 13
 *   4  totals     bucket id u32                                   u48 documents, u48 bytes
 *   5  change     number u48                                      BSON (changes.ts)
 *   6  next       nothing                                         u48: the next change number
 *   7  watched    nothing                                         BSON: the watched scopes
 *   8  build      index id u32                                    id key that a build has reached;
 *                                                                 later ff, and the fields of an
 *                                                                 entry (index-builder.ts)
 *   9  vector     index id u32, id key                            f32 for each dimension
 *   10 binding    namespace id u32, name                          BSON (bindings.ts)
 *   11 receipt    session, 16 bytes; statement number u32,        outcome of a write (retryable-write-receipts.ts)
 *                 omitted for the first statement
 *   12 order      bucket id u32, position u48                     id key (capped.ts)
 *   13 position   bucket id u32, id key                           u48; without an id key, the state
 *   14 removed    index id u32, fields, id key                    nothing (index-backfill.ts)
 *   15 batch      index id u32                                    u32, id key (index-backfill.ts)
 *   16 collected  shard u8                                        u48 time, u48 number of its last
 *                                                                 change that shard 0 has stored
 *   17 history    history id u32, 0 or 1 (outbox), number u48     as kind 5
 *   18 its state  history id u32, part (historyRows())            as kinds 6, 7 and 16, or JSON
 *   19 histories  nothing                                         JSON (namespace-histories.ts)
 *
 * Integers are big-endian in keys and little-endian in values; names are UTF-8. Buckets and indexes
 * take their ids from one counter, and an id is never reused. An id key is the encodeOrderedKey()
 * of the _id. Each field of an entry is encoded with encodeOrderedKey(), and inverted if it is
 * descending (see bson/ordered-key.ts). Keys that are too long are truncated and end in a hash
 * (truncateKeyWithHash()).
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import {
  keyAfterPrefix,
  keyFromBytes,
  keyToBytes,
  encodeKeyU32,
  encodeKeyU48,
  encodeKeyU8,
  readKeyU32,
  readKeyU48,
} from "../../base/key.ts";
import { memoize } from "../../base/maps.ts";
import { sha256 } from "../../base/sha256.ts";
import { keyBytesMax } from "../../store/base-tree.ts";

export const documentModelKeyPrefix: Key = "D";

export const nextCatalogIdKey: Key = `D${encodeKeyU8(0)}`;
const bucketKind: Key = `D${encodeKeyU8(1)}`;
const documentKind: Key = `D${encodeKeyU8(2)}`;
const entryKind: Key = `D${encodeKeyU8(3)}`;
const totalsKind: Key = `D${encodeKeyU8(4)}`;
const changeKind: Key = `D${encodeKeyU8(5)}`;
export const nextChangeNumberKey: Key = `D${encodeKeyU8(6)}`;
export const watchedScopesKey: Key = `D${encodeKeyU8(7)}`;
const buildKind: Key = `D${encodeKeyU8(8)}`;
const vectorKind: Key = `D${encodeKeyU8(9)}`;
export const bindingRowPrefix: Key = `D${encodeKeyU8(10)}`;
export const receiptRowPrefix: Key = `D${encodeKeyU8(11)}`;
const orderKind: Key = `D${encodeKeyU8(12)}`;
const positionKind: Key = `D${encodeKeyU8(13)}`;
const removedKind: Key = `D${encodeKeyU8(14)}`;
const batchKind: Key = `D${encodeKeyU8(15)}`;
const collectedKind: Key = `D${encodeKeyU8(16)}`;
export const historyChangePrefix: Key = `D${encodeKeyU8(17)}`;
const historyStateKind: Key = `D${encodeKeyU8(18)}`;
export const historyPlacementsKey: Key = `D${encodeKeyU8(19)}`;

/** The length of the row prefix ("D", kind and id) before an id key or an entry's fields. */
export const ROW_PREFIX_BYTES = 6;
const HASH_BYTES = 32;
/** The maximum lengths of an id key and of an entry's fields. Longer keys are truncated. */
export const ID_KEY_BYTES_MAX = 900;
export const INDEX_KEY_BYTES_MAX = 990;
/** The number of bytes that a truncated key keeps before its hash. */
export const ID_KEY_KEPT_PREFIX_BYTES = ID_KEY_BYTES_MAX - HASH_BYTES;
export const INDEX_KEY_KEPT_PREFIX_BYTES = INDEX_KEY_BYTES_MAX - HASH_BYTES;
/** The length of the id key of an ObjectId. */
const USUAL_ID_BYTES = 13;

assert(
  ROW_PREFIX_BYTES + ID_KEY_BYTES_MAX + INDEX_KEY_BYTES_MAX <= keyBytesMax,
  "Entries of indexes must fit into keys",
);

/** The range of row keys from `start` (inclusive) to `end` (exclusive). */
export interface RowRange {
  readonly start: Key;
  readonly end: Key;
}

/** Limits a key to `bytesMax`. A longer key is truncated and ends in a hash of the whole key. */
export function truncateKeyWithHash(key: Key, bytesMax: number): Key {
  return key.length <= bytesMax ? key : key.slice(0, bytesMax - HASH_BYTES) + sha256(key);
}

export function bucketDefinitionKey(namespaceId: number, name: string): Key {
  if (lastDefinition?.name !== name || lastDefinition.namespaceId !== namespaceId) {
    const key = bucketKind + encodeKeyU32(namespaceId) + nameKey(name);
    lastDefinition = { namespaceId, name, key };
  }
  return lastDefinition.key;
}

/** A statement looks up its bucket several times, and V8 must flatten and hash each new string. */
let lastDefinition: { namespaceId: number; name: string; key: Key } | undefined;

/** The number of encoded bucket names that are cached, since every query looks up its bucket. */
const NAMES_MAX = 1_000;
const nameKey = memoize(NAMES_MAX, (name) => keyFromBytes(Buffer.from(name, "utf8")));

/** Returns the row range of the bucket definitions in one namespace or in all namespaces. */
export function bucketDefinitionRange(namespaceId?: number): RowRange {
  return rowRangeOfPrefix(
    namespaceId === undefined ? bucketKind : bucketKind + encodeKeyU32(namespaceId),
  );
}

export function namespaceIdOfDefinitionKey(row: Key): number {
  return readKeyU32(row, bucketKind.length);
}

export function parseBucketDefinitionKey(row: Key): {
  readonly namespaceId: number;
  readonly name: string;
} {
  const bytes = keyToBytes(row.slice(2));
  return { namespaceId: bytes.readUInt32BE(0), name: bytes.toString("utf8", 4) };
}

/** Returns the row key prefix of a bucket's documents. */
export function documentRowPrefix(bucketId: number): Key {
  return documentKind + encodeKeyU32(bucketId);
}

/** Returns the row key prefix of an index's entries. */
export function indexEntryPrefix(indexId: number): Key {
  return entryKind + encodeKeyU32(indexId);
}

/** Returns the row key prefix of a vector index. */
export function vectorRowPrefix(indexId: number): Key {
  return vectorKind + encodeKeyU32(indexId);
}

/** Returns the prefix of the rows that list a capped bucket's documents in insertion order. */
export function cappedOrderPrefix(bucketId: number): Key {
  return orderKind + encodeKeyU32(bucketId);
}

export function cappedPositionPrefix(bucketId: number): Key {
  return positionKind + encodeKeyU32(bucketId);
}

/** Returns the range of all rows with the prefix `start`. */
export function rowRangeOfPrefix(start: Key): RowRange {
  return { start, end: keyAfterPrefix(start) as Key };
}

const none = Buffer.alloc(0);

/** Returns the value of an index entry, which encodes the length of the id key in its row key. */
export function encodeIndexEntryValue(idKey: Pick<Key, "length">): Buffer {
  if (idKey.length === USUAL_ID_BYTES) return none;
  const value = Buffer.allocUnsafe(2);
  value.writeUInt16LE(idKey.length);
  return value;
}

/** Returns the offset of the id key in the row key of an index entry. */
export function idKeyOffsetInIndexEntry(row: Key, value: Uint8Array): number {
  if (value.length === 0) return row.length - USUAL_ID_BYTES;
  return row.length - ((value[0] as number) | ((value[1] as number) << 8));
}

export const bucketTotalsPrefix: Key = totalsKind;

export function bucketTotalsKey(bucketId: number): Key {
  return totalsKind + encodeKeyU32(bucketId);
}

/** Returns the bucket id of a totals row, or undefined for any other kind of row. */
export function bucketIdOfTotalsKey(row: Key): number | undefined {
  return row.startsWith(totalsKind) ? readKeyU32(row, totalsKind.length) : undefined;
}

export function lastCollectedChangeKey(shard: number): Key {
  return collectedKind + encodeKeyU8(shard);
}

export function changeLogRowKey(number: number): Key {
  return changeKind + encodeKeyU48(number);
}

export function changeNumberOfRowKey(row: Key): number {
  return readKeyU48(row, row.length - 6);
}

/** The row range of all stored changes. */
export const changeLogRange: RowRange = rowRangeOfPrefix(changeKind);

/** The rows of one log of changes. The range has its changes. */
export interface ChangeLogRows extends RowRange {
  readonly nextKey: Key;
  readonly watchedKey: Key;
  keyOf(number: number): Key;
}

/** On shard 0, the log of the namespaces without their own history. Elsewhere, its outbox. */
export const sharedChangeLog: ChangeLogRows = {
  ...changeLogRange,
  nextKey: nextChangeNumberKey,
  watchedKey: watchedScopesKey,
  keyOf: changeLogRowKey,
};

/** Returns the keys of a namespace's history, and of the outbox that other shards have for it. */
export function historyRows(id: number) {
  const idKey = encodeKeyU32(id);
  const stateOf = (part: number): Key => historyStateKind + idKey + encodeKeyU8(part);
  const logOf = (part: number): ChangeLogRows => {
    const start = historyChangePrefix + idKey + encodeKeyU8(part);
    return {
      start,
      end: historyChangePrefix + idKey + encodeKeyU8(part + 1),
      nextKey: `${stateOf(part)}n`,
      watchedKey: `${stateOf(part)}w`,
      keyOf: (number) => start + encodeKeyU48(number),
    };
  };
  const state = stateOf(0);
  return {
    log: logOf(0),
    state: { start: state, end: stateOf(1) },
    headKey: `${state}h`,
    collected: { start: `${state}c`, end: `${state}d` },
    collectedKeyOf: (shard: number): Key => `${state}c${encodeKeyU8(shard)}`,
    outbox: logOf(1),
    sentKey: `${stateOf(1)}s`,
  };
}

/** The prefix of a build's position while it checks for duplicates. No id key starts with it. */
export const UNIQUE_CHECK_POSITION_PREFIX: Key = "\xff";

export function indexBuildPositionKey(indexId: number): Key {
  return buildKind + encodeKeyU32(indexId);
}

/** Returns the prefix of the rows that mark entries removed during an index build. */
export function removedIndexEntryPrefix(indexId: number): Key {
  return removedKind + encodeKeyU32(indexId);
}

export function indexBackfillBatchKey(indexId: number): Key {
  return batchKind + encodeKeyU32(indexId);
}
