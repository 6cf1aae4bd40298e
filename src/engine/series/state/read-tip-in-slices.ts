/** Runs a long read of the series index outside of a query. */
import type { Steps } from "../../../base/steps.ts";
import type { Clock } from "../../../ports/clock.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";

/** Reads a snapshot of the tip, because merges replace the index's segments during the pauses. */
export async function readTipInSlices<T>(
  shard: Shard,
  clock: Clock,
  read: (view: ReadView) => Steps<T>,
): Promise<T> {
  const view = shard.tipSnapshot();
  try {
    return await runInSlices(read(view), clock);
  } finally {
    view.release();
  }
}
