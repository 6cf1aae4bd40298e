/**
 * Implements the hashes of Redis 7. A header holds the field count and each field has its own row,
 * so a hash can be of any size. Fields are ordered by the bytes of their names.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { isInt64 } from "../../base/bigints.ts";
import type { Key } from "../../base/key.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { must } from "../../base/assert.ts";
import {
  forEachInSteps,
  mapInSteps,
  StepMeter,
  countInSteps,
  finishSteps,
} from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { RowPrecondition, Transaction } from "../../shard/transaction.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";
import {
  rangeWithStops,
  readRowPage,
  TombstoneLimitedScan,
} from "../../store/tombstone-limited-scan.ts";
import { rowExistsEvenIfCorrupt } from "./damaged-key.ts";
import {
  collectionIdFromHeader,
  hashFieldCountFromHeader,
  headerBodyOffset,
  isHashWithId,
  keyTypeCodes,
} from "./header.ts";
import {
  KeyCommandError,
  hashNotFloatMessage,
  hashNotIntegerMessage,
  incrementOverflowMessage,
} from "./key-error.ts";
import type { KeyOperationContext } from "./keys.ts";
import {
  notifyKeyChanged,
  findHeaderWithConflictScope,
  findHeaderForWrite,
  putHeaderReturningRow,
  readHeaderAndRecordHit,
  removeHeader,
  requireKeyType,
} from "./keys.ts";
import { parseLongDouble, formatLongDoubleSum } from "./long-double.ts";
import type { LongDouble } from "./long-double.ts";
import type { MemberPage } from "./members.ts";
import { formatInt64Ascii, parseInt64 } from "./numbers.ts";
import { ResultSizeLimiter } from "./result-limit.ts";
import { needsNameShortening, shortenLongName } from "./rows.ts";
import type { CollectionKeyHandle } from "./collection.ts";

const LONG = 0x80;
const SMALL_HASH_FIELDS_MAX = 4096;
const SMALL_HASH_BYTES_MAX = 2 * 1024 * 1024;

/**
 * Setting a field conflicts only if the field's existence changes, because that affects the field
 * count.
 */
const staysAbsent: RowPrecondition = { holds: (row) => row === undefined, correct: () => {} };
const staysPresent: RowPrecondition = { holds: (row) => row !== undefined, correct: () => {} };

/** A field and its value. */
export type HashField = readonly [name: Key, value: Buffer];

/** Implements HGET. */
export function getHashField(
  view: ReadView,
  keys: KeyOperationContext,
  { key, name }: { readonly key: Key; readonly name: Key },
): Buffer | undefined {
  const header = hashHeader(view, keys, key);
  if (header === undefined) return undefined;
  const row = view.get(fieldsPrefix(keys, key, header) + shortenLongName(name));
  return row === undefined ? undefined : fieldValue(row);
}

/** Implements HMGET. Returns one entry per name, which is undefined for a missing field. */
export function* getHashFields(
  view: ReadView,
  keys: KeyOperationContext,
  { key, names }: { readonly key: Key; readonly names: readonly Key[] },
): Steps<(Buffer | undefined)[]> {
  const header = hashHeader(view, keys, key);
  if (header === undefined) return names.map(() => undefined);
  const prefix = fieldsPrefix(keys, key, header);
  const limit = new ResultSizeLimiter(Infinity);
  return yield* mapInSteps(names, (name) => {
    const row = view.get(prefix + shortenLongName(name));
    limit.add(row?.length ?? 0);
    return row === undefined ? undefined : fieldValue(row);
  });
}

