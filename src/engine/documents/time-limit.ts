/**
 * Applies one time limit to a request that waits or takes several steps. A deadline is a time on
 * the monotonic clock, or undefined if the request has no limit.
 */
import { mqlError } from "../../mql/mql-error.ts";
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";

/** Returns the `maxTimeMs` of the request's next step. Throws if the deadline has passed. */
export function timeLeft(clock: Clock, deadline: number | undefined): number | undefined {
  if (deadline === undefined) return undefined;
  const left = deadline - clock.monotonic();
  if (left <= 0) throw timeLimitError();
  return Math.ceil(left);
}

/** Waits for `ready`, but fails at the deadline. */
export function awaitInTime<T>(
  clock: Clock,
  deadline: number | undefined,
  ready: Promise<T>,
): Promise<T> {
  if (deadline === undefined) return ready;
  const leftMs = Math.max(0, deadline - clock.monotonic());
  const wrapped = ready.then((value) => ({ value }));
  return awaitWithTimeout(clock, leftMs, wrapped).then((result) => {
    if (result === undefined) throw timeLimitError();
    return result.value;
  });
}

export function timeLimitError(): Error {
  return mqlError("MaxTimeMSExpired", "operation exceeded time limit");
}
