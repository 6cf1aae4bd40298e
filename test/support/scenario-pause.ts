/**
 * The only sleep function that tests may use. It is for durations that are part of the scenario,
 * such as a random delay before kill -9, the pace of a load generator or a slow handler.
 *
 * A test must pass however late the pause ends, and must not assume that other work has finished by
 * then. To wait for a condition, use until.ts.
 */
import { setTimeout as sleep } from "node:timers/promises";

export interface PauseOptions {
  readonly keepsAlive?: boolean;
  /** Ends the pause early, without an error. */
  readonly signal?: AbortSignal;
}

export async function scenarioPause(
  ms: number,
  { keepsAlive = true, signal }: PauseOptions = {},
): Promise<void> {
  try {
    await sleep(ms, undefined, { ref: keepsAlive, signal });
  } catch (error) {
    if (signal?.aborted !== true) throw error;
  }
}
