/**
 * Writes the documents of one bucket during one operation, and maintains the index entries and the
 * bucket's statistics. The caller must call finish() at the end. If a method throws, the caller
 * must undo the partial write by rolling back to a savepoint.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { joinKey, keyAfterPrefix } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { cpuWorkMeter } from "../../base/work-meter.ts";
import { orderedKeyOfRaw } from "../../bson/ordered-key.ts";
import { findElement, readValue } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { UpdateDescription } from "../../mql/update/update.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { compiledRulesOfBucket } from "./bucket-rules.ts";
import type { CompiledBucketRules, CompiledIndexRules } from "./bucket-rules.ts";
import { withArrayDepth, withIndex } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";
import { parseCappedLimits, CappedInsertionOrder } from "./capped.ts";
import { duplicateKeyError } from "./duplicate-key.ts";
import { addToBucketTotals } from "./bucket-totals.ts";
import type { BucketTotals } from "./bucket-totals.ts";
import type { DocumentIndexKeys } from "./index-keys.ts";
import { recordRemoval } from "./prepared-entries.ts";
import type { DoubtfulKeys, EntryChange } from "./prepared-entries.ts";
import { isIncompleteUniqueIndex, readIndexBuildPosition } from "./rebuilt-index.ts";
import { findTakenKeys } from "./taken-keys.ts";
import type { VectorChange, VectorRowWriter } from "./vector/vector-row-writer.ts";
import {
  indexBuildPositionKey,
  UNIQUE_CHECK_POSITION_PREFIX,
  documentRowPrefix,
  indexEntryPrefix,
  encodeIndexEntryValue,
  ROW_PREFIX_BYTES,
  ID_KEY_BYTES_MAX,
  idKeyOffsetInIndexEntry,
  rowRangeOfPrefix,
  truncateKeyWithHash,
} from "./rows.ts";

/** The maximum size of a document in bytes, as in MongoDB. */
export const DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;

/** The number of entries that checkEntries() compares between two calls of `isOver`. */
const CHECKED_ENTRIES = 64;

/** Computing and writing this many index entries takes about 30 ms. */
const STEP_ENTRIES_MAX = 5_000;
/** The same in `cpuWorkMeter` units, because the key of a shape costs as much as a dozen others. */
const STEP_WORK_MAX = 300_000;

/** Fewer unique keys of a document are looked up one by one. */
const SCANNED_KEYS_MIN = 64;

/** The maximum number of documents and bytes that are indexed in a single operation. */
export const INLINE_INDEX_BUILD_DOCUMENTS_MAX = 500;
export const INLINE_INDEX_BUILD_BYTES_MAX = 500_000;

/**
 * Once an operation has inserted into and evicted from a capped bucket this many bytes, its further
 * evictions are marked with `WrittenDocument.isBrief`.
 */
const CAPPED_CHANGE_BYTES_MAX = 4 * 1024 * 1024;
/** An operation stops evicting at this load, which is about 15,000 index entries. */
const EXTRA_EVICTION_LOAD_MAX = 3;
const EVICTION_STEP_BYTES = 1024 * 1024;

export const idFieldName = Buffer.from("_id");

/** A document that was written. */
export interface WrittenDocument {
  readonly kind: "insert" | "update" | "replace" | "delete";
  readonly before: Buffer | undefined;
  readonly after: Buffer | undefined;
  readonly description?: UpdateDescription | undefined;
  /**
   * Set if a capped bucket evicted the document and the operation is too large to also store its
   * contents in the change log.
   */
  readonly isBrief?: boolean | undefined;
}

export interface BucketWriterOptions {
  readonly tx: Transaction;
  /** Saves the bucket definition when an index first encounters an array or a long key. */
  readonly catalog: Record<"save" | "saveShape", (tx: Transaction, bucket: Bucket) => void>;
  readonly bucket: Bucket;
  /** The name for error messages, in the form "namespace.bucket". */
  readonly fullName: string;
  readonly skipsValidator?: boolean | undefined;
  /** A validator needs it for $$NOW. A transaction has only the time at which it began. */
  readonly clock?: Pick<Clock, "now">;
  /** Called for each changed document, in write order. */
  readonly onWritten?: ((written: WrittenDocument) => void) | undefined;
  /** Called for each changed vector, in write order. */
  readonly onVector?: ((change: VectorChange) => void) | undefined;
}

