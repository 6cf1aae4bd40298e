/** Defines the output of the RDB value decoder, which yields one part for each element. */
import type { Key } from "../../../base/key.ts";
import type { StreamId } from "../streams/stream-id.ts";
import type { PendingEntry, StreamState } from "../streams/stream-rows.ts";

export type RdbValueElement =
  | { readonly kind: "string" | "list" | "set"; readonly value: Buffer }
  | { readonly kind: "hash"; readonly name: Buffer; readonly value: Buffer }
  | { readonly kind: "zset"; readonly value: Buffer; readonly score: number }
  | RdbStreamElement;

/** A part of a stream. Parts arrive in the order: entry* stream (group (consumer pending*)*)*. */
export type RdbStreamElement =
  | { readonly kind: "entry"; readonly id: StreamId; readonly fields: readonly Buffer[] }
  | ({ readonly kind: "stream" } & Pick<StreamState, "lastId" | "maxDeletedId" | "entriesAdded">)
  | { readonly kind: "group"; readonly name: Key; readonly lastId: StreamId; entriesRead: number }
  | { readonly kind: "consumer"; readonly name: Key; readonly seenAt: number }
  | ({ readonly kind: "pending" } & PendingEntry);

/** The type bytes that start an RDB value. They are the same in Redis and Valkey. */
export const rdbTypes = {
  string: 0,
  list: 1,
  set: 2,
  zsetWithTextScores: 3,
  hash: 4,
  zset: 5,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listOfZiplists: 14,
  streamWithoutCounters: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listOfListpacks: 18,
  stream: 19,
  setListpack: 20,
  streamWithActiveTimes: 21,
} as const;

export const streamEntryFlags = { deleted: 1, sameNames: 2 } as const;

export function rdbElementByteSize(part: RdbValueElement): number {
  if (part.kind === "entry") return part.fields.reduce((sum, field) => sum + field.length, 0);
  return ("value" in part ? part.value.length : 0) + ("name" in part ? part.name.length : 0);
}
