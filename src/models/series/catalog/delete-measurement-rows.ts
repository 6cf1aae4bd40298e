/** Deletes the rows of many measurements with few range deletions, each of which costs a seek. */
import { must } from "../../../base/assert.ts";
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";

/** Each prefix must end with the measurement's id, so that consecutive ids form one range. */
export function deleteMeasurementRows(
  tx: Transaction,
  ids: readonly number[],
  prefixesOf: (id: number) => readonly Key[],
): void {
  const all = new Set(ids);
  for (const first of all) {
    if (all.has(first - 1)) continue;
    let last = first;
    while (all.has(last + 1)) last++;
    const ends = prefixesOf(last).map(keyAfterPrefix);
    for (const [at, start] of prefixesOf(first).entries()) tx.deleteRange(start, must(ends[at]));
  }
}
