/** Retries an idempotent call while the database is unreachable or busy. */
import { isCronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import { sleep } from "../ports/sleep.ts";
import { limitDefinitions } from "../engine/limits/limit-names.ts";
import type { CronosError } from "../base/errors.ts";

const PAUSE_MS = 250;

/**
 * The delays between retries use the real clock, because a simulated clock would not advance while
 * the call waits.
 */
const realClock = new RealClock();

export async function retryUntilAvailable<T>(
  call: () => Promise<T>,
  signal?: AbortSignal,
  mayRetry: (error: CronosError) => boolean = () => true,
): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isCronosError(error) || error.kind !== "retry" || !mayRetry(error)) throw error;
    }
    const alive = realClock.keepAlive();
    await sleep(realClock, PAUSE_MS);
    alive.cancel();
    signal?.throwIfAborted();
  }
}

/**
 * Waits for a limit on requests instead of failing. It is for the later requests of one library
 * call: a caller that tried again would spend each new allowance on the earlier requests.
 */
export function waitForRequestRate<T>(call: () => Promise<T>): Promise<T> {
  // Only the message of a remote error names its limit.
  return retryUntilAvailable(call, undefined, ({ code, message }) => {
    return code === "LIMIT_EXCEEDED" && message.includes(limitDefinitions.requestsPerSecond.unit);
  });
}
