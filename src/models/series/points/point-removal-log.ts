/**
 * A removal note informs log readers that results of a continuous query were retracted. The
 * operation that removes the points both puts and deletes the row, so the note exists only in the
 * log, in the same record as the removal.
 *
 *   key    "Sr"
 *   value  JSON: Removal, with the time as decimal text
 */
import type { Transaction } from "../../../shard/transaction.ts";
import { encodeJsonBytes, decodeJsonBytes } from "../catalog/catalog-rows.ts";
import { pointRemovalLogKey } from "../catalog/rows.ts";
import { SECOND_NS, WINDOW_HOURS_MAX } from "../catalog/series-time.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

/** The removal of the points of several series at one timestamp. */
export interface PointRemoval {
  readonly policyId: number;
  readonly measurementId: number;
  readonly time: bigint;
  readonly seriesIds: readonly number[];
}

export type StoredPointRemoval = Omit<PointRemoval, "time"> & { readonly time: string };

export function logPointRemoval(tx: Transaction, removal: PointRemoval): void {
  tx.put(pointRemovalLogKey, encodeJsonBytes(toStoredPointRemoval(removal)));
  tx.delete(pointRemovalLogKey);
}

export function decodePointRemoval(value: Uint8Array): PointRemoval {
  return fromStoredPointRemoval(decodeJsonBytes<StoredPointRemoval>(value));
}

export function toStoredPointRemoval(removal: PointRemoval): StoredPointRemoval {
  return { ...removal, time: String(removal.time) };
}

export function fromStoredPointRemoval(stored: StoredPointRemoval): PointRemoval {
  return { ...stored, time: BigInt(stored.time) };
}

/** Converts a removal to a batch without fields, for code that needs only its series and times. */
export function pointRemovalToWriteBatch({
  policyId,
  measurementId,
  time,
  seriesIds,
}: PointRemoval): WriteBatch {
  const rows = seriesIds.length;
  const nanos = ((time % SECOND_NS) + SECOND_NS) % SECOND_NS;
  return {
    policyId,
    windowHours: WINDOW_HOURS_MAX,
    rows,
    measurementIds: new Uint32Array(rows).fill(measurementId),
    seriesIds: Uint32Array.from(seriesIds),
    seconds: new Float64Array(rows).fill(Number((time - nanos) / SECOND_NS)),
    nanos: new Float64Array(rows).fill(Number(nanos)),
    fieldStart: new Uint32Array(rows + 1),
    fieldIds: new Uint16Array(),
    fieldTypes: new Uint8Array(),
    values: new Float64Array(),
    texts: [],
    bigs: new Map(),
  };
}
