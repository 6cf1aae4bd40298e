/** Delays and timeouts as promises. Neither keeps the process alive. */
import type { Clock, Timer } from "./clock.ts";

/** Resolves after `delayMs` of monotonic time. */
export function sleep(clock: Pick<Clock, "after">, delayMs: number): Promise<void> {
  return new Promise((resolve) => void clock.after(delayMs, resolve));
}

/** Resolves with the result of `work`, or with undefined after `ms`. The work is not cancelled. */
export async function awaitWithTimeout<T>(
  clock: Clock,
  ms: number,
  work: Promise<T>,
): Promise<T | undefined> {
  let timer: Timer | undefined;
  const late = new Promise<undefined>((resolve) => {
    timer = clock.after(ms, () => resolve(undefined));
  });
  work.catch(() => undefined);
  return Promise.race([work, late]).finally(() => timer?.cancel());
}
