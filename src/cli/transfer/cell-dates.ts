/**
 * Dates as people and spreadsheets write them. Without a zone they are in UTC, whatever the zone of
 * this machine is.
 *
 *   2024-01-31 10:30:00.5+01:00    2024/01/31    31.01.2024 10:30    31 Jan 2024    Jan 31, 2024
 *   31/01/2024 or 1/31/2024 1:05 PM: the order must be known
 */
import { BsonDate } from "../../bson/types.ts";

export type DayOrder = "dmy" | "mdy";

export interface Instant {
  /** Unix time. */
  readonly ms: number;
  /** Nanoseconds behind the millisecond. */
  readonly ns: number;
}

/** A date that keeps what documents leave out, for time series. */
export class ExactDate extends BsonDate {
  readonly ns: number;

  constructor({ ms, ns }: Instant) {
    super(ms);
    this.ns = ns;
  }
}

const months = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

const time = String.raw`(\d{1,2}):(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?`;
// PostgreSQL writes only the hours of a zone. Without seconds, 10:00-12 is rather a span of time.
const zone = String.raw`(Z|UTC|GMT|[+-]\d\d:?\d\d|(?<=:\d\d:[\d.,]+)[+-]\d\d)?`;
const clock = String.raw`(?:(?:,?\s+|T)${time}\s*([ap]m)?\s*${zone})?$`;
const yearFirst = new RegExp(String.raw`^(\d{4})([-/.])(\d\d?)\2(\d\d?)${clock}`, "i");
const yearLast = new RegExp(String.raw`^(\d\d?)([-/.])(\d\d?)\2(\d{4}|\d\d)${clock}`, "i");
const dayAndName = new RegExp(String.raw`^(\d\d?)[. -]+([a-z]{3,9})[., -]+(\d{4})${clock}`, "i");
const nameAndDay = new RegExp(String.raw`^([a-z]{3,9})\.? (\d\d?),? (\d{4})${clock}`, "i");

/** Years of two digits are from 1970 to 2069. */
const PIVOT = 70;

/** "order": day and month could be either way round. Undefined: it is no date. */
export function dateIn(text: string, order?: DayOrder): Instant | "order" | undefined {
  // Quicker than the patterns, for cells that are something else.
  if (text.length < 6 || text.length > 45 || !/\d/.test(text)) return undefined;
  let found = yearFirst.exec(text);
  if (found !== null) return instant([found[1], found[3], found[4]], found.slice(5));
  found = dayAndName.exec(text);
  if (found !== null) return instant([found[3], monthNamed(found[2]), found[1]], found.slice(4));
  found = nameAndDay.exec(text);
  if (found !== null) return instant([found[3], monthNamed(found[1]), found[2]], found.slice(4));
  found = yearLast.exec(text);
  if (found === null) return undefined;
  const [, first = "", mark, second = "", year = ""] = found;
  // Such as 1.2.24, which may be a version.
  if (year.length === 2 && mark !== "/") return undefined;
  const full =
    year.length === 4 ? year : String(Number(year) + (Number(year) < PIVOT ? 2000 : 1900));
  const known = mark === "." ? "dmy" : (orderOf(first, second) ?? order);
  if (known === undefined && first !== second) return "order";
  const [month, day] = known === "mdy" ? [first, second] : [second, first];
  return instant([full, month, day], found.slice(5));
}

const digitsOnly = /^((?:19|20)\d\d)(\d\d)(\d\d)(?:(\d\d)(\d\d)(\d\d)?)?$/;

/** 20240131, 202401311030 or 20240131103000, where a date is expected and no number. */
export function dateInDigits(text: string): Instant | undefined {
  const found = digitsOnly.exec(text);
  return found === null ? undefined : instant(found.slice(1, 4), found.slice(4));
}

/** Of a text such as 10:30 or 1:05 PM: the time since midnight. */
export function timeOfDayIn(text: string): Instant | undefined {
  const found = dateIn(`1970-01-01 ${text}`);
  return found === "order" ? undefined : found;
}

/** What a date with slashes says about the order; undefined: nothing, or it has none. */
export function dayOrderIn(text: string): DayOrder | undefined {
  const found = yearLast.exec(text);
  return found === null || found[2] === "." ? undefined : orderOf(found[1], found[3]);
}

function orderOf(first: string | undefined, second: string | undefined): DayOrder | undefined {
  if (Number(first) > 12) return "dmy";
  return Number(second) > 12 ? "mdy" : undefined;
}

function monthNamed(name = ""): string {
  return String(months.indexOf(name.slice(0, 3).toLowerCase()) + 1);
}

/** Undefined for a date or time that does not exist, such as the 31st of February. */
function instant(
  date: readonly (string | undefined)[],
  parts: readonly (string | undefined)[],
): Instant | undefined {
  const [year = 0, month = 0, day = 0] = date.map(Number);
  const [hours = "0", minutes = "0", seconds = "0", fraction = "", half, offset = ""] = parts;
  let hour = Number(hours);
  if (half !== undefined) {
    if (hour < 1 || hour > 12) return undefined;
    hour = (hour % 12) + (half.toLowerCase() === "pm" ? 12 : 0);
  }
  if (hour > 23 || Number(minutes) > 59 || Number(seconds) > 59) return undefined;
  const start = Date.UTC(year, month - 1, day);
  const made = new Date(start);
  if (made.getUTCMonth() !== month - 1 || made.getUTCDate() !== day) return undefined;
  const [, sign, zoneHours = 0, zoneMinutes = 0] = /^([+-])(\d\d):?(\d\d)?$/.exec(offset) ?? [];
  const direction = sign === "-" ? -1 : 1;
  const offsetMs = direction * (Number(zoneHours) * 60 + Number(zoneMinutes)) * 60_000;
  const nanos = Number(fraction.padEnd(9, "0"));
  const ofDay = ((hour * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  return { ms: start + ofDay - offsetMs + Math.floor(nanos / 1e6), ns: nanos % 1e6 };
}
