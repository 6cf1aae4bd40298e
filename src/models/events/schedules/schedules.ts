/**
 * Reads and writes the rows of recurring schedules.
 *
 *   schedule key             JSON { topic, name, cron, timeZone, payload (base64), meta, startAt?,
 *                            endAt?, jitterMs, missed, overlap?, priority?, paused }
 *   schedule key + 00        JSON { nextAt?, runs, ranFrom?, ahead?, lastRun?, manualRuns?, zones },
 *                            see schedule-progress.ts
 *
 * There are two rows so that an occurrence rewrites only a few bytes and not the payload. The
 * shard's leader computes and stores nextAt, so other nodes need no calendar. `now` is always
 * wall-clock time in Unix ms.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import { encodeKeyU8 } from "../../../base/key.ts";
import { timeZoneDataVersion } from "../../../ports/zone-rules.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import { isSameCronRule, nextCronInstant } from "./cron.ts";
import {
  encodeJsonRowValue,
  prefixUpperBound,
  decodeJsonRowValue,
  scheduleKey,
  schedulesPrefix,
} from "../topics/rows.ts";
import { OCCURRENCE_MISSED_AFTER_MS, PLAUSIBLE_DOWNTIME_MS_MAX } from "./due-occurrences.ts";
import { deletePastRuns, recordPastRuns } from "./past-runs.ts";
import type { StoredPastRun } from "./past-runs.ts";
import { correctProgressForClock, advanceSchedule } from "./schedule-progress.ts";
import { createManualRunEvent, createOccurrenceEvent, toScheduleDefinition } from "./schedule.ts";
import type {
  OccurrenceEvent,
  OccurrencePublishOutcome,
  Schedule,
  ScheduleDefinition,
  ScheduleInput,
  ScheduleProgress,
  StoredSchedule,
} from "./schedule.ts";

/** Identifies a schedule by its topic and name. */
export interface ScheduleRef {
  readonly topicId: number;
  readonly name: string;
}

type DefinitionRow = Omit<ScheduleDefinition, "payload"> & { readonly payload: string };

/**
 * Appended to a schedule's key to form the key of its progress row. Schedule keys end in the bytes
 * 00 01, so the result is never another schedule's key.
 */
const progressSuffix = encodeKeyU8(0);
const progressEnding: Key = `\x00\x01${progressSuffix}`;
/** A schedule remembers this many manual runs, because each check for overlap looks up all of them. */
const MANUAL_RUNS_MAX = 16;

/**
 * Creates or replaces a schedule. A replaced schedule keeps its paused state and its previous runs.
 * If its rule is unchanged, it also keeps its next run, so that a program that declares its
 * schedules at startup does not lose missed runs.
 */
export function putSchedule(
  tx: Transaction,
  topicId: number,
  { input, now }: { readonly input: ScheduleInput; readonly now: number },
): Schedule {
  const definition = toScheduleDefinition(input);
  const key = scheduleKey(topicId, input.name);
  const before = readStored(tx, key);
  if (before !== undefined && !before.paused && isSameCronRule(before, definition)) {
    const progress = correctProgressForClock(before, { now, latest: tx.now });
    return writeSchedule(tx, key, { ...definition, progress });
  }
  if (before !== undefined && !isSameCronRule(before, definition)) {
    recordPastRuns(tx, key, [{ kind: "other rule", at: now, value: 0 }]);
  }
  const paused = before?.paused ?? false;
  const nextAt = paused ? undefined : nextCronInstant(definition, now);
  const progress = progressStartingAt(nextAt, before?.progress);
  return writeSchedule(tx, key, { ...definition, paused, progress });
}

/** Returns whether the schedule is stored with exactly this definition, and is not paused. */
export function hasDefinition(view: ReadView, key: Key, input: ScheduleInput): boolean {
  const stored = view.get(key);
  if (stored === undefined) return false;
  return Buffer.compare(stored, encodeDefinition(toScheduleDefinition(input))) === 0;
}

/**
 * Pauses the schedule, or resumes it at its first instant after `now`. Throws NOT_FOUND if unknown.
 */
export function setSchedulePaused(
  tx: Transaction,
  { topicId, name }: ScheduleRef,
  { paused, now }: { readonly paused: boolean; readonly now: number },
): Schedule {
  const key = scheduleKey(topicId, name);
  const before = getStored(tx, key, name);
  if (before.paused === paused) return toSchedule(before);
  const nextAt = paused ? undefined : nextCronInstant(before, now);
  const progress = progressStartingAt(nextAt, before.progress);
  return writeSchedule(tx, key, { ...before, paused, progress });
}

/** Keeps the ids of the previous runs, which may still be in progress. */
function progressStartingAt(
  nextAt: number | undefined,
  { runs, lastRun, manualRuns }: ScheduleProgress = { runs: 0 },
): ScheduleProgress {
  return { runs, nextAt, ranFrom: nextAt, lastRun, manualRuns };
}

