/**
 * Converts a BullMQ job scheduler or repeatable job to a schedule. A scheduler stores its settings
 * in a hash. For a `{ repeat }` job, only the job for the next run has all the settings and the
 * data.
 */
import { createHash } from "node:crypto";
import { isCronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import { checkCronRule, nextCronInstant } from "../../models/events/schedules/cron.ts";
import type { CronRule } from "../../models/events/schedules/cron.ts";
import { parseIntervalRule } from "../../models/events/schedules/interval-rule.ts";
import { SCHEDULE_NAME_CHARACTERS_MAX } from "../../models/events/schedules/schedule.ts";
import { bullmqPatternToCron } from "./bullmq-pattern.ts";
import { pluralize } from "./pluralize.ts";

/** The maximum number of runs that are computed to convert a pattern's run limit to an end time. */
const LIMIT_MAX = 10_000;

export type RedisHashFields = ReadonlyMap<string, string>;

export interface JobOptions {
  readonly attempts?: number;
  readonly priority?: number;
  readonly backoff?: { readonly type?: string; readonly delay?: number } | number | null;
  readonly repeat?: Readonly<Record<string, string | number | boolean | null>>;
}

export interface BullmqRepeatable {
  readonly own: RedisHashFields;
  /** The job of the next run. */
  readonly job: RedisHashFields | undefined;
  /** The time of the next run, in Unix milliseconds. */
  readonly next: number;
  /** True if the next run's job is imported as an event, so the schedule must start after it. */
  readonly isNextTaken: boolean;
  /** The due time of the next run's job, if its delay was changed. */
  readonly movedTo?: number | undefined;
  readonly isBefore6: boolean;
  readonly timeZone: string | undefined;
  /** The schedule of the same name, from an earlier import. */
  readonly imported?: CronRule | undefined;
}

export function parseJobOptions(fields: RedisHashFields | undefined): JobOptions {
  return tryOrUndefined(() => JSON.parse(fields?.get("opts") ?? "{}") as JobOptions | null) ?? {};
}

/** The time between the planned run of a `{ repeat: { every } }` job and its due time. */
export function repeatOffsetMs(own: RedisHashFields, job: RedisHashFields | undefined): number {
  const { repeat = {} } = parseJobOptions(job);
  const get = (name: string) => own.get(name) ?? repeat[name];
  const hasPattern = Boolean(get("pattern") ?? get("cron"));
  return hasPattern || own.has("ic") ? 0 : Number(get("offset") ?? 0);
}

export function scheduleNameFromRepeatKey(key: string): string {
  if (key.length <= SCHEDULE_NAME_CHARACTERS_MAX) return key;
  return `${key.slice(0, 60)}-${createHash("sha256").update(key).digest("hex").slice(0, 32)}`;
}

/**
 * Returns the cron rule with a note on any assumptions, a message if conversion is impossible, or
 * undefined if no runs remain.
 */
export function repeatableToCronRule(
  repeater: BullmqRepeatable,
): { rule: CronRule; note: string } | string | undefined {
  try {
    return checkedRule(repeater);
  } catch (error) {
    if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    return error.message;
  }
}

function checkedRule(repeater: BullmqRepeatable): ReturnType<typeof repeatableToCronRule> {
  const { own, job, next, isNextTaken } = repeater;
  const { repeat = {} } = parseJobOptions(job);
  const get = (name: string) => own.get(name) ?? repeat[name]?.toString();
  const pattern = get("pattern") ?? get("cron");
  const every = Number(get("every"));
  const left = Number(get("limit") ?? Infinity) - Number(get("count") ?? get("ic") ?? 1);
  if (job === undefined && (!own.has("ic") || left <= 0)) return undefined;
  if (pattern === undefined && every % 1000 !== 0) {
    return `its interval is ${every} ms, and those of schedules are whole seconds`;
  }
  const cron =
    pattern === undefined
      ? `@every ${every / 1000}s`
      : bullmqPatternToCron(pattern, repeater.isBefore6);
  // Use UTC for fixed intervals, and for the `utc` option that BullMQ supports before version 6.
  const tz = pattern === undefined || (repeater.isBefore6 && repeat["utc"]) ? "UTC" : get("tz");
  const zone = tz ?? repeater.timeZone;
  const timeZone = zone ?? likelyZone(cron, next, isNextTaken);
  if (timeZone === undefined) {
    return "it has no tz, and its next run fits neither local time nor UTC: pass --time-zone";
  }
  const offset = repeatOffsetMs(own, job);
  // If the next job was postponed, skip the runs before its new time. BullMQ skips them too,
  // because it adds a run only when the previous one starts.
  const lateMs = Math.max(0, (repeater.movedTo ?? 0) - next - offset);
  const gapMs = pattern === undefined ? (Math.floor(lateMs / every) + 1) * every : lateMs + 1;
  const after = next + offset + gapMs;
  const isLater = get("startDate") !== undefined || pattern === undefined;
  const startAt = isNextTaken ? after : isLater ? next + offset : undefined;
  const open = { cron, timeZone, startAt };
  checkCronRule(open);
  if (left > LIMIT_MAX && left < Infinity && pattern !== undefined) {
    return `it has ${left} runs left: expected at most ${LIMIT_MAX}, or no limit`;
  }
  // Add 1 because BullMQ's end date is inclusive, while a schedule's endAt is exclusive.
  const end = Math.min(lastRun(open, { after, left }, repeater), timeOf(get("endDate"))) + 1;
  // Extend the end to cover a job that BullMQ has already added, which runs even after the end
  // date.
  const endAt = isNextTaken || job === undefined ? end : Math.max(end, next + offset + 1);
  if (endAt <= (startAt ?? 0) || (isNextTaken && left <= 0)) return undefined;
  const isOff = pattern !== undefined && next % 1000 === 0 && !hasRunAt({ cron, timeZone }, next);
  const limit = pluralize(Number(get("limit")), "runs");
  const note =
    (tz === undefined ? `, without tz: runs in ${timeZone} (--time-zone)` : "") +
    (isOff ? `, its next run in BullMQ (${new Date(next).toISOString()}) does not fit` : "") +
    (left === Infinity ? "" : `, its limit of ${limit} is an end time now`);
  return { rule: { ...open, endAt: endAt > KEY_U48_MAX ? undefined : endAt }, note };
}

/**
 * Returns the time of the final run, if `left` runs remain from the time `after`. Runs that BullMQ
 * missed do not count.
 */
function lastRun(
  rule: CronRule,
  { after, left }: { readonly after: number; readonly left: number },
  { imported, next }: BullmqRepeatable,
): number {
  if (left === Infinity) return Infinity;
  const now = Date.now();
  // Keep the end time from the first import, because the schedule has used some of the runs since
  // then.
  if (now >= after && imported?.cron === rule.cron && imported.endAt !== undefined) {
    return imported.endAt - 1;
  }
  if (left <= 0) return next;
  let last = nextCronInstant(rule, Math.max(after - 1, now)) ?? Infinity;
  const paceMs = parseIntervalRule(rule.cron);
  if (paceMs !== undefined) return last + (left - 1) * paceMs;
  for (let run = 1; last < Infinity && run < left; run++) {
    last = nextCronInstant(rule, last) ?? Infinity;
  }
  return last;
}

function hasRunAt(rule: CronRule, time: number): boolean {
  return nextCronInstant(rule, time - 1) === time;
}

/**
 * Guesses the zone of a pattern without `tz`. BullMQ uses its workers' local time, which is often
 * UTC.
 */
function likelyZone(cron: string, next: number, isNextTaken: boolean): string | undefined {
  const local = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const fitting = [local, "UTC"].find((timeZone) => {
    checkCronRule({ cron, timeZone });
    return hasRunAt({ cron, timeZone }, next);
  });
  // If no zone fits, assume local time for a run that is not on a whole second. Such a run comes
  // from BullMQ's `immediately` option, and does not match the pattern.
  return fitting ?? (isNextTaken && next % 1000 !== 0 ? local : undefined);
}

/** Parses Unix milliseconds or a date string. Returns Infinity if the text is empty or invalid. */
function timeOf(text = ""): number {
  return (/^\d+$/.test(text) ? Number(text) : Date.parse(text)) || Infinity;
}
