/**
 * Computes the instants of a cron line. The croner library does the calendar arithmetic; only this
 * file uses it, and only this file converts its Dates to Unix ms. No callback is passed to croner,
 * so it never starts a timer.
 *
 * A line has five fields (minute hour day month weekday), or six with seconds first, or is a
 * nickname (@hourly, @daily, …), or has a fixed period (@every 90m, see interval-rule.ts). Fields
 * and nicknames are interpreted in an IANA time zone, and their instants are whole seconds. When
 * the zone's clocks change, these rules apply:
 *
 *   fixed times (no wildcard and no step in seconds, minutes and hours: 30 2,14 * * *)
 *     forward, 02:30 is missing   runs at the end of the gap, 03:00: once for all times in the gap
 *     back, 02:30 comes twice     runs the first time only
 *   intervals (any other line: 0,30 * * * *)
 *     forward                     times in the gap are skipped
 *     back                        runs both times
 *
 * So a daily job runs once every day, and a job that runs every n minutes keeps its interval. One
 * exception: if a gap reaches midnight, as in Greenland, the fixed times in it are skipped.
 */
import { Cron } from "croner";
import { isError } from "../../../base/any-realm.ts";
import { assert } from "../../../base/assert.ts";
import type { CronosError } from "../../../base/errors.ts";
import { KEY_U48_MAX } from "../../../base/key.ts";
import { explainCronError } from "./cron-fault.ts";
import {
  intervalRuleSyntax,
  isIntervalRule,
  suggestIntervalRules,
  nextPeriodicInstant,
  parseIntervalRule,
} from "./interval-rule.ts";
import { didYouMean, invalidScheduleRuleError } from "../timing/invalid-rule.ts";
import { checkTimeZone } from "../timing/time-zone.ts";

/** A recurrence rule: a cron line, its time zone and optional bounds. */
export interface CronRule {
  readonly cron: string;
  /** The IANA name of the time zone. It has no effect on an @every line. */
  readonly timeZone: string;
  /** The bounds of the run times in Unix ms. `startAt` is inclusive and `endAt` is exclusive. */
  readonly startAt?: number | undefined;
  readonly endAt?: number | undefined;
}

/** The maximum length of a cron line. */
export const CRON_CHARACTERS_MAX = 256;
/** The maximum number of upcoming run times in one preview. */
export const CRON_PREVIEW_INSTANTS_MAX = 1000;

/** The capacity of the LRU cache of compiled lines. */
const compiledMax = 1024;
const compiled = new Map<string, CompiledLine>();

/**
 * A line in a time zone. It remembers its last result, because many schedules with the same line
 * are due at the same time, and croner asks Intl for the zone's offset many times per instant.
 */
class CompiledLine {
  readonly pattern: Cron;
  /** No instant is after `#from` and before `#next`. */
  #from = 0;
  #next = 0;

  constructor(pattern: Cron) {
    this.pattern = pattern;
  }

