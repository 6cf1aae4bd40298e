/** Counts the time that a bucket call waits for earlier calls toward its `maxTimeMs`. */
import type { Clock } from "../../../ports/clock.ts";
import { timeLeft, timeLimitError } from "../time-limit.ts";
import type { BucketCall } from "./bucket-call-executor.ts";
import { BucketCallArguments } from "./call-arguments.ts";

interface WaitingCall<Name extends string, T> {
  readonly call: BucketCall<Name>;
  /** Runs its argument when it is the call's turn. */
  readonly wait: (start: () => Promise<T>) => Promise<T>;
  readonly run: (call: BucketCall<Name>) => Promise<T>;
}

/**
 * Runs a call in its turn, with the rest of its time limit. A call that is still waiting at its
 * deadline fails then, and does nothing in its turn, so the other calls keep their order.
 */
export function waitInTime<Name extends string, T>(
  clock: Clock,
  { call, wait, run }: WaitingCall<Name, T>,
): Promise<T> {
  const maxTimeMs = BucketCallArguments.timeLimitOf(call);
  if (!maxTimeMs) return wait(() => run(call));
  const deadline = clock.monotonic() + maxTimeMs;
  return new Promise((resolve, reject) => {
    let hasFailed = false;
    const timer = clock.after(maxTimeMs, () => {
      hasFailed = true;
      reject(timeLimitError());
    });
    const start = async (): Promise<T> => {
      timer.cancel();
      // A timer can fire slightly before the clock shows its time.
      if (hasFailed) throw timeLimitError();
      return run({ ...call, timeLeftMs: timeLeft(clock, deadline) });
    };
    wait(start).then(resolve, reject);
  });
}