/** Yields all fields, and undefined among many deleted rows, so that the caller can pause. */
export function* iterateHashFields(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Generator<HashField | undefined> {
  const header = hashHeader(view, keys, key);
  if (header === undefined) return;
  const prefix = fieldsPrefix(keys, key, header);
  for (const row of rangeWithStops(view, { start: prefix, end: keyAfterPrefix(prefix) }))
    yield row && decodeField(prefix, row);
}

export function scanHashFields(
  view: ReadView,
  keys: KeyOperationContext,
  page: { readonly key: Key; readonly from: Key; readonly limit: number },
): MemberPage<HashField> {
  const header = hashHeader(view, keys, page.key);
  if (header === undefined) return { items: [], next: undefined };
  const prefix = fieldsPrefix(keys, page.key, header);
  const { rows, next } = readRowPage(view, prefix, page);
  return { items: rows.map((row) => decodeField(prefix, row)), next };
}

/** Returns all fields. */
export function* readHashFields(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Steps<HashField[]> {
  const header = hashHeader(view, keys, key);
  if (header === undefined) return [];
  return yield* readFieldRows(view, fieldsPrefix(keys, key, header));
}

export function* readFieldRows(view: ReadView, prefix: Key): Steps<HashField[]> {
  const fields: HashField[] = [];
  const meter = new StepMeter();
  const limit = new ResultSizeLimiter(Infinity);
  const scan = new TombstoneLimitedScan(prefix, keyAfterPrefix(prefix));
  for (;;) {
    for (const row of scan.rows(view)) {
      limit.add(row[1].length);
      fields.push(decodeField(prefix, row));
      if (meter.add(row[1].length)) yield;
    }
    if (scan.next === undefined) return fields;
    yield;
  }
}

/** Stores the distinct fields of a new hash with an id. The caller stores the header. */
export function* fillHash(
  tx: Transaction,
  hash: CollectionKeyHandle,
  fields: Iterable<readonly [Key, Uint8Array]>,
): Steps<void> {
  yield* forEachInSteps(fields, ([name, value]) => {
    putField(tx, hash.prefix + shortenLongName(name), { name, value });
    hash.count++;
    return name.length + value.length;
  });
}

/** Whether a hash is worth an id, so that it can be written in several operations. */
export function* isLargeHash(
  fields: Iterable<readonly [Key, Uint8Array] | undefined>,
): Steps<boolean> {
  const meter = new StepMeter();
  let count = 0;
  let bytes = 0;
  for (const field of fields) {
    if (field === undefined) {
      if (meter.add(0)) yield;
      continue;
    }
    bytes += field[0].length + field[1].length;
    if (++count > SMALL_HASH_FIELDS_MAX || bytes > SMALL_HASH_BYTES_MAX) return true;
  }
  return false;
}

/** Implements HLEN. */
export function countHashFields(view: ReadView, keys: KeyOperationContext, key: Key): number {
  const header = hashHeader(view, keys, key);
  return header === undefined ? 0 : hashFieldCountFromHeader(header);
}

export interface HashFieldsRequest {
  readonly key: Key;
  readonly fields: readonly (readonly [Key, Uint8Array])[];
}

/** Implements HSET. Returns the number of new fields. */
export function setHashFields(
  tx: Transaction,
  keys: KeyOperationContext,
  request: HashFieldsRequest,
): number {
  // This does not call setHashFieldsInSteps(), because generators are slow for a few fields.
  const writer = new HashFieldWriter(tx, keys, request.key);
  for (const field of request.fields) writer.set(field[0], field[1]);
  return writer.finish();
}

export function* setHashFieldsInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, fields }: HashFieldsRequest,
): Steps<number> {
  const writer = new HashFieldWriter(tx, keys, key);
  const meter = new StepMeter();
  for (const [name, value] of fields) {
    writer.set(name, value);
    if (meter.add(name.length + value.length)) yield;
  }
  return writer.finish();
}

/** Writes the fields of one HSET, and then the header. */
class HashFieldWriter {
  readonly #tx: Transaction;
  readonly #keys: KeyOperationContext;
  readonly #key: Key;
  readonly #before: Uint8Array | undefined;
  readonly #prefix: Key;
  /** Detects repeated field names in a new hash, which has no stored rows to look up. */
  readonly #names: Set<Key> | undefined;
  #added = 0;

  constructor(tx: Transaction, keys: KeyOperationContext, key: Key) {
    const before = findHeaderWithConflictScope(tx, keys, { key, restsOn: "type" });
    requireKeyType(before, keyTypeCodes.hash);
    this.#tx = tx;
    this.#keys = keys;
    this.#key = key;
    this.#before = before;
    this.#prefix = fieldsPrefix(keys, key, before);
    this.#names = before === undefined && tx.assume === undefined ? new Set() : undefined;
  }

