/**
 * Stores document changes in commit order (rows of kind 5) for clients that watch them.
 * change-log.ts decides which changes are stored, and for how long.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Key } from "../../base/key.ts";
import { ElementCursor, findElement, readDocument, readField } from "../../bson/read.ts";
import { Binary, BsonDate, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import type { BsonWriter } from "../../bson/write.ts";
import type { PathSegments } from "../../mql/update/described-path.ts";
import type { UpdateDescription } from "../../mql/update/update.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { decodeBucket, encodeBucket } from "./bucket.ts";
import type { Bucket } from "./bucket.ts";
import { changesInRow, countChangesInRow } from "./change-chunks.ts";
import type { PreparedChange } from "./change-chunks.ts";
import type { QualifiedBucketName } from "./change-scope.ts";
import { reconstructDescription } from "./reconstruct-description.ts";
import { changeNumberOfRowKey, sharedChangeLog } from "./rows.ts";
import type { ChangeLogRows } from "./rows.ts";

/** The estimated size of a change, excluding its documents. */
const CHANGE_BYTES = 200;

/**
 * The maximum combined size of a new document and its change. An operation can write 32 MB, and the
 * rest is left for index entries.
 */
const WRITTEN_BYTES_MAX = 32 * 1024 * 1024 - 128 * 1024;

/** An _id longer than this is not stored separately if the change includes the document. */
const SHORT_ID_BYTES = 1024;

/** The kinds of changes that affect a bucket's definition rather than its documents. */
const definitionKinds = ["create", "createIndexes", "dropIndexes", "modify"] as const;
export type DefinitionChangeKind = (typeof definitionKinds)[number];

export function isDefinitionChange(kind: string): kind is DefinitionChangeKind {
  return (definitionKinds as readonly string[]).includes(kind);
}

export type StoredChangeKind =
  | DefinitionChangeKind
  | "insert"
  | "update"
  | "replace"
  | "delete"
  | "drop"
  | "rename"
  | "dropDatabase";

export interface StoredChange {
  /**
   * "watch" is only a marker. It separates resume tokens from before and after a watch starts, or
   * takes the place of an erased change (erased-changes.ts). With a namespace, it marks the point at
   * which that namespace has left its path.
   */
  readonly kind: StoredChangeKind | "watch";
  readonly namespace: string;
  /** It is absent in changes that earlier versions stored, and is not stored for "global". */
  readonly namespaceId?: number | undefined;
  readonly bucket: string;
  readonly id?: BsonValue | undefined;
  readonly before?: Buffer | undefined;
  readonly after?: Buffer | undefined;
  readonly description?: UpdateDescription | undefined;
  /** The new name of the bucket, if the kind is "rename". */
  readonly to?: { readonly namespace: string; readonly bucket: string } | undefined;
  readonly toNamespaceId?: number | undefined;
  /** The bucket's UUID. It is absent for views and in changes that earlier versions stored. */
  readonly uuid?: Buffer | undefined;
  /** The UUID of the bucket that a rename replaced. */
  readonly droppedUuid?: Buffer | undefined;
  /** The definition before and after the change, listing only the affected index. */
  readonly was?: Bucket | undefined;
  readonly is?: Bucket | undefined;
  /** The commit time in Unix ms, set only if the change is stored later (see recent-changes.ts). */
  readonly happenedAt?: number | undefined;
}

export interface NumberedChange extends StoredChange {
  readonly number: number;
  /** The commit time in Unix ms. */
  readonly time: number;
}

export type ChangedBucket = Pick<StoredChange, "namespace" | "namespaceId" | "bucket" | "uuid">;

/** Estimates the size of the change's row. */
export function estimateChangeBytes({ before, after, was, is }: StoredChange): number {
  const definitions = (was ? encodeBucket(was).length : 0) + (is ? encodeBucket(is).length : 0);
  return CHANGE_BYTES + (before?.length ?? 0) + (after?.length ?? 0) + definitions;
}

export function prepareChange(change: StoredChange): PreparedChange {
  // Allow the change of a delete to use reserved disk space, so that a change feed does not block
  // deletes on a full disk.
  const mayUseReserve = change.kind === "delete" && change.before === undefined;
  return { row: encodeChange(change, 0), mayUseReserve };
}

const happenedAtField = Buffer.from("h");
const beforeField = Buffer.from("o");

/** Prepares a row of another shard's change log, usually without decoding its documents. */
export function prepareForeignChange(row: Buffer): PreparedChange & QualifiedBucketName {
  const namespace = readField(row, "n") as string;
  const bucket = readField(row, "b") as string;
  // The change gets the time at which it is stored here, so that the times stay in order.
  if (findElement(row, 0, happenedAtField) !== undefined)
    return { namespace, bucket, ...prepareChange(decodeChange(0, row)) };
  const hasBefore = findElement(row, 0, beforeField) !== undefined;
  return { namespace, bucket, row, mayUseReserve: !hasBefore && readField(row, "k") === "delete" };
}

