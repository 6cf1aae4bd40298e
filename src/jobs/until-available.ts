/** Retries an idempotent call while the database is unreachable or busy. */
import { isCronosError } from "../base/errors.ts";
import { RealClock } from "../ports/real-clock.ts";
import type { DatabaseClock } from "../engine/library/database-api.ts";
import { limitDefinitions } from "../engine/limits/limit-names.ts";
import type { CronosError } from "../base/errors.ts";

const PAUSE_MS = 250;
const DATABASE_PAUSE_MS_MAX = 86_400_000;

const realClock = new RealClock();

interface WithClock {
  readonly clock: DatabaseClock;
}

interface RetryOptions {
  readonly signal?: AbortSignal | undefined;
  readonly mayRetry?: (error: CronosError) => boolean;
}

export async function retryUntilAvailable<T>(
  { clock }: WithClock,
  call: () => Promise<T>,
  { signal, mayRetry }: RetryOptions,
): Promise<T> {
  for (let databaseMs = PAUSE_MS; ;) {
    try {
      return await call();
    } catch (error) {
      if (!isCronosError(error) || error.kind !== "retry" || mayRetry?.(error) === false)
        throw error;
    }
    // Without backoff, a simulated day with an exceeded quota would take 345,600 attempts.
    if ((await pause(clock, databaseMs)) === "database")
      databaseMs = Math.min(databaseMs * 2, DATABASE_PAUSE_MS_MAX);
    signal?.throwIfAborted();
  }
}

/**
 * Waits on both clocks, and returns the one that ended the pause. A simulated clock may stand still
 * while the call waits, or advance by hours within the real pause.
 */
function pause(clock: DatabaseClock, databaseMs: number): Promise<"real" | "database"> {
  return new Promise((resolve) => {
    const endBy = (which: "real" | "database") => (): void => {
      for (const timer of timers) timer.cancel();
      resolve(which);
    };
    const timers = [
      realClock.keepAlive(),
      realClock.after(PAUSE_MS, endBy("real")),
      clock.after(databaseMs, endBy("database")),
    ];
  });
}

/**
 * Waits for a limit on requests instead of failing. It is for the later requests of one library
 * call: a caller that tried again would spend each new allowance on the earlier requests.
 */
export function waitForRequestRate<T>(store: WithClock, call: () => Promise<T>): Promise<T> {
  return retryUntilAvailable(store, call, { mayRetry: exceedsRequestRate });
}

/** Only the message of a remote error names its limit. */
function exceedsRequestRate({ code, message }: CronosError): boolean {
  return code === "LIMIT_EXCEEDED" && message.includes(limitDefinitions.requestsPerSecond.unit);
}
