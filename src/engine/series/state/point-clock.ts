/**
 * Supplies the times of points without a timestamp, and `now()` of InfluxQL. The clock port has
 * milliseconds, but points of one series with the same time replace each other. So the requests
 * within a millisecond get consecutive nanoseconds, which is also deterministic on a simulated clock.
 *
 * The meta shard gives every write its time, so one counter serves all processes. A time never
 * leaves its millisecond: requests beyond the last free time of their precision share that time.
 */
import { pointTimeFromMs } from "../../../models/series/catalog/precision.ts";
import type { PointTime, TimestampPrecision } from "../../../models/series/catalog/precision.ts";
import { MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { LineIngestInput } from "../../../models/series/lines/line-ingest-input.ts";
import type { Clock } from "../../../ports/clock.ts";

const NANOS_PER_MS = Number(MILLISECOND_NS);

export class PointClock {
  readonly #clock: Pick<Clock, "now">;
  /** The latest time that was given to a request. */
  #last = { ms: Number.NaN, nanos: 0 };

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  /** Returns the time in Unix ns. No point that has just been given a time lies after it. */
  now(): bigint {
    const ms = this.#clock.now();
    return BigInt(ms) * MILLISECOND_NS + BigInt(ms === this.#last.ms ? this.#last.nanos : 0);
  }

  /** Whether a request has been given a time in the current millisecond. */
  get isMillisecondInUse(): boolean {
    return this.#last.ms === this.#clock.now();
  }

  /**
   * Returns the `defaultTime` of a body. `requestEnds` has the end of each request in a joined
   * body. A request takes its time only when a line needs it, so that writes with timestamps do not
   * move now().
   */
  defaultTimes(
    precision: TimestampPrecision,
    requestEnds: readonly number[] = [],
  ): LineIngestInput["defaultTime"] {
    const times: PointTime[] = [];
    let request = 0;
    return (position) => {
      while (position > (requestEnds[request] ?? Infinity)) request++;
      while (request > 0 && position <= (requestEnds[request - 1] as number)) request--;
      return (times[request] ??= this.#take(precision));
    };
  }

  #take(precision: TimestampPrecision): PointTime {
    const ms = this.#clock.now();
    const time = pointTimeFromMs(ms, precision);
    const unit = Number(precision.ns);
    // As in InfluxDB, requests with a coarse precision share their truncated time.
    if (unit >= NANOS_PER_MS) return time;
    const free = ms === this.#last.ms ? this.#last.nanos + 1 : 0;
    const nanos = Math.min(Math.ceil(free / unit) * unit, NANOS_PER_MS - unit);
    this.#last = { ms, nanos: Math.max(nanos, free - 1) };
    return { seconds: time.seconds, nanos: time.nanos + nanos };
  }
}