export class BucketWriter {
  readonly #options: BucketWriterOptions;
  readonly #rules: CompiledBucketRules;
  readonly #head: Key;
  readonly counts = { inserted: 0, updated: 0, deleted: 0 };
  readonly insertedIdKeys: Key[] = [];
  readonly #order: CappedInsertionOrder | undefined;
  /** The bytes that the operation has inserted into a capped bucket and evicted from it. */
  movedBytes = 0;
  /** Whether an insert has left evictions that would take long. evictExcess() must make them later. */
  leavesExcess = false;
  /** The entries that the operation has written already, by the Buffer object of the stored document. */
  appliedEntries: ReadonlyMap<Buffer, readonly EntryChange[]> | undefined;
  readonly #workBefore = cpuWorkMeter.done;
  #bucket: Bucket;
  #bytes = 0;
  #entries = 0;
  /** The load of the evictions beyond the first one of each insert. */
  #extraEvictionLoad = 0;

  constructor(options: BucketWriterOptions) {
    this.#options = options;
    this.#bucket = options.bucket;
    this.#rules = compiledRulesOfBucket(options.bucket);
    this.#head = documentRowPrefix(options.bucket.id);
    const limits = parseCappedLimits(options.bucket.settings);
    this.#order = limits && new CappedInsertionOrder(options.tx, options.bucket.id, limits);
  }

