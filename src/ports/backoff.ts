/** Exponential backoff, and the loop that repeats a call after transient errors. */
import type { Clock } from "./clock.ts";
import { sleep } from "./sleep.ts";

/** A delay that doubles with each retry. */
export interface Backoff {
  readonly firstMs: number;
  /** The longest delay. The default is `firstMs`, which makes the delay constant. */
  readonly maxMs?: number;
}

export interface RetryPolicy extends Backoff {
  /** How long to keep retrying, measured from the first attempt. Default: no limit. */
  readonly forMs?: number;
  /** Whether another attempt may succeed. */
  readonly isTransient: (error: unknown) => boolean;
}

/** Caps the backoff factor. An infinite factor would turn a delay of 0 into NaN. */
const DOUBLINGS_MAX = 40;

/** Returns the delay before the next retry, after `retries` earlier ones. */
export function backoffMs({ firstMs, maxMs = firstMs }: Backoff, retries: number): number {
  return Math.min(firstMs * 2 ** Math.min(retries, DOUBLINGS_MAX), maxMs);
}

/**
 * Calls `attempt` until it succeeds. Rejects if an error is not transient or the deadline has
 * passed.
 */
export async function retry<T>(
  clock: Clock,
  rule: RetryPolicy,
  attempt: (retries: number) => Promise<T>,
): Promise<T> {
  const deadline = clock.monotonic() + (rule.forMs ?? Infinity);
  for (let retries = 0; ; retries++) {
    try {
      return await attempt(retries);
    } catch (error) {
      if (clock.monotonic() > deadline || !rule.isTransient(error)) throw error;
    }
    await sleep(clock, backoffMs(rule, retries));
  }
}
