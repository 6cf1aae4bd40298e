/**
 * The time zone in which the shell reads and shows times. A *wall time* is what the zone's clocks
 * show, counted in ms as if it were UTC.
 */
import { must } from "../../base/assert.ts";
import { DAY_MS } from "../../base/calendar.ts";
import { nearestName } from "../../base/nearest-name.ts";
import { findTimeZone, localTimeToInstant, cityOfTimeZone } from "../../base/time-zone.ts";
import type { TimeZone } from "../../base/time-zone.ts";
import { didYouMeanSuffix, usageError } from "./failures.ts";

export class ShellTimeZone {
  #name: string | undefined;
  #rules: TimeZone | undefined;

  /** Without a name, the machine's time zone is used. It is looked up on first use. */
  constructor(name?: string) {
    this.#name = name;
  }

  /**
   * Finds a zone by name or city, such as "Europe/Berlin", "new york" or "UTC". Throws
   * INVALID_ARGUMENT if it is unknown.
   */
  static named(text: string): ShellTimeZone {
    const given = text.trim().replaceAll(" ", "_");
    const zones = Intl.supportedValuesOf("timeZone");
    const found = zones.find((zone) => {
      return [zone, cityOfTimeZone(zone)].some(
        (name) => name.toLowerCase() === given.toLowerCase(),
      );
    });
    if (found !== undefined) return new ShellTimeZone(found);
    if (/^(?:utc|gmt|z)$/i.test(given)) return new ShellTimeZone("UTC");
    // Abbreviations are rejected because they mislead: BST resolves to Bangladesh, not Britain.
    if (given.includes("/") && findTimeZone(given) !== undefined) return new ShellTimeZone(given);
    const meant = didYouMeanSuffix(nearestName(cityOfTimeZone(given), zones.map(cityOfTimeZone)));
    throw usageError(
      `Invalid zone ${text}: expected one such as Europe/Berlin, Tokyo or UTC${meant}`,
    );
  }

  get name(): string {
    if (this.#name !== undefined) return this.#name;
    // If TZ is invalid, Node reports no zone or an unusable one, so fall back to UTC.
    const own: string | undefined = new Intl.DateTimeFormat().resolvedOptions().timeZone;
    this.#name = own !== undefined && findTimeZone(own) !== undefined ? own : "UTC";
    return this.#name;
  }

  /** The city part of the zone's name, such as "Berlin". */
  get city(): string {
    return cityOfTimeZone(this.name).replaceAll("_", " ");
  }

  get rules(): TimeZone {
    return (this.#rules ??= must(findTimeZone(this.name)));
  }

  wallOf(time: number): number {
    return time + this.rules.offsetAt(time);
  }

  /** Converts a local time in this zone to Unix ms. See localTimeToInstant() for offset changes. */
  timeOf(wall: number): number {
    return localTimeToInstant(this.rules, wall);
  }

  /** Returns the local midnight that starts the day of `time`, in ms as if the zone were UTC. */
  midnightOf(time: number): number {
    return Math.floor(this.wallOf(time) / DAY_MS) * DAY_MS;
  }
}
