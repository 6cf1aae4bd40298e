/**
 * The changes of documents, in the order of their commits, for clients that watch: rows of kind 5.
 * change-log.ts decides which changes are stored, and for how long.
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
import type { BucketPlace } from "./change-scope.ts";
import { changeKey, changes, nextChangeKey, readChangeKey } from "./rows.ts";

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
  /** "watch" is no change: it separates the tokens from before and after a scope is watched. */
  readonly kind: StoredKind | "watch";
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
  /** Unix ms of the commit, if the change is stored later: see recent-changes.ts. */
  readonly happenedAt?: number | undefined;
}

export interface NumberedChange extends StoredChange {
  readonly number: number;
  /** Of the commit, Unix ms. */
  readonly time: number;
}

export type ChangedPlace = Pick<StoredChange, "namespace" | "bucket" | "uuid">;

/** About the size of its row. */
export function bytesOfChange({ before, after, was, is }: StoredChange): number {
  const definitions = (was ? encodeBucket(was).length : 0) + (is ? encodeBucket(is).length : 0);
  return CHANGE_BYTES + (before?.length ?? 0) + (after?.length ?? 0) + definitions;
}

/** Writes changes with the next numbers. */
export function appendChanges(tx: Transaction, added: Iterable<StoredChange>): void {
  let number = nextNumber(tx);
  for (const change of added) {
    const row = encodeChange(change, tx.now);
    tx.put(changeKey(number++), row);
    // Watching must not keep a full disk from getting emptier.
    if (change.kind === "delete" && change.before === undefined) tx.useReserve(row.length);
  }
  tx.reserve(nextChangeKey, NUMBER_BYTES).writeUIntLE(number, 0, NUMBER_BYTES);
}

/**
 * Watching must not keep a large document from being written. Where there is no room, the change is
 * kept without the old document, and if that is not enough without the new one.
 */
export function withinRoom(change: StoredChange): StoredChange {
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

const NUMBER_BYTES = 6;

/** The number that the next change gets. */
export function nextNumber(view: ReadView): number {
  const bytes = view.get(nextChangeKey);
  return bytes === undefined ? 1 : asBuffer(bytes).readUIntLE(0, NUMBER_BYTES);
}

/** Changes from a number on. */
export function* changesFrom(view: ReadView, from: number): Iterable<NumberedChange> {
  for (const [row, value] of view.range(changeKey(from), changes.end)) {
    yield decodeChange(readChangeKey(row), asBuffer(value));
  }
}

/** The number of the oldest change that is there, or of the next one. */
export function oldestNumber(view: ReadView): number {
  const [first] = view.range(changes.start, changes.end, { limit: 1 });
  return first === undefined ? nextNumber(view) : readChangeKey(first[0]);
}

/** The number of the first change that was stored at or after a time. */
export function numberAt(view: ReadView, time: number): number {
  let low = oldestNumber(view);
  let high = nextNumber(view);
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const [row] = view.range(changeKey(middle), changes.end, { limit: 1 });
    if (row !== undefined && timeOf(asBuffer(row[1])) < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** When the newest change was stored; -1 if there is none. */
export function lastStoredAt(view: ReadView): number {
  const row = view.get(changeKey(nextNumber(view) - 1));
  return row === undefined ? -1 : timeOf(asBuffer(row));
}

/** When a change was stored. That is its first field: see encodeChange(). */
export function timeOf(bytes: Buffer): number {
  return Number(bytes.readBigInt64LE(TIME_AT));
}

/** The places of a stored change, without decoding its documents. */
export function placesOf(bytes: Buffer): readonly BucketPlace[] {
  if (readField(bytes, "k") === "watch") return [];
  const namespace = readField(bytes, "n") as string;
  const bucket = readField(bytes, "b") as string;
  const to = readField(bytes, "r") as readonly [string, string] | undefined;
  return [{ namespace, bucket }, ...(to ? [{ namespace: to[0], bucket: to[1] }] : [])];
}

/** Behind the length, the type and the name "t". */
const TIME_AT = 7;

export function encodeChange(change: StoredChange, now: number): Buffer {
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
  if (change.happenedAt !== undefined) fields.set("h", new BsonDate(change.happenedAt));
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

export function decodeChange(number: number, bytes: Buffer): NumberedChange {
  const fields = readDocument(bytes);
  const to = fields.get("r") as readonly [string, string] | undefined;
  const bytesOf = (name: string) => (fields.get(name) as Binary | undefined)?.bytes;
  const before = bytesOf("o");
  const after = bytesOf("d");
  const document = after ?? before;
  const bucket = fields.get("b") as string;
  const definition = (name: string): Bucket | undefined => {
    const row = bytesOf(name);
    // A change knows its namespace by name only.
    return row && decodeBucket(row, 0, bucket);
  };
  return {
    number,
    time: fields.has("h") ? (fields.get("h") as BsonDate).ms : timeOf(bytes),
    kind: fields.get("k") as StoredChange["kind"],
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
