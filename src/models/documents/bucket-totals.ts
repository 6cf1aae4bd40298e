/**
 * The statistics of a bucket: its document count and total size, each stored as a little-endian
 * u48. Increments are applied at commit, so they never make transactions conflict.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { bucketTotalsKey } from "./rows.ts";

export interface BucketTotals {
  readonly documents: number;
  readonly bytes: number;
}

const COUNTER_BYTES = 6;
const none: BucketTotals = { documents: 0, bytes: 0 };

export function readBucketTotals(view: ReadView, bucketId: number): BucketTotals {
  return decode(view.get(bucketTotalsKey(bucketId)));
}

function decode(value: Uint8Array | undefined): BucketTotals {
  if (value === undefined) return none;
  const row = asBuffer(value);
  return {
    documents: row.readUIntLE(0, COUNTER_BYTES),
    bytes: row.readUIntLE(COUNTER_BYTES, COUNTER_BYTES),
  };
}

export function addToBucketTotals(tx: Transaction, bucketId: number, added: BucketTotals): void {
  if (added.documents === 0 && added.bytes === 0) return;
  tx.modify(bucketTotalsKey(bucketId), (value) => {
    const before = decode(value);
    const row = Buffer.allocUnsafe(2 * COUNTER_BYTES);
    row.writeUIntLE(Math.max(before.documents + added.documents, 0), 0, COUNTER_BYTES);
    row.writeUIntLE(Math.max(before.bytes + added.bytes, 0), COUNTER_BYTES, COUNTER_BYTES);
    return row;
  });
}