  /** The work so far, as a multiple of what one step should do. */
  get load(): number {
    const work = cpuWorkMeter.done - this.#workBefore;
    return Math.max(this.#entries / STEP_ENTRIES_MAX, work / STEP_WORK_MAX);
  }

  /** Whether further documents should wait for a new step. */
  get isFull(): boolean {
    const { inserted, updated, deleted } = this.counts;
    return inserted + updated + deleted > 0 && this.load >= 1;
  }

  /**
   * Inserts a document whose first field is its _id (see withIdFirst()). Throws DuplicateKey on a
   * conflict. With `hasNewId`, the id was just generated, so the check for a duplicate id is
   * skipped.
   */
  insert(document: Buffer, { hasNewId = false } = {}): void {
    const { tx } = this.#options;
    this.#check(document);
    const idKey = documentIdKey(document);
    const row = this.#head + idKey;
    if (!hasNewId && tx.get(row) !== undefined)
      throw duplicateIdError(this.#options.fullName, document);
    const prepared = this.#applyPrepared(undefined, document);
    for (const index of this.#rules.withEntries) {
      this.#change(index, { idKey, document, before: undefined, prepared });
    }
    this.#changeVectors(idKey, undefined, document);
    if (idKey.length === ID_KEY_BYTES_MAX && !this.#bucket.hasLongIds) {
      this.#bucket = { ...this.#bucket, hasLongIds: true };
    }
    tx.put(row, document);
    this.counts.inserted++;
    this.insertedIdKeys.push(idKey);
    this.#bytes += document.length;
    this.#options.onWritten?.({ kind: "insert", before: undefined, after: document });
    if (this.#order !== undefined) this.#append(this.#order, idKey, document.length);
  }

  /** Appends a document to a capped bucket and evicts the oldest documents beyond the limits. */
  #append(order: CappedInsertionOrder, idKey: Key, bytes: number): void {
    order.add(idKey);
    this.movedBytes += bytes;
    // One eviction is always made, so that a limit on the number of documents stays exact.
    if (!this.#evictOldest(order)) return;
    const loadBefore = this.load - this.#extraEvictionLoad;
    while (this.#extraEvictionLoad < EXTRA_EVICTION_LOAD_MAX) {
      if (!this.#evictOldest(order)) return;
      this.#extraEvictionLoad = this.load - loadBefore;
    }
    this.leavesExcess = order.hasExcess(this.#added());
  }

  /** Evicts documents that exceed the limits of a capped bucket, as many as fit in one step. */
  evictExcess(): void {
    const order = this.#order;
    if (order === undefined) return;
    while (!this.isFull && this.movedBytes < EVICTION_STEP_BYTES)
      if (!this.#evictOldest(order)) return;
  }

  #evictOldest(order: CappedInsertionOrder): boolean {
    const oldest = order.takeExcess(this.#added());
    if (oldest === undefined) return false;
    this.movedBytes += oldest.length;
    this.delete(oldest, this.movedBytes > CAPPED_CHANGE_BYTES_MAX);
    return true;
  }

  #added(): BucketTotals {
    return { documents: this.counts.inserted - this.counts.deleted, bytes: this.#bytes };
  }

  /** See Transaction.consume(). */
  consume(): void {
    this.#options.tx.consume(0);
  }

  /** Replaces the document `before` with `after`, which has the same _id. */
  replace(before: Buffer, after: Buffer, description?: UpdateDescription): void {
    this.#check(after, before);
    const idKey = documentIdKey(before);
    this.#options.tx.checkRow?.(this.#head + idKey);
    const prepared = this.#applyPrepared(before, after);
    for (const index of this.#rules.withEntries) {
      this.#change(index, { idKey, document: after, before, prepared });
    }
    this.#changeVectors(idKey, before, after);
    this.#options.tx.put(this.#head + idKey, after);
    this.#bytes += after.length - before.length;
    this.counts.updated++;
    const kind = description === undefined ? "replace" : "update";
    this.#options.onWritten?.({ kind, before, after, description });
  }

  delete(document: Buffer, isBrief = false): void {
    const { tx, onWritten } = this.#options;
    const idKey = documentIdKey(document);
    tx.checkRow?.(this.#head + idKey);
    const prepared = this.#applyPrepared(document, undefined);
    for (const rules of this.#rules.withEntries) {
      if (prepared?.has(rules.index) === true) continue;
      for (const key of rules.storedKeysOf(document)) this.#removeEntry(rules.index, key + idKey);
    }
    this.#changeVectors(idKey, document, undefined);
    tx.delete(this.#head + idKey);
    this.#order?.remove(idKey);
    this.counts.deleted++;
    this.#bytes -= document.length;
    onWritten?.({ kind: "delete", before: document, after: undefined, isBrief });
  }

  /** Adds an existing document to a new index. Uniqueness is checked later by checkEntries(). */
  addEntries(document: Buffer, indexId: number): void {
    const rules = this.#rules.withEntries.find(({ index }) => index.id === indexId);
    const vectors = this.#rules.vectors.find((each) => each.indexId === indexId);
    const idKey = documentIdKey(document);
    if (vectors !== undefined) this.#changeVector(vectors, idKey, { after: document });
    if (rules === undefined) return;
    if (rules.index.isRebuilding !== true) rules.search?.check(document);
    this.#change(rules, { idKey, document, before: undefined, isOld: true });
  }

  /**
   * Returns a function that computes a document's index keys. It replaces addEntries() for callers
   * that write the entries themselves.
   */
  keysToAdd(indexId: number): (document: Buffer) => readonly Key[] {
    const rules = this.#rulesOf(indexId);
    return (document) => {
      if (rules.index.isRebuilding !== true) rules.search?.check(document);
      const found = rules.keysOf(document);
      this.#recordIndexFlags(rules, found);
      return found.keys;
    };
  }

  hasSlowFilter(indexId: number): boolean {
    return this.#rulesOf(indexId).slowFilter !== undefined;
  }

  /** Works like keysToAdd(). The steps may outlast this writer; pass their result to acceptKeys(). */
  keysToAddInSteps(indexId: number, document: Buffer): Pausable<DocumentIndexKeys> {
    return this.#rulesOf(indexId).checkedKeysInSteps(document);
  }

  acceptKeys(indexId: number, found: DocumentIndexKeys): readonly Key[] {
    this.#recordIndexFlags(this.#rulesOf(indexId), found);
    return found.keys;
  }

  #rulesOf(indexId: number): CompiledIndexRules {
    return must(this.#rules.withEntries.find(({ index }) => index.id === indexId));
  }

  /**
   * Throws DuplicateKey if addEntries() added the same key twice to a unique index. One scan of the
   * entries is much cheaper than a lookup per entry. The scan starts at the key `from`. If `isOver`
   * returns true, the scan stops early and returns the key to resume from.
   */
  checkEntries(indexId: number, from: Key = "", isOver = (): boolean => false): Key | undefined {
    const { tx, bucket, fullName } = this.#options;
    const rules = this.#rules.indexes.find(({ index }) => index.id === indexId);
    if (rules?.index.isUnique !== true) return undefined;
    const head = indexEntryPrefix(indexId);
    let last: Key | undefined;
    let count = 0;
    for (const [row, value] of tx.range(head + from, rowRangeOfPrefix(head).end)) {
      const at = idKeyOffsetInIndexEntry(row, value);
      const key = row.slice(ROW_PREFIX_BYTES, at);
      if (key === last) {
        const values = rules.finder.valuesOf(
          must(readDocumentByIdKey(tx, bucket.id, row.slice(at))),
          key,
        );
        throw duplicateKeyError(fullName, {
          index: rules.index.name,
          pattern: rules.index.key,
          values,
        });
      }
      if (++count % CHECKED_ENTRIES === 0 && isOver()) return key;
      last = key;
    }
    return undefined;
  }

  /** Writes the bucket-wide state: capped order, statistics and changes to the definition. */
  finish(): void {
    const { tx, catalog, bucket } = this.#options;
    this.#order?.finish();
    addToBucketTotals(tx, bucket.id, this.#added());
    // If an index has stale entries from another software version, save the whole definition. This
    // records that old and new entries are now mixed, so that the other version does not trust the
    // index either.
    const isStale = bucket.indexes.some((index) => index.hasStaleEntries);
    if (isStale) catalog.save(tx, this.#bucket);
    else if (this.#bucket !== bucket) catalog.saveShape(tx, this.#bucket);
  }

  #changeVectors(idKey: Key, before: Buffer | undefined, after: Buffer | undefined): void {
    const { vectors } = this.#rules;
    for (const each of vectors) this.#changeVector(each, idKey, { before, after });
  }

  #changeVector(
    vectors: VectorRowWriter,
    idKey: Key,
    { before, after }: { readonly before?: Buffer | undefined; readonly after: Buffer | undefined },
  ): void {
    const { tx, onVector } = this.#options;
    const change = vectors.change(tx, idKey, { before, after });
    if (change !== undefined) onVector?.(change);
  }

  #check(document: Buffer, before?: Buffer): void {
    if (document.length > DOCUMENT_BYTES_MAX) {
      const state = `${document.length} bytes are more than ${DOCUMENT_BYTES_MAX}`;
      throw mqlError("BSONObjectTooLarge", `Document is too large: ${state}`, {
        kind: "TOO_LARGE",
      });
    }
    for (const { search } of this.#rules.searches) search?.check(document, before);
    const { skipsValidator, clock } = this.#options;
    if (skipsValidator !== true) this.#rules.validator?.at(must(clock)).check(document, before);
  }

  #applyPrepared(before: Buffer | undefined, after: Buffer | undefined): DoubtfulKeys | undefined {
    const applied = before && this.appliedEntries?.get(before);
    if (applied !== undefined) return new Map(applied.map(({ index }) => [index, []]));
    const entries = this.#rules.preparedEntries;
    if (entries === undefined || entries.before !== before || entries.after !== after)
      return undefined;
    // The entries were prepared without regard to other documents.
    const isAlone = Object.values(this.counts).every((n) => n === 0);
    return isAlone ? entries.applyTo(this.#options.tx) : undefined;
  }

  /** Updates the entries of one index for a change from `before` to `document`. */
  #change(
    rules: CompiledIndexRules,
    change: {
      readonly idKey: Key;
      readonly document: Buffer;
      readonly before: Buffer | undefined;
      /** Whether the document existed before the index was created. */
      readonly isOld?: boolean;
      readonly prepared?: DoubtfulKeys | undefined;
    },
  ): void {
    const { tx } = this.#options;
    const { idKey, document, before } = change;
    const keyChange = rules.changeOf(before, document);
    if (keyChange === undefined) return;
    const { found, added, removed } = keyChange;
    const head = indexEntryPrefix(rules.index.id);
    const doubtful = change.prepared?.get(rules.index);
    this.#entries += added.length;
    if (added.length > 0) {
      const { isUnique, preparesUnique } = rules.index;
      if ((isUnique || preparesUnique) && change.isOld !== true && rules.search === undefined) {
        this.#checkUnique(rules, { idKey, document, keys: added, doubtful });
      }
      const value = encodeIndexEntryValue(idKey);
      if (!doubtful) for (const key of added) tx.put(joinKey(head, key + idKey), value);
    }
    if (!doubtful) for (const key of removed) this.#removeEntry(rules.index, key + idKey);
    this.#recordIndexFlags(rules, found);
  }

  #removeEntry(index: Index, entry: Key): void {
    const { tx } = this.#options;
    this.#entries++;
    tx.delete(indexEntryPrefix(index.id) + entry);
    if (index.state === "building") tx.useReserve(recordRemoval(tx, index, entry));
  }

  #checkUnique(
    { index, finder }: CompiledIndexRules,
    entry: {
      readonly idKey: Key;
      readonly document: Buffer;
      readonly keys: readonly Key[];
      readonly doubtful: readonly Key[] | undefined;
    },
  ): void {
    if (isIncompleteUniqueIndex(this.#options.tx, index)) this.#addRemainingEntries(index);
    for (const key of entry.doubtful ?? this.#doubtfulKeys(index, entry.keys)) {
      const start = indexEntryPrefix(index.id) + key;
      for (const [row, value] of this.#options.tx.range(start, keyAfterPrefix(start))) {
        if (row.slice(idKeyOffsetInIndexEntry(row, value)) === entry.idKey) continue;
        throw duplicateKeyError(this.#options.fullName, {
          index: index.name,
          pattern: index.key,
          values: finder.valuesOf(entry.document, key),
        });
      }
    }
  }

  /** Keeps the order of the keys, so that an error names the document's first duplicate. */
  #doubtfulKeys({ id }: Index, keys: readonly Key[]): readonly Key[] {
    if (keys.length < SCANNED_KEYS_MIN) return keys;
    const taken = new Set(finishSteps(findTakenKeys(this.#options.tx, id, keys.toSorted())));
    return taken.size === 0 ? [] : keys.filter((key) => taken.has(key));
  }

  /**
   * Finishes filling a unique index that is being rebuilt. Throws OVERLOADED if too many documents
   * remain.
   */
  #addRemainingEntries(index: Index): void {
    const { tx, fullName } = this.#options;
    const refusal = (): Error => {
      const state = `its unique index '${index.name}' is being rebuilt`;
      return new CronosError("OVERLOADED", `Cannot add a key to ${fullName} now: ${state}`);
    };
    if (index.hasStaleEntries === true) throw refusal();
    const reached = readIndexBuildPosition(tx, index);
    const start = reached === undefined ? this.#head : `${this.#head}${reached}\0`;
    const documents: Buffer[] = [];
    let bytes = 0;
    for (const [, value] of tx.range(start, rowRangeOfPrefix(this.#head).end)) {
      bytes += value.length;
      if (
        documents.push(asBuffer(value)) > INLINE_INDEX_BUILD_DOCUMENTS_MAX ||
        bytes > INLINE_INDEX_BUILD_BYTES_MAX
      )
        throw refusal();
    }
    for (const document of documents) this.addEntries(document, index.id);
    tx.put(indexBuildPositionKey(index.id), Buffer.from(UNIQUE_CHECK_POSITION_PREFIX, "latin1"));
  }

  /**
   * Records in the definition that the index has arrays or long keys. The planner must know this by
   * the time the entries become visible.
   */
  #recordIndexFlags(
    { index }: CompiledIndexRules,
    { multikey, hasLongKeys }: DocumentIndexKeys,
  ): void {
    if (multikey === undefined && !hasLongKeys) return;
    const now = this.#bucket.indexes.find(({ id }) => id === index.id);
    if (now === undefined) return;
    const fields = now.fields.map((field, at) => withArrayDepth(field, multikey?.[at] ?? 0));
    const isNew = fields.some((field, at) => field !== now.fields[at]);
    if (!isNew && (now.hasLongKeys || !hasLongKeys)) return;
    const changed = { ...now, fields, hasLongKeys: now.hasLongKeys || hasLongKeys };
    this.#bucket = withIndex(this.#bucket, changed);
  }
}

const idPattern: BsonDocument = new Map([["_id", 1]]);

/** Returns the order-preserving key of the document's _id, which must exist. */
export function documentIdKey(document: Buffer): Key {
  return truncateKeyWithHash(
    orderedKeyOfRaw(findElement(document, 0, idFieldName) as never),
    ID_KEY_BYTES_MAX,
  );
}

/** Returns the key of the row that stores the document, which must have an _id. */
export function documentRowKey({ id }: Bucket, document: Buffer): Key {
  return joinKey(documentRowPrefix(id), documentIdKey(document));
}

export function duplicateIdError(fullName: string, document: Buffer): CronosError {
  const values = [readValue(findElement(document, 0, idFieldName) as never)];
  return duplicateKeyError(fullName, { index: "_id_", pattern: idPattern, values });
}

/** Types that an _id cannot have. */
const badIdTypes: ReadonlyMap<number, string> = new Map([
  [bsonTypes.array, "array"],
  [bsonTypes.regex, "regex"],
  [bsonTypes.undefined, "undefined"],
]);

/** Returns a copy of a document that has no _id, with `id` added as the first field. */
export function withNewId(document: Buffer, id: BsonValue): Buffer {
  return buildBsonDocument((writer) => {
    writer.field("_id", id);
    writer.elements(document, 4, document.length - 1);
  });
}

/** Returns the document with _id as its first field. Generates an _id if there is none. */
export function withIdFirst(document: Buffer, newId: () => BsonValue): Buffer {
  const found = findElement(document, 0, idFieldName);
  if (found === undefined) return withNewId(document, newId());
  const bad = badIdTypes.get(found.type);
  if (bad !== undefined) {
    throw mqlError("InvalidIdField", `The '_id' value cannot be of type ${bad}`);
  }
  if (found.type === bsonTypes.document) checkIdDocument(document, found.at);
  if (found.nameAt === 5) return document;
  const start = found.nameAt - 1;
  const end = found.end;
  return buildBsonDocument((writer) => {
    writer.elements(document, start, end);
    writer.elements(document, 4, start);
    writer.elements(document, end, document.length - 1);
  });
}

function checkIdDocument(document: Buffer, at: number): void {
  const id = readValue({ bytes: document, type: bsonTypes.document, at, end: 0 }) as BsonDocument;
  for (const name of id.keys()) {
    if (!name.startsWith("$")) continue;
    const text = "_id fields may not contain '$'-prefixed fields";
    throw mqlError("DollarPrefixedFieldName", `${text}: ${name} is not valid for storage.`);
  }
}

/** Returns the document with the given id key, or undefined if it does not exist. */
export function readDocumentByIdKey(
  view: Pick<Transaction, "get">,
  bucketId: number,
  idKey: Key,
): Buffer | undefined {
  const value = view.get(documentRowPrefix(bucketId) + idKey);
  return value === undefined ? undefined : asBuffer(value);
}
