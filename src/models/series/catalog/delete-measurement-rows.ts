/** Deletes the rows of many measurements with few range deletions, each of which costs a seek. */
import { must } from "../../../base/assert.ts";
import { keyAfterPrefix } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { MeasurementIdRange } from "./measurement-id-map.ts";

/** Each prefix must end with the measurement's id, so that consecutive ids form one range. */
export function deleteMeasurementRows(
  tx: Transaction,
  ids: readonly MeasurementIdRange[],
  prefixesOf: (id: number) => readonly Key[],
): void {
  for (const { first, last } of ids) {
    const ends = prefixesOf(last).map(keyAfterPrefix);
    for (const [at, start] of prefixesOf(first).entries()) tx.deleteRange(start, must(ends[at]));
  }
}
