/** The time of the oldest change on other shards that was too new for a session's queries. */
import type { Session } from "../sessions/session.ts";

const times = new WeakMap<Session, number>();

export function noteUnseen(session: Session, time: number): void {
  times.set(session, Math.min(time, times.get(session) ?? time));
}

/** Since the last call. Infinity: there was none. */
export function takeUnseen(session: Session): number {
  const time = times.get(session);
  if (time === undefined) return Number.POSITIVE_INFINITY;
  times.delete(session);
  return time;
}
