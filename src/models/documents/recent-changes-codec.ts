/**
 * Encodes the recent changes of a scope that a client starts watching, and merges those that other
 * shards send. They are stored in one operation, which cannot pause. So the documents of a change
 * are only copied: its row has no _id and no update description, and decodeChange() derives both.
 */
import { readField } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import type { BsonDate } from "../../bson/types.ts";
import type { WrittenDocument } from "./bucket-writer.ts";
import { decodeChange, encodeChange } from "./changes.ts";
import type { ChangedBucket } from "./changes.ts";

export interface RecentChange {
  /** The commit time in Unix ms, which the row has in its field "h". */
  readonly time: number;
  readonly row: Buffer;
}

export interface EncodedRecentChanges {
  /** The encoded changes, oldest first. */
  readonly rows: readonly Buffer[];
  /** The commit time of the newest change that is missing from `rows`, or -1 if none is missing. */
  readonly lostAt: number;
}

const removals: ReadonlySet<unknown> = new Set(["drop", "rename", "dropDatabase"]);

/** The size of a BSON element's type and one-letter name. */
const NAME_BYTES = 3;
const DATE_BYTES = NAME_BYTES + 8;
/** The size of a binary element without its content. */
const BINARY_BYTES = NAME_BYTES + 5;

/** Encodes the writes of documents much faster than encodeChange(). */
export class RecentChangeEncoder {
  /** The rows of changes without a time and documents, by kind, namespace id and bucket. */
  readonly #heads = new Map<string, { readonly place: ChangedBucket; readonly row: Buffer }>();

  encode(place: ChangedBucket, { kind, before, after }: WrittenDocument, time: number): Buffer {
    const head = this.#headOf(place, kind);
    const sizeOf = (document?: Buffer) => (document ? BINARY_BYTES + document.length : 0);
    const row = Buffer.allocUnsafe(head.length + DATE_BYTES + sizeOf(before) + sizeOf(after));
    row.set(head);
    row.writeInt32LE(row.length);
    let at = writeName(row, head.length - 1, { type: bsonTypes.date, name: "h" });
    at = row.writeUInt16LE(0, row.writeUIntLE(time, at, 6));
    if (before !== undefined) at = writeBinary(row, at, { name: "o", bytes: before });
    if (after !== undefined) at = writeBinary(row, at, { name: "d", bytes: after });
    row[at] = 0;
    return row;
  }

  #headOf(place: ChangedBucket, kind: WrittenDocument["kind"]): Buffer {
    const name = `${kind} ${place.namespaceId} ${place.bucket}`;
    const known = this.#heads.get(name);
    if (known && known.place.uuid === place.uuid && known.place.namespace === place.namespace)
      return known.row;
    const row = encodeChange({ ...place, kind }, 0);
    this.#heads.set(name, { place, row });
    return row;
  }
}

function writeName(
  row: Buffer,
  at: number,
  { type, name }: { type: number; name: string },
): number {
  row[at] = type;
  row[at + 1] = name.charCodeAt(0);
  row[at + 2] = 0;
  return at + NAME_BYTES;
}

function writeBinary(
  row: Buffer,
  at: number,
  { name, bytes }: { name: string; bytes: Buffer },
): number {
  const subtypeAt = row.writeInt32LE(
    bytes.length,
    writeName(row, at, { type: bsonTypes.binary, name }),
  );
  row[subtypeAt] = 0;
  row.set(bytes, subtypeAt + 1);
  return subtypeAt + 1 + bytes.length;
}

/** Adds the fields that decodeChange() derives, for a node of an earlier release. */
export function withDerivedFields({ time, row }: RecentChange): RecentChange {
  return { time, row: encodeChange({ ...decodeChange(0, row), happenedAt: time }, 0) };
}

/** Returns the newest changes that fit in `bytesMax`, and marks older changes as lost. */
export function encodeRecentChanges(
  all: readonly RecentChange[],
  lostAt: number,
  bytesMax: number,
): EncodedRecentChanges {
  let bytes = 0;
  const missing = all.findLastIndex(({ row }) => (bytes += row.length) > bytesMax);
  const rows = all.slice(missing + 1).map(({ row }) => row);
  return { rows, lostAt: Math.max(lostAt, all[missing]?.time ?? -1) };
}

/** Returns the changes from all shards, oldest first. */
export function decodeRecentChanges(parts: readonly EncodedRecentChanges[]): RecentChange[] {
  return parts
    .flatMap(({ rows }) => rows.map((row) => ({ time: (readField(row, "h") as BsonDate).ms, row })))
    .sort((a, b) => a.time - b.time);
}

/**
 * Merges local and remote changes by time. Within one millisecond, remote document writes come
 * after the creation of a bucket and before its removal.
 */
export function mergeChangesByTime(
  own: readonly RecentChange[],
  others: readonly RecentChange[],
): RecentChange[] {
  const merged: RecentChange[] = [];
  let at = 0;
  for (const change of own) {
    const isRemoval = at < others.length && removals.has(readField(change.row, "k"));
    const end = change.time + (isRemoval ? 1 : 0);
    for (let next = others[at]; next && next.time < end; next = others[++at]) merged.push(next);
    merged.push(change);
  }
  return merged.concat(others.slice(at));
}
