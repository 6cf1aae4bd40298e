/** The row with which a leader requests a compaction from the followers of its shard. */
import { encodeKeyU8 } from "../base/key.ts";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { Transaction } from "./transaction.ts";

/** It shares its prefix with the rows in engine/layout/rows.ts. The value is a u32 counter. */
const requestsKey: Key = `X${encodeKeyU8(14)}`;

export function countCompactionRequests(view: ReadView): number {
  const row = view.get(requestsKey);
  return row === undefined ? 0 : Buffer.from(row).readUInt32LE(0);
}

export function requestCompaction(tx: Transaction): void {
  const count = countCompactionRequests(tx);
  tx.useReserve();
  tx.reserve(requestsKey, 4).writeUInt32LE(count + 1);
}
