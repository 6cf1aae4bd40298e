/**
 * In a sharded database, an outbox entry is a change to points that the meta shard has committed
 * but not yet delivered to the shards that own them. These rows are involved:
 *
 *   outbox     kind u8; 0: a chunk (chunk.ts), 1: a drop (drop-markers.ts) with head 0, 2: JSON, a list of
 *              removals (point-removal-log.ts)
 *   delivered  on each shard, the key of the last entry that the shard has applied
 *   forwarded  an empty marker that is put and deleted at once: the next chunk in the log is not a
 *              new write, but this shard's part of an outbox entry
 */
import type { Transaction } from "../../../shard/transaction.ts";
import { encodeJsonBytes, decodeJsonBytes } from "../catalog/catalog-rows.ts";
import { forwardedChunkMarkerKey } from "../catalog/rows.ts";
import { corruptPointsError, SeriesByteWriter } from "../columns/series-bytes.ts";
import type { WriteBatch } from "../lines/write-batch.ts";
import { decodeChunk, encodeChunk } from "./chunk.ts";
import { decodeDropMarker, encodeDropMarker } from "./drop-markers.ts";
import type { PointDropScope } from "./drop-markers.ts";
import { fromStoredPointRemoval, toStoredPointRemoval } from "./point-removal-log.ts";
import type { PointRemoval, StoredPointRemoval } from "./point-removal-log.ts";

const POINTS = 0;
const DROP = 1;
const REMOVALS = 2;

export type OutboxEntry =
  | { readonly kind: "points"; readonly batch: WriteBatch }
  | { readonly kind: "drop"; readonly dropped: PointDropScope }
  /** The removals all belong to the same measurement and policy. */
  | { readonly kind: "removals"; readonly removals: readonly PointRemoval[] };

const writer = new SeriesByteWriter();

export function encodeOutboxEntry(entry: OutboxEntry): Buffer {
  const after = (kind: number, bytes: Uint8Array) => Buffer.concat([Buffer.of(kind), bytes]);
  if (entry.kind === "drop") return after(DROP, encodeDropMarker({ ...entry.dropped, head: 0 }));
  if (entry.kind === "removals") {
    return after(REMOVALS, encodeJsonBytes(entry.removals.map(toStoredPointRemoval)));
  }
  const { batch } = entry;
  return after(POINTS, batch.encoded?.chunk ?? encodeChunk(writer, batch));
}

/** Decodes an outbox entry. Throws CORRUPTION if it is invalid. */
export function decodeOutboxEntry(value: Uint8Array): OutboxEntry {
  const kind = value[0];
  const rest = value.subarray(1);
  if (kind === POINTS) return { kind: "points", batch: decodeChunk(rest) };
  if (kind === DROP) return { kind: "drop", dropped: decodeDropMarker(0, rest) };
  if (kind !== REMOVALS) throw corruptPointsError(`unknown kind ${kind} of outbox entry`);
  return {
    kind: "removals",
    removals: decodeJsonBytes<StoredPointRemoval[]>(rest).map(fromStoredPointRemoval),
  };
}

export function markForwardedChunk(tx: Transaction): void {
  tx.put(forwardedChunkMarkerKey, new Uint8Array());
  tx.delete(forwardedChunkMarkerKey);
}
