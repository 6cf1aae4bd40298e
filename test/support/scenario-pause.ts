/**
 * The only sleep of tests. It is for a duration that is itself part of the scenario: a random
 * moment for kill -9, the pace of a load generator, a slow handler, the contract of the real clock.
 *
 * A test must pass however late the pause ends, and whatever other code has not done by then. To
 * wait for something, use until.ts.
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
