/** Decides by its outcome (base/outcome.ts) whether a failed call to a shard is sent again. */
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import { SHARD_RESTART_WAIT_MS_MAX } from "../../cluster/shard-link-manager.ts";
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";

export const REPEAT_MS = 5;

interface RepeatOptions {
  /** Whether the call may run twice, so that it is also repeated after a lost reply. */
  readonly isRead?: boolean;
  /** Waits after the outcome "moved", and returns whether another attempt can succeed. */
  readonly afterMove?: (error: unknown) => boolean | Promise<boolean>;
}

/** Gives up when the first failure is as old as the longest wait for a restart. */
export async function repeatCall<T>(
  { clock, links }: { readonly clock: Clock; readonly links: Pick<ShardLinkManager, "isClosed"> },
  attempt: () => T | Promise<T>,
  { isRead = false, afterMove }: RepeatOptions,
): Promise<T> {
  for (let deadline: number | undefined; ;) {
    try {
      return await attempt();
    } catch (error) {
      deadline ??= clock.monotonic() + SHARD_RESTART_WAIT_MS_MAX;
      if (links.isClosed || clock.monotonic() > deadline) throw error;
      const outcome = outcomeOfFailedCall(error);
      if (outcome === "unknown" && isRead) await sleep(clock, REPEAT_MS);
      else if (outcome !== "moved" || (await afterMove?.(error)) !== true) throw error;
    }
  }
}
