/** Removes whole ordered maps, and the other rows of home-rows.ts, from this shard, in steps. */
import type { Key } from "../../base/key.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { firstHomeRows } from "./home-rows.ts";
import { executeWithoutQuotas } from "./local-shard.ts";
import type { LocalShardDependencies } from "./local-shard.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";

const STEP_MAPS = 256;

type Dependencies = Pick<LocalShardDependencies, "shard" | "clock">;

/**
 * Deletes the ordered maps that `isDropped` selects. That callback runs inside the deleting
 * operation, and may throw to stop the scan.
 */
export async function dropOrderedMaps(
  { shard, clock }: Dependencies,
  isDropped: (namespaceId: number) => boolean,
): Promise<void> {
  const step = (tx: Transaction, start: Key): Key | undefined => {
    let from = start;
    for (let left = STEP_MAPS; left > 0; left--) {
      const rows = firstHomeRows(shard.tip, from);
      if (rows === undefined) return undefined;
      if (isDropped(rows.namespaceId)) tx.deleteRange(rows.start, rows.end);
      from = rows.end;
    }
    return from;
  };
  for (let from: Key | undefined = ""; from !== undefined;) {
    const start: Key = from;
    from = await executeWithoutQuotas(shard, (tx) => step(tx, start));
    if (from !== undefined) await nextUpkeepSlice(clock, "removing moved maps");
  }
}