  set(name: Key, value: Uint8Array): void {
    const tx = this.#tx;
    const names = this.#names;
    const row = this.#prefix + shortenLongName(name);
    const isNew =
      names === undefined ? !rowExistsEvenIfCorrupt(tx, row) : names.add(name).size > this.#added;
    tx.assume?.(row, isNew ? staysAbsent : staysPresent);
    if (isNew) this.#added++;
    putField(tx, row, { name, value });
  }

  /** Returns the number of new fields. */
  finish(): number {
    const tx = this.#tx;
    const keys = this.#keys;
    const key = this.#key;
    const before = this.#before;
    const added = this.#added;
    if (before === undefined || tx.assume === undefined || isHashWithId(before))
      putCount(tx, keys, { key, before, added });
    else if (added > 0) tx.modify(keys.space.header(key), (header) => withFields(header, added));
    notifyKeyChanged(tx, keys, { event: "hset", key });
    return added;
  }
}

/** Implements HSETNX. Returns whether the field was stored. */
export function setHashFieldIfAbsent(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, name, value }: { readonly key: Key; readonly name: Key; readonly value: Uint8Array },
): boolean {
  const header = hashForWrite(tx, keys, key);
  if (tx.get(fieldsPrefix(keys, key, header) + shortenLongName(name)) !== undefined) return false;
  setHashFields(tx, keys, { key, fields: [[name, value]] });
  return true;
}

interface HashFieldRemoval {
  readonly key: Key;
  readonly names: readonly Key[];
}

/**
 * Implements HDEL. Returns the number of deleted fields. Deleting the last field deletes the key.
 */
export function deleteHashFields(
  tx: Transaction,
  keys: KeyOperationContext,
  removal: HashFieldRemoval,
): number {
  return finishSteps(deleteHashFieldsInSteps(tx, keys, removal));
}

export function* deleteHashFieldsInSteps(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, names }: HashFieldRemoval,
): Steps<number> {
  const before = hashForWrite(tx, keys, key);
  if (before === undefined) return 0;
  const prefix = fieldsPrefix(keys, key, before);
  const removed = yield* countInSteps(names, (name) => {
    const row = prefix + shortenLongName(name);
    const exists = rowExistsEvenIfCorrupt(tx, row);
    if (exists) tx.delete(row);
    return exists;
  });
  if (removed === 0) return 0;
  notifyKeyChanged(tx, keys, { event: "hdel", key });
  if (hashFieldCountFromHeader(before) === removed) {
    removeHeader(tx, keys, { key, row: before });
    notifyKeyChanged(tx, keys, { event: "del", key });
  } else putCount(tx, keys, { key, before, added: -removed });
  return removed;
}

/** Implements HINCRBY. Returns the new value. */
export function incrementHashField(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, name, by }: { readonly key: Key; readonly name: Key; readonly by: bigint },
): bigint {
  const field = fieldForWrite(tx, keys, { key, name });
  const value = parseInt64(field.value ?? zero, hashNotIntegerMessage) + by;
  if (!isInt64(value)) throw new KeyCommandError(incrementOverflowMessage);
  storeIncrement(tx, keys, { field, value: formatInt64Ascii(value), event: "hincrby" });
  return value;
}

/** Implements HINCRBYFLOAT. Returns the new value as stored. */
export function incrementHashFieldFloat(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, name, by }: { readonly key: Key; readonly name: Key; readonly by: LongDouble },
): string {
  const field = fieldForWrite(tx, keys, { key, name });
  const text = formatLongDoubleSum(parseLongDouble(field.value ?? zero, hashNotFloatMessage), by);
  storeIncrement(tx, keys, { field, value: Buffer.from(text, "latin1"), event: "hincrbyfloat" });
  return text;
}

interface FoundField {
  readonly key: Key;
  readonly name: Key;
  readonly header: Uint8Array | undefined;
  readonly row: Key;
  readonly value: Buffer | undefined;
}

