/**
 * Time zones of the IANA database, from the runtime's Intl. Times are Unix ms; a *local time* is
 * what the zone's clocks show, counted as if it were UTC. A call of Intl takes microseconds, so
 * offsets are cached.
 */
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "./calendar.ts";

/** The largest supported time: the maximum of Date, minus a margin for zone offsets. */
export const ZONED_TIME_MS_MAX = 8.64e15 - 2 * DAY_MS;

export interface TimeZone {
  readonly isUtc: boolean;
  /** Returns local time minus UTC at the given instant, in ms. */
  offsetAt(time: number): number;
}

export interface NamedZone extends TimeZone {
  /** The zone's canonical name according to Intl. */
  readonly name: string;
}

export const utc: TimeZone = { isUtc: true, offsetAt: () => 0 };

export function fixedOffsetZone(offsetMs: number): TimeZone {
  return offsetMs === 0 ? utc : { isUtc: false, offsetAt: () => offsetMs };
}

/** A cache of zones. It is keyed by lowercase name, which bounds it at about 600 entries. */
const zones = new Map<string, NamedZone>();

/**
 * Looks up a zone by name, ignoring case. Returns undefined for unknown names and offsets like
 * +01:00.
 */
export function findTimeZone(name: string): NamedZone | undefined {
  if (!/^[A-Za-z][\w+/-]*$/.test(name)) return undefined;
  const key = name.toLowerCase();
  try {
    if (!zones.has(key)) zones.set(key, new IntlZone(name));
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  return zones.get(key);
}

/** Returns the city in a zone name, such as "New_York" for "America/New_York". */
export function cityOfTimeZone(name: string): string {
  return name.slice(name.lastIndexOf("/") + 1);
}

/**
 * Converts a local time to Unix ms, or NaN if it is out of range. A time that occurs twice resolves
 * to the first occurrence, and a skipped time moves forward by the length of the gap.
 */
export function localTimeToInstant(zone: TimeZone, local: number): number {
  if (!(Math.abs(local) <= ZONED_TIME_MS_MAX)) return Number.NaN;
  if (zone.isUtc) return local;
  const before = zone.offsetAt(local - DAY_MS);
  const after = zone.offsetAt(local + DAY_MS);
  if (before === after || zone.offsetAt(local - before) === before) return local - before;
  return zone.offsetAt(local - after) === after ? local - after : local - before;
}

/**
 * Offsets are cached per time span of this length. A span contains at most one offset change,
 * because the closest changes (Recife in 2000) are a week apart.
 */
const SPAN_MS = 6 * DAY_MS;
/** The maximum number of cached time spans per zone, which covers about 200 years. */
const SPANS_MAX = 12_000;

/** A zone's UTC offset during one time span: `before` until the time `change`, and then `after`. */
interface Span {
  readonly before: number;
  readonly after: number;
  readonly change: number;
}

class IntlZone implements NamedZone {
  readonly isUtc = false;
  readonly name: string;
  readonly #format: Intl.DateTimeFormat;
  readonly #spans = new Map<number, Span>();

  constructor(timeZone: string) {
    this.#format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    this.name = this.#format.resolvedOptions().timeZone;
  }

  offsetAt(time: number): number {
    const number = Math.floor(time / SPAN_MS);
    const span = this.#spans.get(number) ?? this.#addSpan(number);
    return time < span.change ? span.before : span.after;
  }

  /**
   * Computes and caches the offsets of a time span, finding the change by bisection. Changes occur
   * at whole seconds.
   */
  #addSpan(number: number): Span {
    let low = number * SPAN_MS;
    let high = (number + 1) * SPAN_MS - SECOND_MS;
    const before = this.#readOffset(low);
    const after = this.#readOffset(high);
    if (before === after) high = low;
    while (high - low > SECOND_MS) {
      const middle = low + Math.floor((high - low) / (2 * SECOND_MS)) * SECOND_MS;
      if (this.#readOffset(middle) === before) low = middle;
      else high = middle;
    }
    const span = { before, after, change: high };
    if (this.#spans.size >= SPANS_MAX) this.#spans.clear();
    this.#spans.set(number, span);
    return span;
  }

  #readOffset(time: number): number {
    const text = this.#format.format(
      Math.max(-ZONED_TIME_MS_MAX, Math.min(ZONED_TIME_MS_MAX, time)),
    );
    const [, sign, hours = 0, minutes = 0, seconds = 0] =
      /GMT([+-])(\d\d):(\d\d)(?::(\d\d))?/.exec(text) ?? [];
    const ms = Number(hours) * HOUR_MS + Number(minutes) * MINUTE_MS + Number(seconds) * SECOND_MS;
    return sign === "-" ? -ms : ms;
  }
}
