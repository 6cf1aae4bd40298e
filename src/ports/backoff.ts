/** Exponential backoff, and the loop that repeats a call after transient errors. */
import type { Clock } from "./clock.ts";
import { sleep } from "./sleep.ts";

/** A delay that doubles with each retry. */
export interface Backoff {
  readonly firstMs: number;
  /** Default: `firstMs`, which makes the delay constant. */
  readonly maxMs?: number;
}

export interface RetryRule extends Backoff {
  /** An error later than this after the start is final. Default: no limit. */
  readonly forMs?: number;
  /** Whether another attempt may succeed. */
  readonly isTransient: (error: unknown) => boolean;
}

/** Keeps the factor finite: 0 × Infinity is NaN. */
const DOUBLINGS_MAX = 40;

/** The delay before the next retry, after `retries` earlier ones. */
export function backoffMs({ firstMs, maxMs = firstMs }: Backoff, retries: number): number {
  return Math.min(firstMs * 2 ** Math.min(retries, DOUBLINGS_MAX), maxMs);
}

/** Calls `attempt` until it succeeds. Rejects with the first error that is final. */
export async function retry<T>(
  clock: Clock,
  rule: RetryRule,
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
