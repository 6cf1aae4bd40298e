/** Retries an idempotent call while the database is unreachable or busy. */
import { isCronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import { sleep } from "../ports/sleep.ts";

const PAUSE_MS = 250;

/**
 * The delays between retries use the real clock, because a simulated clock would not advance while
 * the call waits.
 */
const realClock = new RealClock();

export async function retryUntilAvailable<T>(
  call: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!isCronosError(error) || error.kind !== "retry") throw error;
    }
    const alive = realClock.keepAlive();
    await sleep(realClock, PAUSE_MS);
    alive.cancel();
    signal?.throwIfAborted();
  }
}
