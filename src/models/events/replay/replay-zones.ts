/**
 * Summarizes which parts of the fired log hold which schedule times. The log is in firing order,
 * but a replay needs the order of schedule times.
 *
 * A *zone* is a run of consecutive rows of a partition's fired log, with the range of their
 * schedule times. If events fire on time, the ranges hardly overlap, and a replay reads one zone
 * after another. Events that were published late widen the ranges, so their zones are read more
 * often. There are at most zonesMax zones however long the log is, because neighbouring zones are
 * merged at that limit.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { firstSequenceFiredSince } from "../topics/fired-search.ts";
import {
  firedRowEndSequence,
  decodeFiredRowSpans,
  firedRowMinScheduleTime,
} from "../topics/fired-log.ts";
import type { Partition } from "../topics/partition.ts";
import type { ReplayRange } from "./replay-range.ts";
import { sequenceFromFiredLogKey } from "../topics/rows.ts";

/**
 * A zone (a section of the log of fired events) initially holds ALL_ZONE_SPANS event ranges divided
 * by the number of partitions, but at least ZONE_SPANS_MIN. The aim is that one zone of every
 * partition fits in a ReplayWindow.
 */
const ZONE_SPANS_MIN = 64;
const ALL_ZONE_SPANS = 65_536;
/** The number of rows read before the event loop may run (about 1 ms of work). */
const ROWS_PER_STEP = 1024;

export interface FiredLogZoneLimits {
  readonly zonesMax: number;
  /**
   * The initial limit on the event ranges in a zone (a section of the log of fired events). Merging
   * zones doubles their size.
   */
  readonly zoneSpansMax: number;
}

export const defaultFiredLogZoneLimits: FiredLogZoneLimits = Object.freeze({
  zonesMax: 8192,
  zoneSpansMax: 4096,
});

export interface FiredLogZone {
  readonly partition: Partition;
  /**
   * The section of the log of fired events that the zone covers, as sequence numbers. `end` is
   * exclusive.
   */
  readonly start: number;
  end: number;
  /** The inclusive bounds of the schedule times in the zone. */
  from: number;
  to: number;
  spans: number;
}

export class FiredLogZoneMap {
  readonly #range: ReplayRange;
  /** The sections (zones) of each partition's log of fired events, in log order. */
  readonly #zones = new Map<Partition, FiredLogZone[]>();
  /** The sequence number up to which each partition's log of fired events was read. */
  readonly #read = new Map<Partition, number>();
  readonly #zonesMax: number;
  #zoneSpans: number;
  #count = 0;

  constructor(range: ReplayRange, limits: FiredLogZoneLimits = defaultFiredLogZoneLimits) {
    this.#range = range;
    this.#zonesMax = limits.zonesMax;
    const share = Math.floor(ALL_ZONE_SPANS / range.partitions.length);
    this.#zoneSpans = Math.min(limits.zoneSpansMax, Math.max(ZONE_SPANS_MIN, share));
  }

  /**
   * Reads the rows added to the log of fired events since the last call, and assigns them to
   * sections (zones).
   */
  *extend(view: ReadView): Generator<undefined, void> {
    let limit = ROWS_PER_STEP;
    for (const partition of this.#range.partitions) {
      let next = this.#read.get(partition) ?? firstFiredFrom(view, partition, this.#range.from);
      for (;;) {
        const start = partition.firedPrefix + encodeKeyU48(next);
        for (const row of view.range(start, partition.firedEnd, { limit })) {
          this.#add(partition, row);
          next = firedRowEndSequence(row);
          limit--;
        }
        this.#read.set(partition, next);
        if (limit > 0) break;
        limit = ROWS_PER_STEP;
        yield undefined;
      }
    }
  }

  /**
   * Discards the log sections (zones) whose events are all scheduled before `time`, and returns the
   * others sorted by their earliest schedule time.
   */
  inOrder(time: number): FiredLogZone[] {
    const left: FiredLogZone[] = [];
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
    const spans = decodeFiredRowSpans(row).filter(
      (span) => this.#range.cut(partition, span) !== undefined,
    );
    if (spans.length === 0) return;
    let earliest = Number.POSITIVE_INFINITY;
    let latest = 0;
    for (const { due } of spans) {
      if (due < earliest) earliest = due;
      if (due > latest) latest = due;
    }
    const scheduledFrom = firedRowMinScheduleTime(row);
    if (scheduledFrom > 0) earliest = scheduledFrom;
    if (latest < from || earliest >= to) return;
    const end = firedRowEndSequence(row);
    const zone = this.#open(partition, row);
    zone.end = end;
    zone.from = Math.min(zone.from, earliest);
    zone.to = Math.max(zone.to, latest);
    zone.spans += scheduledFrom > 0 ? end - sequenceFromFiredLogKey(row[0]) : spans.length;
  }

  /**
   * Returns the log section (zone) to add the row to: the partition's last one, or a new one if
   * that is full.
   */
  #open(partition: Partition, [key]: Row): FiredLogZone {
    let zones = this.#zones.get(partition);
    if (zones === undefined) this.#zones.set(partition, (zones = []));
    const last = zones.at(-1);
    if (last !== undefined && last.spans < this.#zoneSpans) return last;
    if (this.#count >= this.#zonesMax) this.#merge();
    const start = sequenceFromFiredLogKey(key);
    const zone = { partition, start, end: start, from: Number.MAX_SAFE_INTEGER, to: 0, spans: 0 };
    this.#zones.get(partition)?.push(zone);
    this.#count++;
    return zone;
  }

  /** Halves the number of zones by merging neighbours in pairs. */
  #merge(): void {
    this.#zoneSpans *= 2;
    this.#count = 0;
    for (const [partition, zones] of this.#zones) {
      const merged: FiredLogZone[] = [];
      for (let i = 0; i < zones.length; i += 2) {
        const zone = zones[i] as FiredLogZone;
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
 * Returns the sequence number of the first event that fired at `time` or later. A replay from
 * `time` can start there, because the log is in firing order and no event fires before its schedule
 * time.
 */
function firstFiredFrom(view: ReadView, partition: Partition, time: number): number {
  const high = time <= 0 ? 0 : partition.nextSequence;
  return firstSequenceFiredSince(view, partition, { time, low: 0, high });
}