/** Appends changes to the change log and numbers them consecutively. */
export function appendPreparedChanges(
  tx: Transaction,
  added: readonly PreparedChange[],
  log = sharedChangeLog,
): void {
  let number = nextChangeNumber(tx, log);
  const { now } = tx;
  for (const { row, mayUseReserve } of added) {
    number += countChangesInRow(row);
    const stored = tx.reserve(log.keyOf(number - 1), row.length);
    stored.set(row);
    stored.writeUIntLE(now, TIME_AT, NUMBER_BYTES);
    if (mayUseReserve) tx.useReserve(row.length);
  }
  putNextChangeNumber(tx, log, number);
}

export function putNextChangeNumber(tx: Transaction, log: ChangeLogRows, number: number): void {
  tx.reserve(log.nextKey, NUMBER_BYTES).writeUIntLE(number, 0, NUMBER_BYTES);
}

/**
 * Trims a change to fit the operation's write limit, so that a watch never makes a large write
 * fail. The old document is dropped first and, if that is not enough, the new document too.
 */
export function trimChangeToWriteLimit(change: StoredChange): StoredChange {
  const { before, after, description } = change;
  if (after === undefined) return change;
  // Leave room for the new document twice (its row and the change), and for a long _id, which the
  // receipt of a retryable write stores again.
  const bytesLeft = WRITTEN_BYTES_MAX - 2 * after.length - longIdBytes(after);
  const old = before?.length ?? 0;
  // The update description is never larger than the new document, so it need not be measured.
  if (old + after.length <= bytesLeft) return change;
  const described = description
    ? buildBsonDocument((writer) => writeUpdatedFields(writer, description)).length
    : 0;
  if (old + described <= bytesLeft) return change;
  return { ...change, before: undefined, after: described <= bytesLeft ? after : undefined };
}

/** Returns the size of the document's _id (its first field), or 0 if the _id is short. */
function longIdBytes(document: Buffer | undefined): number {
  if (document === undefined || document.length <= SHORT_ID_BYTES) return 0;
  const first = new ElementCursor(document);
  first.next();
  return first.end > SHORT_ID_BYTES ? first.end : 0;
}

const NUMBER_BYTES = 6;

/** Returns the number that the next change will get. */
export function nextChangeNumber(view: ReadView, log = sharedChangeLog): number {
  const bytes = view.get(log.nextKey);
  return bytes === undefined ? 1 : asBuffer(bytes).readUIntLE(0, NUMBER_BYTES);
}

/** Yields the stored changes, starting at number `from`. */
export function* readChangesFrom(
  view: ReadView,
  from: number,
  log = sharedChangeLog,
): Iterable<NumberedChange> {
  for (const [key, value] of view.range(log.keyOf(from), log.end)) {
    const row = asBuffer(value);
    const storedAt = storedChangeTime(row);
    const changes = changesInRow(row);
    let number = changeNumberOfRowKey(key) - changes.length + 1;
    for (const change of changes) {
      if (number >= from) yield decodeChange(number, change, storedAt);
      number++;
    }
  }
}

export function firstChangeNumberInRow(key: Key, row: Buffer): number {
  return changeNumberOfRowKey(key) - countChangesInRow(row) + 1;
}

/** Returns a copy of each change in a stored row, as it would be stored in a row of its own. */
export function copyChangesInRow(row: Buffer): Buffer[] {
  const changes = changesInRow(Buffer.from(row));
  for (const change of changes) change.writeUIntLE(storedChangeTime(row), TIME_AT, NUMBER_BYTES);
  return changes;
}

/** Returns the number of the oldest stored change, or the next number if the log is empty. */
export function oldestChangeNumber(view: ReadView, log = sharedChangeLog): number {
  const [first] = view.range(log.start, log.end, { limit: 1 });
  if (first === undefined) return nextChangeNumber(view, log);
  return firstChangeNumberInRow(first[0], asBuffer(first[1]));
}

