/**
 * Tracks the progress of a schedule, and corrects it when the wall clock was wrong.
 *
 * The next instant is always the first instant after the current wall-clock time, unless an earlier
 * instant is due and has not run yet. So when the clock is set back, the schedule passes through
 * some instants again. It remembers which of them it ran, and runs none twice:
 *
 *   before    ranFrom ═══════════════ nextAt       ═ every instant was run
 *   after     nextAt ─ ─ ─ ─ ─ ─ ─ ─ ahead.ranFrom ═══════════════ ahead.until
 *
 * There is no way to know whether the clock is right now or was right before. If time passes
 * normally, every occurrence that was not published before is published. If the clock is set
 * forward to its earlier value (ahead.at), the schedule also resumes at its earlier position, and
 * the occurrences in between count as done, not as missed.
 */
import { KEY_U48_MAX } from "../../../base/key.ts";
import { nextCronInstant } from "./cron.ts";
import { OCCURRENCE_MISSED_AFTER_MS, dueOccurrences } from "./due-occurrences.ts";
import type { ScheduleProgress, StoredSchedule } from "./schedule.ts";

/**
 * A time range in which every occurrence was published, from `ranFrom` (inclusive) to `until`
 * (exclusive).
 */
interface Span {
  readonly ranFrom: number;
  readonly until: number;
}

/**
 * Returns the schedule's progress corrected for the wall-clock time `now`, or the same object if
 * nothing changes. `latest` is the highest time seen so far.
 */
export function correctProgressForClock(
  schedule: StoredSchedule,
  { now, latest }: { readonly now: number; readonly latest: number },
): ScheduleProgress {
  const { progress } = schedule;
  const { nextAt, ranFrom, ahead } = progress;
  if (schedule.paused || (nextAt !== undefined && nextAt <= now)) return progress;
  const first = nextCronInstant(schedule, now);
  if (first === nextAt) return progress;
  // If the recomputed run time is later than the stored one, just adopt it. The cause is a change
  // of the time zone database, since a clock that was set back can only make it earlier.
  const isLater = nextAt !== undefined && nextAt < (first ?? Infinity);
  if (first === undefined || isLater) return { ...progress, nextAt: first };
  const until = nextAt ?? endOf(schedule);
  const ran = mergeRanges({ ranFrom: ranFrom ?? until, until }, ahead);
  const at = Math.max(latest, ahead?.at ?? latest);
  return { ...progress, nextAt: first, ranFrom: first, ahead: { ...ran, at } };
}

/**
 * Returns the occurrences to publish at `now` and the resulting progress. `runs` is not updated.
 */
export function advanceSchedule(
  schedule: StoredSchedule,
  now: number,
): { readonly occurrences: readonly number[]; readonly progress: ScheduleProgress } {
  const progress = progressAfterClockReturn(schedule, now);
  const { nextAt, ahead } = progress;
  const { occurrences, next } = dueOccurrences({ ...schedule, nextAt }, now);
  if (next === nextAt) return { occurrences, progress };
  const until = next ?? endOf(schedule);
  const [oldest = until] = occurrences;
  const ranFrom = oldest === nextAt ? (progress.ranFrom ?? oldest) : oldest;
  const moved = { ...progress, nextAt: next, ranFrom };
  if (ahead === undefined) return { occurrences, progress: moved };
  const isPast = until >= ahead.until;
  const span = mergeRanges({ ranFrom, until }, ahead);
  return {
    occurrences: occurrences.filter((each) => each < ahead.ranFrom || each >= ahead.until),
    progress: isPast ? { ...moved, ranFrom: span.ranFrom, ahead: undefined } : moved,
  };
}

/**
 * If the clock was set back and has now jumped forward to its former time, returns the progress
 * from before it was set back. Otherwise returns the current progress.
 */
function progressAfterClockReturn(schedule: StoredSchedule, now: number): ScheduleProgress {
  const { progress } = schedule;
  const { ahead, nextAt = Infinity, ranFrom = nextAt } = progress;
  if (ahead === undefined || now < ahead.at || now - nextAt < OCCURRENCE_MISSED_AFTER_MS)
    return progress;
  return {
    ...progress,
    nextAt: ahead.until < endOf(schedule) ? ahead.until : undefined,
    ranFrom: mergeRanges({ ranFrom, until: nextAt }, ahead).ranFrom,
    ahead: undefined,
  };
}

/**
 * Merges two time ranges of published occurrences if they touch. Otherwise returns only the later
 * range, and relies on deduplication by event id to keep the earlier occurrences from running
 * twice.
 */
function mergeRanges(a: Span, b: Span = a): Span {
  const [early, late] = a.until <= b.until ? [a, b] : [b, a];
  const doMeet = early.until >= late.ranFrom;
  const ranFrom = doMeet ? Math.min(early.ranFrom, late.ranFrom) : late.ranFrom;
  return { ranFrom, until: late.until };
}

/** Returns the exclusive upper bound of the schedule's run times. */
function endOf({ endAt = KEY_U48_MAX }: StoredSchedule): number {
  return endAt;
}
