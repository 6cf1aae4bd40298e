/**
 * The changes of documents, in the order of their commits, for clients that watch: rows of kind 5.
 * A change is only stored while its bucket, its namespace or everything is watched, and for KEPT_MS
 * after that, so that a client can resume. Row 7 has the watched scopes: since which change, and
 * until when.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { Elements, readDocument, readField } from "../../bson/read.ts";
import { Binary, BsonDate, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import type { PathParts } from "../../mql/update/described-path.ts";
import type { UpdateDescription } from "../../mql/update/update.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { decodeBucket, encodeBucket } from "./bucket.ts";
import type { Bucket } from "./bucket.ts";
import { changeKey, changes, nextChangeKey, readChangeKey, watchedKey } from "./rows.ts";

/** How long changes are kept, as long as nobody has more of them. */
export const KEPT_MS = 24 * 60 * 60 * 1000;
export const KEPT_MAX = 1_000_000;

/** Of a change beside its documents. */
const CHANGE_BYTES = 200;

/** Of a new document and its change together: an operation writes 32 MB, also to indexes. */
const WRITTEN_BYTES_MAX = 32 * 1024 * 1024 - 128 * 1024;

/** A longer _id is not stored beside a document that has it. */
const SHORT_ID_BYTES = 1024;

/** Changes of what a bucket is, not of what it has. */
const definitionKinds = ["create", "createIndexes", "dropIndexes", "modify"] as const;
export type DefinitionKind = (typeof definitionKinds)[number];

export function isOfDefinition(kind: string): kind is DefinitionKind {
  return (definitionKinds as readonly string[]).includes(kind);
}

export type StoredKind =
  | DefinitionKind
  | "insert"
  | "update"
  | "replace"
  | "delete"
  | "drop"
  | "rename"
  | "dropDatabase";

export interface StoredChange {
  readonly kind: StoredKind;
  readonly namespace: string;
  readonly bucket: string;
  readonly id?: BsonValue | undefined;
  readonly before?: Buffer | undefined;
  readonly after?: Buffer | undefined;
  readonly description?: UpdateDescription | undefined;
  /** For "rename": the new name. */
  readonly to?: { readonly namespace: string; readonly bucket: string } | undefined;
  /** Of the bucket; views have none, nor have changes that earlier versions kept. */
  readonly uuid?: Buffer | undefined;
  /** Of the bucket whose name a rename has taken. */
  readonly droppedUuid?: Buffer | undefined;
  /** The bucket before and after a change of its definition, with only the index concerned. */
  readonly was?: Bucket | undefined;
  readonly is?: Bucket | undefined;
}

export interface NumberedChange extends StoredChange {
  readonly number: number;
  /** Unix ms. */
  readonly time: number;
}

export type BucketPlace = Pick<StoredChange, "namespace" | "bucket">;

/** "": everything; a namespace; a namespace, "\0", and a bucket. */
export type WatchedScope = string;

export function scopeOf(namespace?: string, bucket?: string): WatchedScope {
  if (namespace === undefined) return "";
  return bucket === undefined ? namespace : `${namespace}\0${bucket}`;
}

interface Watched {
  /** All changes from this number on were kept. */
  readonly since: number;
  /** Unix ms. */
  readonly until: number;
}

export class ChangeLog {
  readonly #onDurable: () => void;
  #watched: ReadonlyMap<WatchedScope, Watched> = new Map();

  constructor(onDurable: () => void) {
    this.#onDurable = onDurable;
  }

  rebuild(tip: ReadView): void {
    this.#watched = readWatched(tip);
  }

