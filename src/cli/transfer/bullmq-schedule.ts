/**
 * A job scheduler or repeatable job of BullMQ as a schedule. Schedulers keep their settings in a
 * hash. For `{ repeat }` jobs only the job of the next run has all of them, and the data.
 */
import { createHash } from "node:crypto";
import { isCronosError } from "../../base/errors.ts";
import { keyU48Max } from "../../base/key.ts";
import { orUndefined } from "../../base/or-undefined.ts";
import { checkCronRule, nextInstant } from "../../models/events/schedules/cron.ts";
import type { CronRule } from "../../models/events/schedules/cron.ts";
import { paceOf } from "../../models/events/schedules/every-line.ts";
import { NAME_CHARACTERS_MAX } from "../../models/events/schedules/schedule.ts";
import { cronOfPattern } from "./bullmq-pattern.ts";
import { counted } from "./counted.ts";

/** Runs of a pattern that are computed to find the last one. */
const LIMIT_MAX = 10_000;

export type Fields = ReadonlyMap<string, string>;

export interface JobOptions {
  readonly attempts?: number;
  readonly priority?: number;
  readonly backoff?: { readonly type?: string; readonly delay?: number } | number | null;
  readonly repeat?: Readonly<Record<string, string | number | boolean | null>>;
}

export interface Repeater {
  readonly own: Fields;
  /** The job of the next run. */
  readonly job: Fields | undefined;
  /** The time of that run, Unix ms. */
  readonly next: number;
  /** Whether that job is imported as an event, so that the schedule starts after it. */
  readonly isNextTaken: boolean;
  /** When that job is due, if its delay was changed. */
  readonly movedTo?: number | undefined;
  readonly isBefore6: boolean;
  readonly timeZone: string | undefined;
  /** The schedule of the same name, from an earlier import. */
  readonly imported?: CronRule | undefined;
}

export function optionsOf(fields: Fields | undefined): JobOptions {
  return orUndefined(() => JSON.parse(fields?.get("opts") ?? "{}") as JobOptions | null) ?? {};
}

/** The time between the planned run of a `{ repeat: { every } }` job and its due time. */
export function offsetOf(own: Fields, job: Fields | undefined): number {
  const { repeat = {} } = optionsOf(job);
  const get = (name: string) => own.get(name) ?? repeat[name];
  const hasPattern = Boolean(get("pattern") ?? get("cron"));
  return hasPattern || own.has("ic") ? 0 : Number(get("offset") ?? 0);
}

export function scheduleName(key: string): string {
  if (key.length <= NAME_CHARACTERS_MAX) return key;
  return `${key.slice(0, 60)}-${createHash("sha256").update(key).digest("hex").slice(0, 32)}`;
}

/** The rule and what was assumed or converted; or why there is none. Undefined: it has ended. */
export function ruleOf(repeater: Repeater): { rule: CronRule; note: string } | string | undefined {
  try {
    return checkedRule(repeater);
  } catch (error) {
    if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    return error.message;
  }
}

function checkedRule(repeater: Repeater): ReturnType<typeof ruleOf> {
  const { own, job, next, isNextTaken } = repeater;
  const { repeat = {} } = optionsOf(job);
  const get = (name: string) => own.get(name) ?? repeat[name]?.toString();
  const pattern = get("pattern") ?? get("cron");
  const every = Number(get("every"));
  const left = Number(get("limit") ?? Infinity) - Number(get("count") ?? get("ic") ?? 1);
  if (job === undefined && (!own.has("ic") || left <= 0)) return undefined;
  if (pattern === undefined && every % 1000 !== 0) {
    return `its interval is ${every} ms, and those of schedules are whole seconds`;
  }
  const cron =
    pattern === undefined ? `@every ${every / 1000}s` : cronOfPattern(pattern, repeater.isBefore6);
  // cron-parser 4 has the option `utc`, and BullMQ passes it on.
  const tz = pattern === undefined || (repeater.isBefore6 && repeat["utc"]) ? "UTC" : get("tz");
  const zone = tz ?? repeater.timeZone;
  const timeZone = zone ?? likelyZone(cron, next, isNextTaken);
  if (timeZone === undefined) {
    return "it has no tz, and its next run fits neither local time nor UTC: pass --time-zone";
  }
  const offset = offsetOf(own, job);
  // BullMQ adds a run when the one before it starts, so a postponed job skips the runs before it.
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
  // BullMQ has a run at its end date, a schedule has none at endAt.
  const end = Math.min(lastRun(open, { after, left }, repeater), timeOf(get("endDate"))) + 1;
  // A job that BullMQ has added runs even after that date.
  const endAt = isNextTaken || job === undefined ? end : Math.max(end, next + offset + 1);
  if (endAt <= (startAt ?? 0) || (isNextTaken && left <= 0)) return undefined;
  const isOff = pattern !== undefined && next % 1000 === 0 && !hasRunAt({ cron, timeZone }, next);
  const limit = counted(Number(get("limit")), "runs");
  const note =
    (tz === undefined ? `, without tz: runs in ${timeZone} (--time-zone)` : "") +
    (isOff ? `, its next run in BullMQ (${new Date(next).toISOString()}) does not fit` : "") +
    (left === Infinity ? "" : `, its limit of ${limit} is an end time now`);
  return { rule: { ...open, endAt: endAt > keyU48Max ? undefined : endAt }, note };
}

/** The time of the last of `left` runs from `after` on. Runs that BullMQ missed do not count. */
function lastRun(
  rule: CronRule,
  { after, left }: { readonly after: number; readonly left: number },
  { imported, next }: Repeater,
): number {
  if (left === Infinity) return Infinity;
  const now = Date.now();
  // The runs are counted from the first import on: the schedule has made some of them since.
  if (now >= after && imported?.cron === rule.cron && imported.endAt !== undefined) {
    return imported.endAt - 1;
  }
  if (left <= 0) return next;
  let last = nextInstant(rule, Math.max(after - 1, now)) ?? Infinity;
  const paceMs = paceOf(rule.cron);
  if (paceMs !== undefined) return last + (left - 1) * paceMs;
  for (let run = 1; last < Infinity && run < left; run++) {
    last = nextInstant(rule, last) ?? Infinity;
  }
  return last;
}

function hasRunAt(rule: CronRule, time: number): boolean {
  return nextInstant(rule, time - 1) === time;
}

/** BullMQ uses the local time of its workers, which often run in UTC. */
function likelyZone(cron: string, next: number, isNextTaken: boolean): string | undefined {
  const local = Intl.DateTimeFormat().resolvedOptions().timeZone;
  const fitting = [local, "UTC"].find((timeZone) => {
    checkCronRule({ cron, timeZone });
    return hasRunAt({ cron, timeZone }, next);
  });
  // With `immediately` the first run is at no time of the pattern.
  return fitting ?? (isNextTaken && next % 1000 !== 0 ? local : undefined);
}

/** Unix ms, or a date as its user wrote it. */
function timeOf(text = ""): number {
  return (/^\d+$/.test(text) ? Number(text) : Date.parse(text)) || Infinity;
}