/** Returns the number of the first change that was stored at or after `time`. */
export function firstChangeNumberSince(
  view: ReadView,
  time: number,
  log = sharedChangeLog,
): number {
  let low = oldestChangeNumber(view, log);
  let high = nextChangeNumber(view, log);
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const [row] = view.range(log.keyOf(middle), log.end, { limit: 1 });
    if (row !== undefined && storedChangeTime(asBuffer(row[1])) < time) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the time at which the newest change was stored, or -1 if there is none. */
export function lastChangeStoredAt(view: ReadView, log = sharedChangeLog): number {
  const row = view.get(log.keyOf(nextChangeNumber(view, log) - 1));
  return row === undefined ? -1 : storedChangeTime(asBuffer(row));
}

/** Returns the time at which an encoded change was stored. encodeChange() writes it first. */
export function storedChangeTime(bytes: Buffer): number {
  return Number(bytes.readBigInt64LE(TIME_AT));
}

/** Returns the buckets that an encoded change affects, without decoding its documents. */
export function bucketsOfStoredChange(bytes: Buffer): readonly QualifiedBucketName[] {
  const namespace = readField(bytes, "n") as string;
  if (namespace === "") return [];
  const bucket = readField(bytes, "b") as string;
  const to = readField(bytes, "r") as readonly [string, string] | undefined;
  return [{ namespace, bucket }, ...(to ? [{ namespace: to[0], bucket: to[1] }] : [])];
}

/** Unlike a change of a whole namespace, a marker concerns only the scope that it names. */
export function isStoredMarker(bytes: Buffer): boolean {
  return readField(bytes, "k") === "watch";
}

/** The offset of the time, which follows the BSON length, the type byte and the name "t". */
const TIME_AT = 7;

/** Encodes a "watch" marker, which has a number but which feeds skip. */
export function encodeMarker(time: number): Buffer {
  return encodeChange({ kind: "watch", namespace: "", bucket: "" }, time);
}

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
  if (change.namespaceId) fields.set("e", change.namespaceId);
  if (change.toNamespaceId) fields.set("f", change.toNamespaceId);
  setBytes("o", before);
  setBytes("d", after);
  setBytes("c", change.uuid);
  setBytes("x", change.droppedUuid);
  setBytes("w", change.was && encodeBucket(change.was));
  setBytes("s", change.is && encodeBucket(change.is));
  if (to !== undefined) fields.set("r", [to.namespace, to.bucket]);
  return buildBsonDocument((writer) => {
    for (const [name, value] of fields) writer.field(name, value);
    if (description !== undefined) writeDescription(writer, description);
  });
}

function writeDescription(writer: BsonWriter, description: UpdateDescription): void {
  const { removedFields, truncatedArrays, ambiguousPaths } = description;
  const truncated = truncatedArrays.map(({ field, newSize }) => [field, newSize]);
  writer.beginArray("u");
  writer.beginDocument("0");
  writeUpdatedFields(writer, description);
  writer.end();
  writer.item(1, removedFields);
  writer.item(2, truncated);
  if (ambiguousPaths !== undefined) writer.item(3, ambiguousPaths);
  writer.end();
}

function writeUpdatedFields(writer: BsonWriter, description: UpdateDescription): void {
  const { rawFields } = description;
  if (rawFields !== undefined) for (const [path, value] of rawFields) writer.rawField(path, value);
  else for (const [path, value] of description.updatedFields) writer.field(path, value);
}

export function decodeChange(
  number: number,
  bytes: Buffer,
  storedAt = storedChangeTime(bytes),
): NumberedChange {
  const fields = readDocument(bytes);
  const to = fields.get("r") as readonly [string, string] | undefined;
  const bytesOf = (name: string) => (fields.get(name) as Binary | undefined)?.bytes;
  const before = bytesOf("o");
  const after = bytesOf("d");
  const document = after ?? before;
  const kind = fields.get("k") as StoredChange["kind"];
  const description =
    descriptionOf(fields.get("u")) ??
    (kind === "update" && before && after ? reconstructDescription(before, after) : undefined);
  const bucket = fields.get("b") as string;
  const definition = (name: string): Bucket | undefined => {
    const row = bytesOf(name);
    // Feeds do not use a definition's namespace, so the id is a placeholder.
    return row && decodeBucket(row, 0, bucket);
  };
  return {
    number,
    time: fields.has("h") ? (fields.get("h") as BsonDate).ms : storedAt,
    kind,
    namespace: fields.get("n") as string,
    namespaceId: fields.get("e") as number | undefined,
    toNamespaceId: fields.get("f") as number | undefined,
    bucket,
    id: fields.has("i") ? fields.get("i") : document && readField(document, "_id"),
    before,
    after,
    uuid: bytesOf("c"),
    droppedUuid: bytesOf("x"),
    was: definition("w"),
    is: definition("s"),
    description,
    to: to && { namespace: to[0], bucket: to[1] },
  };
}

function descriptionOf(value: BsonValue | undefined): UpdateDescription | undefined {
  if (value === undefined) return undefined;
  const [updated, removed, truncated, ambiguousPaths] = value as unknown as readonly [
    BsonDocument,
    readonly string[],
    readonly (readonly [string, number])[],
    ReadonlyMap<string, PathSegments>?,
  ];
  return {
    updatedFields: isDocument(updated) ? updated : new Map(),
    removedFields: removed,
    truncatedArrays: truncated.map(([field, newSize]) => ({ field, newSize })),
    ...(ambiguousPaths && { ambiguousPaths }),
  };
}