  nextAfter(time: number): number | undefined {
    if (time >= this.#from && time < this.#next) return this.#next;
    const next = this.pattern.nextRun(new Date(time))?.getTime();
    if (next !== undefined) [this.#from, this.#next] = [time, next];
    return next;
  }
}

/** Throws INVALID_ARGUMENT if the line, time zone or bounds are invalid, or if no date matches. */
export function checkCronRule({ cron, timeZone, startAt, endAt }: CronRule): void {
  if (startAt !== undefined) checkInteger("startAt", startAt, { min: 0, max: KEY_U48_MAX });
  const endMin = (startAt ?? -1) + 1;
  if (endAt !== undefined) checkInteger("endAt", endAt, { min: endMin, max: KEY_U48_MAX });
  checkTimeZone(timeZone);
  checkLine(cron);
  if (parseIntervalRule(cron) === undefined) compile(cron, timeZone);
}

/** Returns whether two rules are equal, ignoring whitespace and letter case. */
export function isSameCronRule(a: CronRule, b: CronRule): boolean {
  return (
    normalize(a.cron) === normalize(b.cron) &&
    normalize(a.timeZone) === normalize(b.timeZone) &&
    a.startAt === b.startAt &&
    a.endAt === b.endAt
  );
}

/** Normalizes the whitespace and letter case of a cron line or zone name. */
function normalize(text: string): string {
  return text.trim().replaceAll(/\s+/g, " ").toUpperCase();
}

/**
 * Returns the rule's first instant after `after` (Unix ms), or undefined if there is none before
 * the end of the rule or of the year 9998. The rule must have passed checkCronRule().
 */
export function nextCronInstant(rule: CronRule, after: number): number | undefined {
  const from = Math.max(after, (rule.startAt ?? -Infinity) - 1);
  const paceMs = parseIntervalRule(rule.cron);
  const instant =
    paceMs === undefined
      ? compile(rule.cron, rule.timeZone).nextAfter(from)
      : nextPeriodicInstant(paceMs, rule.startAt ?? 0, from);
  if (instant === undefined || instant > KEY_U48_MAX) return undefined;
  if (instant >= (rule.endAt ?? Infinity)) return undefined;
  assert(instant > from, "Instant of a cron line must be later than the one before");
  return instant;
}

/**
 * Returns the rule's last instant at or before `until` (Unix ms), or undefined if there is none.
 */
export function lastCronInstant(rule: CronRule, until: number): number | undefined {
  const before = Math.min(until + 1, rule.endAt ?? Infinity);
  const paceMs = parseIntervalRule(rule.cron);
  const instant =
    paceMs === undefined
      ? compile(rule.cron, rule.timeZone).pattern.previousRuns(1, new Date(before))[0]?.getTime()
      : nextPeriodicInstant(paceMs, rule.startAt ?? 0, before - 1) - paceMs;
  return instant === undefined || instant < (rule.startAt ?? -Infinity) ? undefined : instant;
}

/** Validates its arguments, and returns up to `count` instants of the rule after `from`. */
export function previewCronInstants(
  rule: CronRule,
  { count, from }: { readonly count: number; readonly from: number },
): number[] {
  checkCronRule(rule);
  checkInteger("count", count, { min: 1, max: CRON_PREVIEW_INSTANTS_MAX });
  checkInteger("from", from, { min: 0, max: KEY_U48_MAX });
  const instants: number[] = [];
  let instant = nextCronInstant(rule, from);
  while (instant !== undefined && instants.push(instant) < count) {
    instant = nextCronInstant(rule, instant);
  }
  return instants;
}

function compile(cron: string, timeZone: string): CompiledLine {
  const key = `${timeZone} ${cron}`;
  const known = compiled.get(key);
  const line = known ?? new CompiledLine(parse(cron, timeZone));
  if (known !== undefined) compiled.delete(key);
  else if (compiled.size >= compiledMax) compiled.delete(compiled.keys().next().value ?? key);
  compiled.set(key, line);
  return line;
}

function parse(cron: string, timeZone: string): Cron {
  let pattern: Cron;
  let first: Date | null;
  try {
    pattern = new Cron(cron, {
      // For UTC, a fixed offset gives the same instants ten times as fast as the time zone
      // database.
      ...(timeZone.toUpperCase() === "UTC" ? { utcOffset: 0 } : { timezone: timeZone }),
      mode: "5-or-6-parts",
      fixedTimeRule: "no-wildcard",
      paused: true,
    });
    first = pattern.nextRun(new Date(0));
  } catch (error) {
    throw invalidLine(cron, explainCronError(cron) ?? reasonOf(error));
  }
  // The calendar repeats every 400 years, so a line that has no match after 1970 never matches.
  if (first === null) throw invalidLine(cron, "This date never occurs");
  return pattern;
}

/**
 * Throws INVALID_ARGUMENT for mistakes that the croner library would miss: a wrong type, length or
 * number of fields, or an invalid @every line.
 */
function checkLine(cron: unknown): void {
  if (typeof cron !== "string") throw invalidLine(cron, "Must be a string");
  if (cron.length > CRON_CHARACTERS_MAX) {
    throw invalidLine(cron, `Exceeds ${CRON_CHARACTERS_MAX} characters`);
  }
  if (isIntervalRule(cron)) {
    if (parseIntervalRule(cron) !== undefined) return;
    const reason = didYouMean(...suggestIntervalRules(cron));
    throw invalidScheduleRuleError("cron", cron, { expected: intervalRuleSyntax, reason });
  }
  const fields = cron.trim().split(/\s+/).length;
  const isNickname = /^\s*@[a-z]+\s*$/i.test(cron);
  if (fields !== 5 && fields !== 6 && !isNickname) throw invalidLine(cron, explainCronError(cron));
}

function checkInteger(
  field: string,
  value: number,
  { min, max }: { readonly min: number; readonly max: number },
): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw invalidScheduleRuleError(field, value, { expected: `an integer from ${min} to ${max}` });
}

/** Returns croner's error message without its prefix and final period. */
function reasonOf(error: unknown): string {
  const text = isError(error) ? error.message : String(error);
  return text.replace(/^Cron\w+: /, "").replace(/\.$/, "");
}

function invalidLine(cron: unknown, reason: string | undefined): CronosError {
  const expected = "five fields (minute hour day month weekday), or six with seconds first";
  return invalidScheduleRuleError("cron", cron, { expected, reason });
}