/** Removes the schedule, and returns whether it existed. Its published events are kept. */
export function deleteSchedule(tx: Transaction, { topicId, name }: ScheduleRef): boolean {
  const key = scheduleKey(topicId, name);
  if (tx.get(key) === undefined) return false;
  tx.delete(key);
  tx.delete(key + progressSuffix);
  deletePastRuns(tx, key);
  return true;
}

/** Returns the schedule with this key, or undefined if there is none. */
export function readSchedule(view: ReadView, key: Key): Schedule | undefined {
  const schedule = readStored(view, key);
  return schedule === undefined ? undefined : toSchedule(schedule);
}

/**
 * Yields the schedules of a topic, or of all topics, ordered by topic id and name. Among many deleted
 * rows it yields undefined, so that the caller can pause.
 */
export function* readSchedules(view: ReadView, topicId?: number): Iterable<Schedule | undefined> {
  const prefix = schedulesPrefix(topicId);
  let definition: Uint8Array | undefined;
  for (const row of rangeWithStops(view, { start: prefix, end: prefixUpperBound(prefix) })) {
    if (row === undefined) yield undefined;
    else if (!row[0].endsWith(progressEnding)) definition = row[1];
    else if (definition !== undefined) yield toSchedule(storedOf(definition, row[1]));
  }
}

/** The key of a schedule and its next occurrence. */
export interface NextScheduleRun {
  readonly key: Key;
  readonly nextAt: number | undefined;
  /** Whether `nextAt` was computed with the time zone database of this process. */
  readonly isZoned: boolean;
}

/** Reads a schedule's next occurrence from its progress row. Returns undefined for other rows. */
export function readNextScheduleRun([key, value]: Row): NextScheduleRun | undefined {
  if (!key.endsWith(progressEnding)) return undefined;
  const { nextAt, zones } = decodeJsonRowValue<ScheduleProgress>(value);
  return {
    key: key.slice(0, -progressSuffix.length),
    nextAt,
    isZoned: zones === timeZoneDataVersion,
  };
}

/** Publishes events as part of the operation, and skips those with a duplicate id. */
type PublishOccurrences = (events: readonly OccurrenceEvent[]) => OccurrencePublishOutcome;

interface PublishDueOptions {
  readonly now: number;
  /**
   * The actual time of publishing, which is later than `now` if the schedule waited in the queue.
   */
  readonly publishedAt?: number;
  /** Whether the previous call has left missed runs. */
  readonly isCatchingUp?: boolean;
  /** Works like PublishOccurrences. See PublisherOptions for `keepsOrder`. */
  publish(events: readonly OccurrenceEvent[], keepsOrder: boolean): OccurrencePublishOutcome;
  /** Returns whether the event with this id is still running or waiting to run. */
  isUnfinished(id: string): boolean;
}

/** The number of events published, and the next occurrence. */
export interface PublishedOccurrences {
  readonly published: number;
  readonly nextAt: number | undefined;
  /** Set if the schedule publishes all missed runs, and more of them are left. */
  readonly isCatchingUp?: true;
  readonly refusal?: ScheduleQuotaRefusal;
}

/** The schedule's name and the error, when a quota has rejected its occurrences. */
export interface ScheduleQuotaRefusal {
  readonly name: string;
  readonly error: CronosError;
}

/**
 * Publishes the occurrences of a schedule that are due at `now`, and stores its progress. Returns
 * undefined if there is no such schedule. Occurrences that a quota rejects are recorded and not
 * retried.
 */
export function publishDueOccurrences(
  tx: Transaction,
  key: Key,
  { now, publishedAt = now, isCatchingUp = false, publish, isUnfinished }: PublishDueOptions,
): PublishedOccurrences | undefined {
  const schedule = readStored(tx, key);
  if (schedule === undefined) return undefined;
  const { occurrences, progress } = advanceSchedule(schedule, now);
  let events = occurrences.map((instant) => createOccurrenceEvent(schedule, instant));
  if (schedule.overlap === "skip" && events.length > 0) {
    const { lastRun, manualRuns = [] } = progress;
    const isBusy = [lastRun, ...manualRuns].some((id) => id !== undefined && isUnfinished(id));
    events = isBusy ? [] : events.slice(0, 1);
  }
  // Missed runs all become due at once, so their due times do not order them.
  const firesAll = schedule.missed === "fire-all" && schedule.overlap !== "skip";
  const hasMore = firesAll && (progress.nextAt ?? Infinity) <= publishedAt;
  const keepsOrder = isCatchingUp || hasMore || events.length > 1;
  let runs = 0;
  let error: CronosError | undefined = undefined;
  try {
    if (events.length > 0) runs = tx.savepoint(() => publish(events, keepsOrder).published);
  } catch (thrown) {
    if (!isCronosError(thrown, "LIMIT_EXCEEDED")) throw thrown;
    error = thrown;
  }
  const run = error === undefined ? events.at(-1) : undefined;
  if (progress !== schedule.progress) {
    const last = run === undefined ? {} : { lastRun: run.id, manualRuns: undefined };
    writeProgress(tx, key, { ...progress, ...last, runs: progress.runs + runs });
    const notes = occurrences.map((at, index): StoredPastRun => {
      const value = publishedAt - at;
      const kind =
        error !== undefined ? "refused" : value < OCCURRENCE_MISSED_AFTER_MS ? "ran" : "late";
      return { kind: index < events.length ? kind : "skipped", at, value };
    });
    recordPastRuns(tx, key, [
      ...missedBefore(occurrences[0] ?? now + 1, schedule.progress),
      ...notes,
    ]);
  }
  const refused = error && { refusal: { name: schedule.name, error } };
  return {
    published: runs,
    nextAt: progress.nextAt,
    ...(hasMore && { isCatchingUp: true }),
    ...refused,
  };
}

