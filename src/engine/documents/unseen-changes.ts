/** The time of the oldest change on other shards that was too new for a session's queries. */
import type { CallContext } from "../sessions/call-context.ts";

const times = new WeakMap<object, number>();

export function noteUnseen({ sessionKey }: CallContext, time: number): void {
  times.set(sessionKey, Math.min(time, times.get(sessionKey) ?? time));
}

/** Since the last call. Infinity: there was none. */
export function takeUnseen({ sessionKey }: CallContext): number {
  const time = times.get(sessionKey);
  if (time === undefined) return Number.POSITIVE_INFINITY;
  times.delete(sessionKey);
  return time;
}
