/**
 * The sequence of a move of rows that are in use. It runs on the meta shard, while the source and
 * the target exchange the rows through row-mover.ts.
 *
 *   begin ─▶ copy and follow ─▶ hold calls ─▶ switch ─▶ drop the source's rows
 *     └─────────────┴───────────────┴─ on failure ────▶ drop the copy
 */
import type { OwnShard } from "../links/own-shard.ts";

/** The parts of a move that depend on the model. `Placed` describes the new owner. */
export interface MoveSteps<Placed> {
  /** Prepares the source and the target. */
  begin(): Promise<void>;
  /** Copies rows, and changes of copied rows. Resolves with whether little enough is left. */
  copy(round: number): Promise<boolean>;
  /** Makes new calls wait. This is the last step that can cancel the move. */
  hold(): Promise<Placed>;
  /** Stores the new owner durably. It may be repeated. */
  switchTo(placed: Placed): Promise<void>;
  /** Makes each shard keep exactly the rows that it owns according to the meta shard. */
  settle(): Promise<void>;
}

export async function runMove<Placed>(
  own: Pick<OwnShard, "tasks">,
  steps: MoveSteps<Placed>,
): Promise<void> {
  try {
    await steps.begin();
    let round = 1;
    while (!(await steps.copy(round))) round++;
    const placed = await steps.hold();
    // A failed write may still be in the log, so the move cannot be abandoned from here on.
    await own.tasks.retryUntilDone("Storing the new owner", () => steps.switchTo(placed));
  } catch (error) {
    // The first error is the cause. A shard that is down drops its copy when it is back.
    await steps.settle().catch(() => {});
    throw error;
  }
  await steps.settle();
}
