/**
 * Explains which field of a rejected cron line is wrong, and suggests a correction if there is an
 * obvious one. It is used only for error messages; the croner library decides what is valid.
 */
import { nearestName } from "../../../base/nearest-name.ts";
import { didYouMean } from "../timing/invalid-rule.ts";

interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** The symbolic names of the field's values, starting at `min`. */
  readonly names: readonly string[];
  /** The unit of the "@every" line that is suggested when a step is too large for the field. */
  readonly unit?: string;
  /** Matches the special values that the field also accepts, such as L. */
  readonly special?: RegExp;
}

const months = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
const weekdays = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

const fields: readonly Field[] = [
  { name: "Second", min: 0, max: 59, names: [], unit: "s" },
  { name: "Minute", min: 0, max: 59, names: [], unit: "m" },
  { name: "Hour", min: 0, max: 23, names: [], unit: "h" },
  { name: "Day of the month", min: 1, max: 31, names: [], unit: "d", special: /^(?:LW?|\d+W)$/i },
  { name: "Month", min: 1, max: 12, names: months },
  { name: "Weekday", min: 0, max: 7, names: weekdays, special: /^\w+(?:L|#[1-5L])$/i },
];

const nicknames = ["@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly", "@annually"];

/** The nicknames that other schedulers accept, each with the equivalent cron line. */
const foreignNicknames: Readonly<Record<string, string>> = {
  "@secondly": "* * * * * *",
  "@minutely": "* * * * *",
  "@weekday": "0 0 * * MON-FRI",
  "@weekdays": "0 0 * * MON-FRI",
  "@weekend": "0 0 * * SAT,SUN",
  "@weekends": "0 0 * * SAT,SUN",
};

/** Describes the first error in the line, or returns undefined if none is recognized. */
export function explainCronError(line: string): string | undefined {
  const words = line.trim() === "" ? [] : line.trim().split(/\s+/);
  const [first = ""] = words;
  if (/^(?:CRON_)?TZ=/i.test(first)) return "Pass the time zone in timeZone";
  if (words.length === 1 && /^@?[a-z]+$/i.test(first)) return nicknameFault(first);
  if (words.length !== 5 && words.length !== 6) return `Number of fields is ${words.length}`;
  for (const [at, field] of fields.slice(-words.length).entries()) {
    // A plus before the weekday means that the day of the month must match too.
    const word = words[at]?.replace(field.names === weekdays ? /^\+/ : "", "") ?? "";
    for (const part of word.split(",")) {
      const fault = partFault(field, part);
      if (fault !== undefined) return fault;
    }
  }
  return undefined;
}

function nicknameFault(word: string): string {
  if (/^@reboot$/i.test(word)) return "Publish an event when your program starts instead";
  const meant = foreignNicknames[word.toLowerCase()] ?? nearestName(word, nicknames);
  return didYouMean(meant) ?? "Number of fields is 1";
}

function partFault(field: Field, part: string): string | undefined {
  if (part === "") return `${field.name} has a comma too many`;
  if (part === "?" || field.special?.test(part) === true) return undefined;
  const [, from = "", to, step] = /^(\*|\w+)(?:-(\w+))?(?:\/(\w+))?$/.exec(part) ?? [];
  if (from === "") return `${field.name} cannot be ${part}`;
  const fault = valueFault(field, from) ?? (to === undefined ? undefined : valueFault(field, to));
  if (fault !== undefined) return fault;
  if (to !== undefined) return rangeFault(field, from, to) ?? stepFault(field, step);
  if (step !== undefined && from !== "*") {
    return `A step needs a range: write ${from}-${lastOf(field)}/${step}`;
  }
  return stepFault(field, step);
}

function valueFault({ name, min, max, names }: Field, text: string): string | undefined {
  const upper = text.toUpperCase();
  if (text === "*" || names.includes(upper)) return undefined;
  const range = `${name} must be ${min} to ${max}`;
  if (/^\d+$/.test(text)) {
    return Number(text) >= min && Number(text) <= max ? undefined : `${range}, not ${text}`;
  }
  if (names.length === 0) return `${range}, not ${text}`;
  const nearest = names.find((each) => upper.startsWith(each)) ?? nearestName(upper, names);
  const hint = nearest === undefined ? "" : `: did you mean ${nearest}?`;
  return `${range} or ${names[0]} to ${names.at(-1)}, not ${text}${hint}`;
}

function rangeFault(field: Field, from: string, to: string): string | undefined {
  const { min, names } = field;
  const numberOf = (text: string): number => {
    const at = names.indexOf(text.toUpperCase());
    return at < 0 ? Number(text) : at + min;
  };
  // A range of weekdays may end with SUN, which then means 7.
  if (!(numberOf(from) > numberOf(to)) || to.toUpperCase() === "SUN") return undefined;
  const isNamed = names.includes(from.toUpperCase());
  const last = isNamed ? names.at(-1) : lastOf(field);
  const first = isNamed ? names[0] : min;
  const range = (low: unknown, high: unknown): string => {
    return `${low}` === `${high}` ? `${low}` : `${low}-${high}`;
  };
  return `A range must be ascending: write ${range(from, last)},${range(first, to)}`;
}

function stepFault(field: Field, step: string | undefined): string | undefined {
  if (step === undefined) return undefined;
  const { name, min, unit } = field;
  const stepMax = lastOf(field) - min + 1;
  if (/^\d+$/.test(step) && Number(step) >= 1 && Number(step) <= stepMax) return undefined;
  const isLonger = unit !== undefined && Number(step) > stepMax;
  const hint = isLonger ? `: write @every ${step}${unit}` : "";
  return `${name} can step by 1 to ${stepMax}, not ${step}${hint}`;
}

/** Returns the field's highest distinct value. For weekdays that is 6, since 7 repeats Sunday. */
function lastOf({ name, max }: Field): number {
  return name === "Weekday" ? 6 : max;
}
