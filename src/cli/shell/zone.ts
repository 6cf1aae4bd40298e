/**
 * The time zone in which the shell reads and shows times. A *wall time* is what the zone's clocks
 * show, counted in ms as if it were UTC.
 */
import { nearestName } from "../../base/nearest-name.ts";
import { isKnownZone } from "../../influxql/time-zone.ts";
import { zoneOffset } from "../../influxql/select/compile/zone-time.ts";
import { suggestion, wrongUse } from "./failures.ts";

export const DAY_MS = 86_400_000;
const MS_NS = 1_000_000n;

export class Zone {
  #name: string | undefined;

  /** Without a name: that of the machine, which is looked up when it is first needed. */
  constructor(name?: string) {
    this.#name = name;
  }

  /** "Europe/Berlin", "berlin", "new york", "UTC". Throws INVALID_ARGUMENT. */
  static named(text: string): Zone {
    const given = text.trim().replaceAll(" ", "_");
    const zones = Intl.supportedValuesOf("timeZone");
    const found = zones.find((zone) => {
      return [zone, townOf(zone)].some((name) => name.toLowerCase() === given.toLowerCase());
    });
    if (found !== undefined) return new Zone(found);
    if (/^(?:utc|gmt|z)$/i.test(given)) return new Zone("UTC");
    // Abbreviations are not what people think: BST is Bangladesh.
    if (given.includes("/") && isKnownZone(given)) return new Zone(given);
    const meant = suggestion(nearestName(townOf(given), zones.map(townOf)));
    throw wrongUse(
      `Invalid zone ${text}: expected one such as Europe/Berlin, Tokyo or UTC${meant}`,
    );
  }

  get name(): string {
    if (this.#name !== undefined) return this.#name;
    // With a TZ that it does not know, Node has no name or one that it refuses.
    const own: string | undefined = new Intl.DateTimeFormat().resolvedOptions().timeZone;
    this.#name = own !== undefined && isKnownZone(own) ? own : "UTC";
    return this.#name;
  }

  /** "Berlin" */
  get town(): string {
    return townOf(this.name).replaceAll("_", " ");
  }

  wallOf(time: number): number {
    return time + Number(zoneOffset(this.name)(BigInt(Math.floor(time)) * MS_NS) / MS_NS);
  }

  /** Of an hour that comes twice the first; a time that the clocks skip is that much later. */
  timeOf(wall: number): number {
    const byOffsetAt = (near: number): number => wall - (this.wallOf(near) - near);
    const [before, after] = [byOffsetAt(wall - DAY_MS), byOffsetAt(wall + DAY_MS)];
    return this.wallOf(before) !== wall && this.wallOf(after) === wall ? after : before;
  }

  /** The wall time at which the day of `time` begins. */
  midnightOf(time: number): number {
    return Math.floor(this.wallOf(time) / DAY_MS) * DAY_MS;
  }
}

export function townOf(zone: string): string {
  return zone.slice(zone.lastIndexOf("/") + 1);
}
