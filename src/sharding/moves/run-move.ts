/**
 * Runs the steps of moving rows that clients are using. It runs on the meta shard, while the source
 * and the target exchange the rows through row-mover.ts.
 *
 *   begin ─▶ copy and follow ─▶ hold calls ─▶ switch ─▶ drop the source's rows
 *     └─────────────┴───────────────┴─ on failure ────▶ drop the copy
 *
 * The copy follows the source's log to pick up changes. Client calls are paused (held) while the
 * rows switch to their new owner.
 */
import type { LocalShardServices } from "../links/local-shard.ts";

/** The parts of a move that depend on the model. `Placed` describes the new owner. */
export interface DataMoveSteps<Placed> {
  /** Prepares the source and the target. */
  begin(): Promise<void>;
  /**
   * Copies rows, and changes to rows that were already copied. Returns true when the rest is small
   * enough to copy while client calls are paused.
   */
  copy(round: number): Promise<boolean>;
  /**
   * Pauses new client calls on the moving data, and returns its new placement. This is the last
   * step whose failure cancels the move.
   */
  hold(): Promise<Placed>;
  /** Stores the new owner durably. It may be repeated. */
  switchTo(placed: Placed): Promise<void>;
  /** Makes each shard keep exactly the rows that it owns according to the meta shard. */
  settle(): Promise<void>;
}

export async function runDataMove<Placed>(
  own: Pick<LocalShardServices, "tasks">,
  steps: DataMoveSteps<Placed>,
): Promise<void> {
  try {
    await steps.begin();
    let round = 1;
    while (!(await steps.copy(round))) round++;
    const placed = await steps.hold();
    // Retry until the new owner is stored. The move cannot be abandoned from here on, because a
    // write that failed may still be in the log.
    await own.tasks.retryUntilDone("Storing the new owner", () => steps.switchTo(placed));
  } catch (error) {
    // Report the original error even if the cleanup fails. A shard that is down drops its copy when
    // it returns.
    await steps.settle().catch(() => {});
    throw error;
  }
  await steps.settle();
}
