/**
 * Times of the points that a binding makes. Points of one series with equal times replace each
 * other, but events are due in whole milliseconds, and any number of them may be due in the same
 * one. So the first point has the due time, and those after it are some nanoseconds later:
 *
 *   0 …        counted: the points of this series and millisecond so far
 *   500,000 …  from the event's place in its topic, where it is not known what was there before:
 *              events that were due before this object was made, or were forgotten
 */
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import { MS_NS } from "../../../models/series/catalog/series-time.ts";

/** Series and milliseconds that are remembered. */
const COUNTS_MAX = 10_000;
const HALF_MS = 500_000;

export type EventPlace = Pick<DecodedEvent, "at" | "partition" | "offset">;

export class PointTimes {
  /** By time and series; oldest first. */
  readonly #counts = new Map<string, { readonly at: number; count: number }>();
  /** Of events that are due up to here not all are known. */
  #unknown: number;

  /** `now`: Unix ms; no event is delivered before it is due. */
  constructor(now: number) {
    this.#unknown = now;
  }

  /** ns since 1970. `partitions`: how many the topic has. */
  timeOf({ at, partition, offset }: EventPlace, series: string, partitions: number): bigint {
    const start = BigInt(at) * MS_NS;
    const key = `${at} ${series}`;
    const known = this.#counts.get(key);
    if (known !== undefined && known.count < HALF_MS) return start + BigInt(known.count++);
    if (known !== undefined || at <= this.#unknown) {
      return start + BigInt(HALF_MS + ((offset * partitions + partition) % HALF_MS));
    }
    this.#counts.set(key, { at, count: 1 });
    const [oldest] = this.#counts;
    if (this.#counts.size > COUNTS_MAX && oldest !== undefined) {
      this.#counts.delete(oldest[0]);
      this.#unknown = Math.max(this.#unknown, oldest[1].at);
    }
    return start;
  }
}