/**
 * Returns one history entry for all runs missed between `nextAt` and `end`. Returns none if no run
 * was missed, or if the gap comes from a clock that was unset or set back.
 */
function missedBefore(end: number, { nextAt: at = end, ahead }: ScheduleProgress): StoredPastRun[] {
  const isMissed = at < end && end - at < PLAUSIBLE_DOWNTIME_MS_MAX && ahead === undefined;
  return isMissed ? [{ kind: "missed", at, value: end - at }] : [];
}

/** The id, time and location of an event published by runSchedule(). */
export interface ManualRunReceipt {
  readonly id: string;
  readonly at: number;
  readonly partition: number;
  readonly offset: number;
}

/**
 * Publishes an extra event of the schedule at `now`. Throws NOT_FOUND if the schedule is unknown.
 */
export function publishManualRun(
  tx: Transaction,
  { topicId, name }: ScheduleRef,
  { now, publish }: { readonly now: number; readonly publish: PublishOccurrences },
): ManualRunReceipt {
  const key = scheduleKey(topicId, name);
  const schedule = getStored(tx, key, name);
  const { progress } = schedule;
  const runs = progress.runs + 1;
  // Try higher numbers until the event id is unused. The id contains the time and the run count, so
  // it collides only if a schedule of this name ran and was deleted in the same millisecond.
  for (let number = runs; ; number++) {
    const event = createManualRunEvent(schedule, { now, number });
    const { published, partition, offset } = publish([event]);
    if (published === 0) continue;
    const manualRuns = [...(progress.manualRuns ?? []), event.id].slice(-MANUAL_RUNS_MAX);
    writeProgress(tx, key, { ...progress, manualRuns, runs });
    recordPastRuns(tx, key, [{ kind: "extra", at: now, value: number }]);
    return { id: event.id, at: now, partition: partition[0] ?? 0, offset: offset[0] ?? 0 };
  }
}

/**
 * Corrects a schedule's progress for the current clock and time zone database. Returns its next
 * occurrence, or undefined if there is no such schedule.
 */
export function correctScheduleForClock(
  tx: Transaction,
  key: Key,
  now: number,
): NextScheduleRun | undefined {
  const schedule = readStored(tx, key);
  if (schedule === undefined) return undefined;
  const before = schedule.progress;
  const progress = correctProgressForClock(schedule, { now, latest: tx.now });
  if (progress !== before || before.zones !== timeZoneDataVersion) writeProgress(tx, key, progress);
  return { key, nextAt: progress.nextAt, isZoned: true };
}

function readStored(view: ReadView, key: Key): StoredSchedule | undefined {
  const definition = view.get(key);
  const progress = view.get(key + progressSuffix);
  if (definition === undefined || progress === undefined) return undefined;
  return storedOf(definition, progress);
}

function getStored(view: ReadView, key: Key, name: string): StoredSchedule {
  const schedule = readStored(view, key);
  if (schedule !== undefined) return schedule;
  throw new CronosError("NOT_FOUND", `Schedule ${name} does not exist`);
}

function storedOf(definition: Uint8Array, progress: Uint8Array): StoredSchedule {
  const row = decodeJsonRowValue<DefinitionRow>(definition);
  const payload = Buffer.from(row.payload, "base64");
  return { ...row, payload, progress: decodeJsonRowValue<ScheduleProgress>(progress) };
}

function writeSchedule(tx: Transaction, key: Key, schedule: StoredSchedule): Schedule {
  const { progress, ...definition } = schedule;
  tx.put(key, encodeDefinition(definition));
  writeProgress(tx, key, progress);
  return toSchedule(schedule);
}

function encodeDefinition(definition: ScheduleDefinition): Uint8Array {
  const payload = Buffer.from(definition.payload).toString("base64");
  const row: DefinitionRow = { ...definition, payload };
  return encodeJsonRowValue(row);
}

/** Stores the progress with the time zone database's version. Undefined fields are omitted. */
function writeProgress(tx: Transaction, key: Key, progress: ScheduleProgress): void {
  tx.put(key + progressSuffix, encodeJsonRowValue({ ...progress, zones: timeZoneDataVersion }));
}

/** Converts a stored schedule to the form that is returned to callers. */
function toSchedule({ progress: { nextAt, runs }, ...definition }: StoredSchedule): Schedule {
  return nextAt === undefined ? { ...definition, runs } : { ...definition, runs, nextAt };
}
