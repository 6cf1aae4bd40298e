/**
 * The statistics of a bucket: its document count and total size, each stored as a little-endian
 * u48. Increments are applied at commit, so they never make transactions conflict.
 */
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { figuresKey } from "./rows.ts";

export interface Figures {
  readonly documents: number;
  readonly bytes: number;
}

const FIGURE_BYTES = 6;
const none: Figures = { documents: 0, bytes: 0 };

export function figuresOf(view: ReadView, bucketId: number): Figures {
  return decode(view.get(figuresKey(bucketId)));
}

function decode(value: Uint8Array | undefined): Figures {
  if (value === undefined) return none;
  const row = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return {
    documents: row.readUIntLE(0, FIGURE_BYTES),
    bytes: row.readUIntLE(FIGURE_BYTES, FIGURE_BYTES),
  };
}

export function addFigures(tx: Transaction, bucketId: number, added: Figures): void {
  if (added.documents === 0 && added.bytes === 0) return;
  tx.modify(figuresKey(bucketId), (value) => {
    const before = decode(value);
    const row = Buffer.allocUnsafe(2 * FIGURE_BYTES);
    row.writeUIntLE(Math.max(before.documents + added.documents, 0), 0, FIGURE_BYTES);
    row.writeUIntLE(Math.max(before.bytes + added.bytes, 0), FIGURE_BYTES, FIGURE_BYTES);
    return row;
  });
}
