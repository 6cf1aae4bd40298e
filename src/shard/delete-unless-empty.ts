/** Deletes ranges of rows without leaving range tombstones for the empty ones. */
import type { RowKeyRange } from "../store/range-tombstones.ts";
import { TombstoneLimitedScan } from "../store/tombstone-limited-scan.ts";
import type { Transaction } from "./transaction.ts";

/**
 * Deletes a range of rows. An empty range is skipped, because one lookup is cheaper than the lasting
 * cost of a range tombstone. That does not hold if the lookup has to pass many deleted rows.
 */
export function deleteUnlessEmpty(tx: Transaction, { start, end }: RowKeyRange): void {
  const scan = new TombstoneLimitedScan(start, end);
  const [some] = scan.rows(tx, 1);
  if (some !== undefined || scan.next !== undefined) tx.deleteRange(start, end);
}