  /**
   * Whether changes of the bucket are kept. If not, who begins to watch it before the transaction
   * ends would miss what it has written: then that is a conflict.
   */
  keeps(tx: Transaction, { namespace, bucket }: BucketPlace): boolean {
    const scopes = [scopeOf(), scopeOf(namespace), scopeOf(namespace, bucket)];
    if (scopes.some((scope) => this.#watched.has(scope))) return true;
    if (tx.assume === undefined) return false;
    tx.get(watchedKey);
    tx.assume(watchedKey, {
      holds: (row) => row === undefined || !scopes.some((scope) => decodeWatched(row).has(scope)),
    });
    return false;
  }

  /** Keeps changes of the scope from now on, or for longer. */
  watch(tx: Transaction, scope: WatchedScope): void {
    const watched = new Map(readWatched(tx));
    const { since = nextNumber(tx) } = watched.get(scope) ?? {};
    watched.set(scope, { since, until: tx.now + KEPT_MS });
    this.#save(tx, watched);
  }

  /** From which change on all of the scope were kept; undefined: none are. */
  keptSince(scope: WatchedScope): number | undefined {
    return this.#watched.get(scope)?.since;
  }

  /** Writes changes when the transaction commits, so that their numbers are in its order. */
  add(tx: Transaction, changed: readonly StoredChange[]): void {
    if (changed.length === 0) return;
    const added = changed.map(withinRoom);
    let bytes = 0;
    for (const { before, after, was, is } of added) {
      bytes += CHANGE_BYTES + (before?.length ?? 0) + (after?.length ?? 0);
      if (was !== undefined) bytes += encodeBucket(was).length;
      if (is !== undefined) bytes += encodeBucket(is).length;
    }
    tx.atCommit((own) => {
      let number = nextNumber(own);
      for (const change of added) {
        const row = encode(change, own.now);
        own.put(changeKey(number++), row);
        // Watching must not keep a full disk from getting emptier.
        if (change.kind === "delete" && change.before === undefined) own.useReserve(row.length);
      }
      own.reserve(nextChangeKey, NUMBER_BYTES).writeUIntLE(number, 0, NUMBER_BYTES);
      own.onDurable(this.#onDurable);
    }, bytes);
  }

  /** Whether prune() may have something to do. */
  get isKeeping(): boolean {
    return this.#watched.size > 0;
  }

  /**
   * Deletes some of what was kept for long enough, or is before `readBefore`. True: there is more.
   */
  prune(tx: Transaction, readBefore = 0): boolean {
    const { now } = tx;
    const watched = new Map(readWatched(tx));
    const before = watched.size;
    for (const [scope, { until }] of watched) if (until < now) watched.delete(scope);
    if (watched.size !== before) this.#save(tx, watched);
    const next = nextNumber(tx);
    let end: number | undefined;
    let count = 0;
    for (const [row, value] of tx.range(changes.start, changes.end, { limit: PRUNED_MAX })) {
      const number = readChangeKey(row);
      const isKept = watched.size > 0 && number + KEPT_MAX >= next;
      if (number >= readBefore && isKept && timeOf(asBuffer(value)) + KEPT_MS > now) break;
      end = number + 1;
      count++;
    }
    if (end === undefined) return false;
    tx.deleteRange(changes.start, changeKey(end));
    tx.useReserve();
    return count === PRUNED_MAX;
  }

  #save(tx: Transaction, watched: ReadonlyMap<WatchedScope, Watched>): void {
    const row = new Map<string, BsonValue>();
    let at = 0;
    for (const [scope, { since, until }] of watched) {
      row.set(String(at++), [new Binary(0, Buffer.from(scope)), BigInt(since), BigInt(until)]);
    }
    tx.put(watchedKey, encodeDocument(row));
    tx.useReserve(RESERVE_BYTES);
    tx.onApplied(() => (this.#watched = watched));
  }
}

/**
 * Watching must not keep a large document from being written. Where there is no room, the change is
 * kept without the old document, and if that is not enough without the new one.
 */
function withinRoom(change: StoredChange): StoredChange {
  const { before, after, description } = change;
  if (after === undefined) return change;
  // The receipt of a write has the _id once more.
  const room = WRITTEN_BYTES_MAX - 2 * after.length - longIdBytes(after);
  const old = before?.length ?? 0;
  // What is described is a part of the new document.
  if (old + after.length <= room) return change;
  const described = description ? encodeDocument(description.updatedFields).length : 0;
  if (old + described <= room) return change;
  return { ...change, before: undefined, after: described <= room ? after : undefined };
}

/** Bytes of the _id of a document, which is its first field; 0 if it is short. */
function longIdBytes(document: Buffer | undefined): number {
  if (document === undefined || document.length <= SHORT_ID_BYTES) return 0;
  const first = new Elements(document);
  first.next();
  return first.end > SHORT_ID_BYTES ? first.end : 0;
}

const PRUNED_MAX = 10_000;
/** For watching on a full disk: a few rows. */
const RESERVE_BYTES = 64 * 1024;
const NUMBER_BYTES = 6;

function readWatched(view: ReadView): ReadonlyMap<WatchedScope, Watched> {
  const bytes = view.get(watchedKey);
  return bytes === undefined ? new Map() : decodeWatched(bytes);
}

function decodeWatched(bytes: Uint8Array): ReadonlyMap<WatchedScope, Watched> {
  const watched = new Map<WatchedScope, Watched>();
  for (const entry of readDocument(asBuffer(bytes)).values()) {
    const [scope, since, until] = entry as readonly [Binary, bigint, bigint];
    watched.set(scope.bytes.toString(), { since: Number(since), until: Number(until) });
  }
  return watched;
}

/** The number that the next change gets. */
export function nextNumber(view: ReadView): number {
  const bytes = view.get(nextChangeKey);
  return bytes === undefined ? 1 : asBuffer(bytes).readUIntLE(0, NUMBER_BYTES);
}

/** Changes from a number on. */
export function* changesFrom(view: ReadView, from: number): Iterable<NumberedChange> {
  for (const [row, value] of view.range(changeKey(from), changes.end)) {
    yield decode(readChangeKey(row), asBuffer(value));
  }
}

/** The number of the oldest change that is there, or of the next one. */
export function oldestNumber(view: ReadView): number {
  const [first] = view.range(changes.start, changes.end, { limit: 1 });
  return first === undefined ? nextNumber(view) : readChangeKey(first[0]);
}

/** The number of the first change at or after a time. */
export function numberAt(view: ReadView, time: number): number {
  let [low, high] = [oldestNumber(view), nextNumber(view)];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const [row] = view.range(changeKey(middle), changes.end, { limit: 1 });
    if (row !== undefined && timeOf(asBuffer(row[1])) < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Its time is first in a change: see encode(). */
function timeOf(bytes: Buffer): number {
  return Number(bytes.readBigInt64LE(TIME_AT));
}

/** Behind the length, the type and the name "t". */
const TIME_AT = 7;

function encode(change: StoredChange, now: number): Buffer {
  const { kind, namespace, bucket, id, before, after, description, to } = change;
  const fields = new Map<string, BsonValue>([
    ["t", new BsonDate(now)],
    ["k", kind],
    ["n", namespace],
    ["b", bucket],
  ]);
  if (id !== undefined && longIdBytes(after ?? before) === 0) fields.set("i", id);
  const setBytes = (name: string, bytes: Buffer | undefined): void => {
    if (bytes !== undefined) fields.set(name, new Binary(0, bytes));
  };
  setBytes("o", before);
  setBytes("d", after);
  setBytes("c", change.uuid);
  setBytes("x", change.droppedUuid);
  setBytes("w", change.was && encodeBucket(change.was));
  setBytes("s", change.is && encodeBucket(change.is));
  if (to !== undefined) fields.set("r", [to.namespace, to.bucket]);
  if (description !== undefined) {
    const { updatedFields, removedFields, truncatedArrays, ambiguousPaths } = description;
    const truncated = truncatedArrays.map(({ field, newSize }) => [field, newSize]);
    const told = [updatedFields, [...removedFields], truncated];
    fields.set("u", ambiguousPaths === undefined ? told : [...told, ambiguousPaths]);
  }
  return encodeDocument(fields);
}

function decode(number: number, bytes: Buffer): NumberedChange {
  const fields = readDocument(bytes);
  const to = fields.get("r") as readonly [string, string] | undefined;
  const bytesOf = (name: string) => (fields.get(name) as Binary | undefined)?.bytes;
  const [before, after] = [bytesOf("o"), bytesOf("d")];
  const document = after ?? before;
  const bucket = fields.get("b") as string;
  const definition = (name: string): Bucket | undefined => {
    const row = bytesOf(name);
    // A change knows its namespace by name only.
    return row && decodeBucket(row, 0, bucket);
  };
  return {
    number,
    time: timeOf(bytes),
    kind: fields.get("k") as StoredKind,
    namespace: fields.get("n") as string,
    bucket,
    id: fields.has("i") ? fields.get("i") : document && readField(document, "_id"),
    before,
    after,
    uuid: bytesOf("c"),
    droppedUuid: bytesOf("x"),
    was: definition("w"),
    is: definition("s"),
    description: descriptionOf(fields.get("u")),
    to: to && { namespace: to[0], bucket: to[1] },
  };
}

function descriptionOf(value: BsonValue | undefined): UpdateDescription | undefined {
  if (value === undefined) return undefined;
  const [updated, removed, truncated, ambiguousPaths] = value as unknown as readonly [
    BsonDocument,
    readonly string[],
    readonly (readonly [string, number])[],
    ReadonlyMap<string, PathParts>?,
  ];
  return {
    updatedFields: isDocument(updated) ? updated : new Map(),
    removedFields: removed,
    truncatedArrays: truncated.map(([field, newSize]) => ({ field, newSize })),
    ...(ambiguousPaths && { ambiguousPaths }),
  };
}
