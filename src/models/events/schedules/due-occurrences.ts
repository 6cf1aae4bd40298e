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

/** An occurrence of a `skip` schedule that is this late is dropped. */
export const OCCURRENCE_MISSED_AFTER_MS = 1000;
/**
 * A schedule that is overdue by this much is not treated as having missed runs. The clock had not
 * been set, as on a board without a battery, and showed 1970.
 */
export const PLAUSIBLE_DOWNTIME_MS_MAX = 10 * 366 * 86_400_000;
/**
 * The limits on the occurrences and payload bytes of one step, which always publishes at least one.
 */
export const OCCURRENCES_PER_STEP_MAX = 100;
export const PAYLOAD_BYTES_PER_STEP_MAX = 4 * 1024 * 1024;

/** A schedule and its next instant. */
interface ScheduleWithNextRun extends ScheduleDefinition {
  readonly nextAt?: number | undefined;
}

export interface DueOccurrences {
  /** The occurrences to publish, oldest first. */
  readonly occurrences: readonly number[];
  /** The following instant. It is at or before `now` if another step is needed. */
  readonly next: number | undefined;
}

/** Returns the schedule's occurrences that are due at the wall-clock time `now`. */
export function dueOccurrences(schedule: ScheduleWithNextRun, now: number): DueOccurrences {
  const { nextAt } = schedule;
  if (nextAt === undefined || nextAt > now) return { occurrences: [], next: nextAt };
  const isClockSet = now - nextAt < PLAUSIBLE_DOWNTIME_MS_MAX;
  if (schedule.missed === "fire-all" && isClockSet) return everyMissed(schedule, nextAt, now);
  // Never go back before `nextAt`, which may be later than the rule's last instant if the time
  // zone's rules changed since it was stored.
  const newest = Math.max(nextAt, lastCronInstant(schedule, now) ?? nextAt);
  const isDropped = schedule.missed === "skip" && now - newest >= OCCURRENCE_MISSED_AFTER_MS;
  return { occurrences: isDropped ? [] : [newest], next: nextCronInstant(schedule, now) };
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
