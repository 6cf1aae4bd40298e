/** Warns at startup if the database's newest record has a timestamp in the future. */
import type { Log } from "../../log/log.ts";
import type { Clock } from "../../ports/clock.ts";

/** How far the clock may be behind the newest record before a warning is logged. */
const BEHIND_MS_MAX = 60_000;

interface ClockCheckDependencies {
  readonly log: Pick<Log, "headTime">;
  readonly clock: Pick<Clock, "now">;
  readonly warn: (message: string) => void;
}

export function warnIfClockBehind({ log, clock, warn }: ClockCheckDependencies): void {
  if (log.headTime - clock.now() <= BEHIND_MS_MAX) return;
  const newest = new Date(log.headTime).toISOString();
  const now = new Date(clock.now()).toISOString();
  warn(
    `The system time is ${now}, but the newest record was written at ${newest}: one of them is ` +
      'wrong. See "A clock that was wrong" in docs/operations/running.md',
  );
}
