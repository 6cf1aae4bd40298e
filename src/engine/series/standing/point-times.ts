/**
 * Assigns timestamps to the points that a binding writes. Points of a series with equal times
 * overwrite each other, but many events can be due in the same millisecond. So each point gets its
 * event's due time plus an offset in nanoseconds:
 *
 *   0 …        the number of earlier points of this series in this millisecond
 *   500,000 …  derived from the event's position in its topic, if that number is unknown because
 *              the event was due before this object was created, or the counter was evicted
 */
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import { MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";

/** The maximum number of counters, one for each pair of series and millisecond. */
const COUNTS_MAX = 10_000;
const HALF_MS = 500_000;

export type EventTimeAndOffset = Pick<DecodedEvent, "at" | "partition" | "offset">;

export class PointTimeAllocator {
  /** The counters by due time and series, oldest first. */
  readonly #counts = new Map<string, { readonly at: number; count: number }>();
  /** The latest due time for which counters may be missing. */
  #unknown: number;

  /**
   * `now` is in Unix ms. Events that are due later cannot have been delivered yet, so their
   * counters are complete.
   */
  constructor(now: number) {
    this.#unknown = now;
  }

  /**
   * Returns an event's timestamp in Unix nanoseconds. `partitions` is the topic's partition count.
   */
  timeOf(
    { at, partition, offset }: EventTimeAndOffset,
    series: string,
    partitions: number,
  ): bigint {
    const start = BigInt(at) * MILLISECOND_NS;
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
