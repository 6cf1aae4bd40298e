/**
 * Which parts of the fired log hold which schedule times: the log is in the order in which events
 * fired, a replay is in the order of schedule times.
 *
 * A zone is some rows in a row of a partition's fired log with the span of their schedule times. On
 * time, the spans hardly overlap, and a replay reads zone after zone; events that were published
 * after their time make spans wide, and their zones are read more often. However long the log is,
 * there are at most zonesMax zones: when there would be more, neighbours become one.
 */
import { keyU48 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { firstSequenceSince } from "../topics/fired-place.ts";
import { firedRowEnd, firedRowSpans, firedRowScheduledFrom } from "../topics/fired.ts";
import type { Partition } from "../topics/partition.ts";
import type { ReplayRange } from "./replay-range.ts";
import { firedKeySequence } from "../topics/rows.ts";

/** Spans of a zone at first: together with the same of other partitions they fit in a window. */
const ZONE_SPANS_MIN = 64;
const ALL_ZONE_SPANS = 65_536;
/** Rows read between two pauses: about 1 ms. */
const ROWS_PER_STEP = 1024;

export interface ZoneLimits {
  readonly zonesMax: number;
  /** Most spans of a zone at first. */
  readonly zoneSpansMax: number;
}

export const zoneLimits: ZoneLimits = Object.freeze({ zonesMax: 8192, zoneSpansMax: 4096 });

export interface Zone {
  readonly partition: Partition;
  /** Sequences of its rows. */
  readonly start: number;
  end: number;
  /** No event of the zone is scheduled before / after. */
  from: number;
  to: number;
  spans: number;
}

export class ReplayZones {
  readonly #range: ReplayRange;
  /** Per partition, in the order of sequences. */
  readonly #zones = new Map<Partition, Zone[]>();
  /** Per partition: the log was read up to here. */
  readonly #read = new Map<Partition, number>();
  readonly #zonesMax: number;
  #zoneSpans: number;
  #count = 0;

  constructor(range: ReplayRange, limits: ZoneLimits = zoneLimits) {
    this.#range = range;
    this.#zonesMax = limits.zonesMax;
    const share = Math.floor(ALL_ZONE_SPANS / range.partitions.length);
    this.#zoneSpans = Math.min(limits.zoneSpansMax, Math.max(ZONE_SPANS_MIN, share));
  }

  /** Reads what fired since the last time. */
  *extend(view: ReadView): Generator<undefined, void> {
    let limit = ROWS_PER_STEP;
    for (const partition of this.#range.partitions) {
      let next = this.#read.get(partition) ?? firstFiredFrom(view, partition, this.#range.from);
      for (;;) {
        const start = partition.firedPrefix + keyU48(next);
        for (const row of view.range(start, partition.firedEnd, { limit })) {
          this.#add(partition, row);
          next = firedRowEnd(row);
          limit--;
        }
        this.#read.set(partition, next);
        if (limit > 0) break;
        limit = ROWS_PER_STEP;
        yield undefined;
      }
    }
  }

  /** The zones with events scheduled at `time` or later, the earliest start first. */
  inOrder(time: number): Zone[] {
    const left: Zone[] = [];
    for (const [partition, zones] of this.#zones) {
      const kept = zones.filter((zone) => zone.to >= time);
      this.#count -= zones.length - kept.length;
      this.#zones.set(partition, kept);
      left.push(...kept);
    }
    return left.sort((a, b) => a.from - b.from);
  }

  #add(partition: Partition, row: Row): void {
    const { from, to } = this.#range;
    const spans = firedRowSpans(row).filter(
      (span) => this.#range.cut(partition, span) !== undefined,
    );
    if (spans.length === 0) return;
    let earliest = Number.POSITIVE_INFINITY;
    let latest = 0;
    for (const { due } of spans) {
      if (due < earliest) earliest = due;
      if (due > latest) latest = due;
    }
    const scheduledFrom = firedRowScheduledFrom(row);
    if (scheduledFrom > 0) earliest = scheduledFrom;
    if (latest < from || earliest >= to) return;
    const end = firedRowEnd(row);
    const zone = this.#open(partition, row);
    zone.end = end;
    zone.from = Math.min(zone.from, earliest);
    zone.to = Math.max(zone.to, latest);
    zone.spans += scheduledFrom > 0 ? end - firedKeySequence(row[0]) : spans.length;
  }

  /** The zone that takes the row. */
  #open(partition: Partition, [key]: Row): Zone {
    let zones = this.#zones.get(partition);
    if (zones === undefined) this.#zones.set(partition, (zones = []));
    const last = zones.at(-1);
    if (last !== undefined && last.spans < this.#zoneSpans) return last;
    if (this.#count >= this.#zonesMax) this.#merge();
    const start = firedKeySequence(key);
    const zone = { partition, start, end: start, from: Number.MAX_SAFE_INTEGER, to: 0, spans: 0 };
    this.#zones.get(partition)?.push(zone);
    this.#count++;
    return zone;
  }

  /** Merges each two neighbouring zones. */
  #merge(): void {
    this.#zoneSpans *= 2;
    this.#count = 0;
    for (const [partition, zones] of this.#zones) {
      const merged: Zone[] = [];
      for (let i = 0; i < zones.length; i += 2) {
        const zone = zones[i] as Zone;
        const next = zones[i + 1];
        if (next !== undefined) {
          zone.end = next.end;
          zone.from = Math.min(zone.from, next.from);
          zone.to = Math.max(zone.to, next.to);
          zone.spans += next.spans;
        }
        merged.push(zone);
      }
      this.#zones.set(partition, merged);
      this.#count += merged.length;
    }
  }
}

/**
 * Sequence of the first row that fired at `time` or later. Nothing fires before its schedule time,
 * and rows fire in the order of shard time.
 */
function firstFiredFrom(view: ReadView, partition: Partition, time: number): number {
  const high = time <= 0 ? 0 : partition.nextSequence;
  return firstSequenceSince(view, partition, { time, low: 0, high });
}
