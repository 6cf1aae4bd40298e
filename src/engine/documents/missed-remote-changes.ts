/**
 * Records, for each session, the time of the oldest change on other shards that its queries could
 * not see yet.
 */
import type { SessionCallContext } from "../sessions/call-context.ts";

const times = new WeakMap<object, number>();

export function recordMissedRemoteChangeTime(
  { sessionKey }: SessionCallContext,
  time: number,
): void {
  times.set(sessionKey, Math.min(time, times.get(sessionKey) ?? time));
}

/**
 * Returns and clears the recorded time. Returns Infinity if nothing was recorded since the last
 * call.
 */
export function popOldestMissedChangeTime({ sessionKey }: SessionCallContext): number {
  const time = times.get(sessionKey);
  if (time === undefined) return Number.POSITIVE_INFINITY;
  times.delete(sessionKey);
  return time;
}
