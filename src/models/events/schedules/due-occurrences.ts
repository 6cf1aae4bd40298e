/**
 * Decides which occurrences of a schedule to publish now, and when the next occurrence is.
 *
 * An instant is *missed* if the database was not running at that time. The schedule's policy
 * decides what happens then. In this table, N is the newest instant that has passed:
 *
 *   policy      older than N   N
 *   skip        dropped        runs if it is less than OCCURRENCE_MISSED_AFTER_MS late, else dropped
 *   fire-once   dropped        runs
 *   fire-all    run            runs
 *
 * If nothing is missed, all three publish every occurrence. The work does not grow with the
 * downtime, except for fire-all, which catches up in steps.
 */
import { lastCronInstant, nextCronInstant } from "./cron.ts";
import type { ScheduleDefinition } from "./schedule.ts";

/**
 * An occurrence that is this late counts as missed, and a schedule with `missed: "skip"` drops it.
 */
export const OCCURRENCE_MISSED_AFTER_MS = 1000;
/**
 * The longest believable downtime: ten years. A schedule that is overdue by this much does not
 * catch up on its runs, because it was presumably stored while the clock was unset and showed 1970,
 * as on a board without a battery.
 */
export const PLAUSIBLE_DOWNTIME_MS_MAX = 10 * 366 * 86_400_000;
/**
 * The limits on the missed occurrences and payload bytes that one operation publishes while
 * catching up. It always publishes at least one occurrence.
 */
export const OCCURRENCES_PER_STEP_MAX = 100;
export const PAYLOAD_BYTES_PER_STEP_MAX = 4 * 1024 * 1024;

/** A schedule and the time of its next run. */
interface ScheduleWithNextRun extends ScheduleDefinition {
  readonly nextAt?: number | undefined;
}

export interface DueOccurrences {
  /** The occurrences to publish, oldest first. */
  readonly occurrences: readonly number[];
  /**
   * The time of the first run after `occurrences`. It is at or before `now` if there are more
   * missed runs to catch up on.
   */
  readonly next: number | undefined;
}

/** Returns the schedule's occurrences that are due at the wall-clock time `now`. */
export function dueOccurrences(schedule: ScheduleWithNextRun, now: number): DueOccurrences {
  const { nextAt } = schedule;
  if (nextAt === undefined || nextAt > now) return { occurrences: [], next: nextAt };
  const isClockSet = now - nextAt < PLAUSIBLE_DOWNTIME_MS_MAX;
  if (schedule.missed === "fire-all" && isClockSet) return everyMissed(schedule, nextAt, now);
  const following = nextCronInstant(schedule, nextAt);
  const hasMissed = following !== undefined && following <= now;
  const newest = hasMissed ? (lastCronInstant(schedule, now) ?? following) : nextAt;
  const isDropped = schedule.missed === "skip" && now - newest >= OCCURRENCE_MISSED_AFTER_MS;
  const next = hasMissed ? nextCronInstant(schedule, now) : following;
  return { occurrences: isDropped ? [] : [newest], next };
}

function everyMissed(schedule: ScheduleDefinition, nextAt: number, now: number): DueOccurrences {
  const fitting = Math.floor(PAYLOAD_BYTES_PER_STEP_MAX / schedule.payload.length);
  const countMax = Math.min(OCCURRENCES_PER_STEP_MAX, Math.max(1, fitting));
  const occurrences: number[] = [];
  let next: number | undefined = nextAt;
  while (next !== undefined && next <= now && occurrences.length < countMax) {
    occurrences.push(next);
    next = nextCronInstant(schedule, next);
  }
  return { occurrences, next };
}