function fieldForWrite(
  tx: Transaction,
  keys: KeyOperationContext,
  { key, name }: { readonly key: Key; readonly name: Key },
): FoundField {
  const header = hashForWrite(tx, keys, key);
  const row = fieldsPrefix(keys, key, header) + shortenLongName(name);
  const stored = header && tx.get(row);
  return { key, name, header, row, value: stored && fieldValue(stored) };
}

function storeIncrement(
  tx: Transaction,
  keys: KeyOperationContext,
  change: { readonly field: FoundField; readonly value: Uint8Array; readonly event: string },
): void {
  const { field, value, event } = change;
  const { key, name, header, row } = field;
  putField(tx, row, { name, value });
  putCount(tx, keys, { key, before: header, added: field.value === undefined ? 1 : 0 });
  notifyKeyChanged(tx, keys, { event, key });
}

export function fieldsPrefix(
  { space }: KeyOperationContext,
  key: Key,
  header: Uint8Array | undefined,
): Key {
  const hasId = header !== undefined && isHashWithId(header);
  return hasId ? space.elements + collectionIdFromHeader(header) : space.hashFields(key);
}

export function hashHeader(
  view: ReadView,
  keys: KeyOperationContext,
  key: Key,
): Uint8Array | undefined {
  const row = readHeaderAndRecordHit(view, keys, key);
  requireKeyType(row, keyTypeCodes.hash);
  return row;
}

function hashForWrite(
  tx: Transaction,
  keys: KeyOperationContext,
  key: Key,
): Uint8Array | undefined {
  const row = findHeaderForWrite(tx, keys, key);
  requireKeyType(row, keyTypeCodes.hash);
  return row;
}

/**
 * Writes the header when the count changed. A hash with an id always writes it, because its field
 * rows do not name the key for WATCH and locks.
 */
function putCount(
  tx: Transaction,
  keys: KeyOperationContext,
  change: { readonly key: Key; readonly before: Uint8Array | undefined; readonly added: number },
): void {
  const { key, before, added } = change;
  if (before !== undefined && isHashWithId(before))
    return tx.put(keys.space.header(key), withFields(before, added));
  if (before !== undefined && added === 0) return;
  const count = (before === undefined ? 0 : hashFieldCountFromHeader(before)) + added;
  const header = { key, type: keyTypeCodes.hash, expiry: "keep", before, bodyBytes: 4 } as const;
  const row = putHeaderReturningRow(tx, keys, header);
  row.writeUInt32LE(count, row.length - 4);
}

/**
 * Adds to a header's field count. Transactions apply this at commit, as others may add fields until
 * then.
 */
function withFields(header: Uint8Array | undefined, added: number): Buffer {
  const copy = Buffer.from(must(header, "A hash that gets more fields is there"));
  copy.writeUInt32LE(hashFieldCountFromHeader(copy) + added, headerBodyOffset(copy));
  return copy;
}

function putField(
  tx: Transaction,
  row: Key,
  { name, value }: { readonly name: Key; readonly value: Uint8Array },
): void {
  if (!needsNameShortening(name)) {
    const bytes = tx.reserve(row, 1 + value.length);
    bytes[0] = 0;
    bytes.set(value, 1);
    return;
  }
  const bytes = tx.reserve(row, 5 + name.length + value.length);
  bytes[0] = LONG;
  bytes.writeUInt32LE(name.length, 1);
  bytes.write(name, 5, "latin1");
  bytes.set(value, 5 + name.length);
}

export function decodeField(prefix: Key, [key, value]: Row): HashField {
  return [fieldName(key.slice(prefix.length), value), fieldValue(value)];
}

function fieldValue(row: Uint8Array): Buffer {
  const bytes = asBuffer(row);
  if (((bytes[0] as number) & LONG) === 0) return bytes.subarray(1);
  return bytes.subarray(5 + bytes.readUInt32LE(1));
}

function fieldName(tail: Key, row: Uint8Array): Key {
  const bytes = asBuffer(row);
  if (((bytes[0] as number) & LONG) === 0) return tail;
  return bytes.toString("latin1", 5, 5 + bytes.readUInt32LE(1));
}

const zero = Buffer.from("0", "latin1");
