/**
 * Deletes leftover data of a topic whose partitions are spread over several shards, after this
 * shard has gained or lost some of them.
 */
import { encodeKeyU32, readKeyU16 } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { partitionOffsetByRowPrefix, prefixUpperBound } from "./rows.ts";

/** Deletes the rows of all partitions that are not listed in `held`. */
export function deletePartitionsExcept(
  tx: Transaction,
  topicId: number,
  held: readonly number[],
): void {
  const kept = new Set(held);
  for (const [kind, numberAt] of partitionOffsetByRowPrefix) {
    const end = prefixUpperBound(kind + encodeKeyU32(topicId));
    for (let start = kind + encodeKeyU32(topicId); start < end;) {
      const [row] = tx.range(start, end, { limit: 1 });
      if (row === undefined) break;
      const prefix = row[0].slice(0, numberAt + 2);
      start = prefixUpperBound(prefix);
      if (kept.has(readKeyU16(prefix, numberAt))) continue;
      if (prefix === row[0]) tx.delete(prefix);
      else tx.deleteRange(prefix, start);
    }
  }
}
