/**
 * Converts BullMQ repeat patterns to cron expressions with the same run times. BullMQ 4 and 5 parse
 * patterns with cron-parser 4, and BullMQ 6 with cron-parser 5. The parsers differ in how they
 * combine days and weekdays:
 *
 *                                cron-parser 4                  cron-parser 5
 *   unrestricted field           one that lists every value     `*` or `?`
 *   `#n` applies to              day and weekday                the weekday
 *   weekdays `2-7/2`             include Sunday                 do not
 */
import { CronosError } from "../../base/errors.ts";

const nicknames = new Map([
  ["@secondly", "* * * * * *"],
  ["@minutely", "* * * * *"],
  ["@weekdays", "0 0 * * 1-5"],
  ["@weekends", "0 0 * * 0,6"],
]);
const months = "jan feb mar apr may jun jul aug sep oct nov dec".split(" ");
const weekdays = "sun mon tue wed thu fri sat".split(" ");
const monthDays = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
const bounds = [
  [0, 59],
  [0, 59],
  [0, 23],
  [1, 31],
  [1, 12],
  [0, 7],
] as const;
const DAY = 3;
const MONTH = 4;
const WEEKDAY = 5;
/** The number of values in a cron weekday field, where both 0 and 7 mean Sunday. */
const WEEKDAY_VALUES = 8;

interface Range {
  readonly from: number;
  readonly to: number;
  readonly step: number;
  /** True if the range is a single value, written without `-` or `/`. */
  readonly isSingle: boolean;
}

/**
 * Converts a pattern. Unrecognized parts are left unchanged for checkCronRule() to report. Throws
 * INVALID_ARGUMENT if no cron expression has the same run times.
 */
export function bullmqPatternToCron(pattern: string, isBefore6: boolean): string {
  if (pattern.startsWith("@")) return nicknames.get(pattern) ?? pattern;
  const given = pattern.trim().split(/\s+/);
  if (given.length > bounds.length) return pattern;
  const words = [...["0", "*", "*", "*", "*"].slice(0, bounds.length - given.length), ...given];
  if (isBefore6) [words[DAY], words[WEEKDAY]] = daysBefore6(words, pattern);
  const fields = words.map((word, at) => {
    if (word === "*" || word === "?") return "*";
    return word
      .split(",")
      .map((part) => partOf(part, at))
      .join(",");
  });
  return fields.slice(given.length === bounds.length ? 0 : 1).join(" ");
}

/**
 * Rewrites the day and weekday fields of a cron-parser 4 pattern so that cron-parser 5 selects the
 * same days.
 */
function daysBefore6(words: readonly string[], pattern: string): [string, string] {
  const [day = "", month = "", weekday = ""] = words.slice(DAY);
  const parts = weekday.split(",").flatMap((part) => {
    const range = rangeOf(part, WEEKDAY);
    const addsSunday = range?.to === 7 && range.from > 0 && (7 - range.from) % range.step !== 0;
    return addsSunday ? ["0", part] : [part];
  });
  if (valuesOf(weekday, WEEKDAY).length === WEEKDAY_VALUES) return [day, "*"];
  const lengths = valuesOf(month, MONTH).map((each) => monthDays[Number(each) - 1] ?? 31);
  const dayMax = lengths.length === 1 ? Math.max(...lengths) : 31;
  const days = valuesOf(day, DAY).filter((each) => !(Number(each) > dayMax));
  const fullMonths = lengths.filter((length) => days.length >= length).length;
  if (fullMonths === lengths.length) return ["*", parts.join(",")];
  const week = Number(/#(\d)$/.exec(weekday)?.[1]);
  if (fullMonths > 0 || (week >= 4 && days.includes("L"))) {
    const text = `The days of the pattern ${pattern} follow another rule in each month`;
    throw new CronosError("INVALID_ARGUMENT", `${text}: use * as its day or weekday`);
  }
  if (Number.isNaN(week)) return [day, parts.join(",")];
  return [days.filter((each) => Math.ceil(Number(each) / 7) === week).join(",") || "*", weekday];
}

/** The values that cron-parser 4 lists for a field, with repetitions; `L` stays text. */
function valuesOf(word: string, at: number): (number | string)[] {
  return word.split(",").flatMap((part): (number | string)[] => {
    const range = rangeOf(part, at);
    if (range === undefined) return [part];
    const { from, to, step, isSingle } = range;
    const values = at === WEEKDAY && !isSingle && to === 7 && from > 0 ? [0] : [];
    for (let value = from; value <= to; value += step) values.push(value);
    return values;
  });
}

function partOf(part: string, at: number): string {
  const range = rangeOf(part, at);
  if (range === undefined || range.isSingle) return part;
  const { from, to, step } = range;
  if (step > to - from) return String(from);
  if (!part.includes("/")) return /^[*?]$/.test(part) ? `${from}-${to}` : part;
  return part.startsWith("*") && at !== WEEKDAY ? part : `${from}-${to}/${step}`;
}

/** Parses one part of a field. Returns undefined if it contains `L` or `#`, or is invalid. */
function rangeOf(part: string, at: number): Range | undefined {
  const [min, max] = bounds[at] ?? [0, 0];
  const numbered = part.toLowerCase().replaceAll(/[a-z]{3}/g, (name) => {
    return String(months.includes(name) ? months.indexOf(name) + 1 : weekdays.indexOf(name));
  });
  const found = /^(\d+)(?:-(\d+))?(?:\/(\d+))?$/.exec(numbered.replace(/[*?]/, `${min}-${max}`));
  if (found === null) return undefined;
  const [, first, last, stepText] = found;
  const isSingle = last === undefined && stepText === undefined;
  const from = Number(first);
  const to = Number(isSingle ? first : (last ?? max));
  const step = Number(stepText ?? 1);
  return min <= from && from <= to && to <= max && step > 0
    ? { from, to, step, isSingle }
    : undefined;
}
