/**
 * Retains the last STREAM_RESUME_PERIOD_MS of the log while streams are open, and for that long
 * after the last stream ends. A stream that loses its connection can then resume without a gap.
 * Times are mapped to log positions by marks, each a time and the newest durable record at that
 * time:
 *
 *   marks:   12:00 → record 40    12:03 → record 90    12:06 → record 130
 *   at 12:08 the log is held from record 90 on: the newest mark that is STREAM_RESUME_PERIOD_MS old
 *
 * A mark is added each time the log is about to be trimmed, so no timers are needed.
 */
import type { LogIndex } from "../../../base/ids.ts";
import { logIndex } from "../../../base/ids.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";

/** How long a disconnected stream can resume without a gap. */
export const STREAM_RESUME_PERIOD_MS = 5 * 60_000;

interface Mark {
  readonly at: number;
  /** The newest durable log record at the time `at`. */
  readonly index: LogIndex;
}

export class StreamLogRetention {
  readonly #shard: Pick<Shard, "durableIndex">;
  readonly #clock: Clock;
  /** Timestamped log positions, oldest first. The list is empty if no stream needs the log. */
  #marks: Mark[] = [];
  #streams = 0;
  #lastEnd = 0;

  constructor(shard: Pick<Shard, "durableIndex" | "holdLog">, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
    shard.holdLog(() => this.#first());
  }

  get isNeeded(): boolean {
    return this.#streams > 0 || this.#lastEnd > this.#clock.now() - STREAM_RESUME_PERIOD_MS;
  }

  /** Must be called when a stream is opened. */
  begin(): void {
    if (this.#marks.length === 0) this.#mark();
    this.#streams++;
  }

  end(): void {
    this.#streams--;
    this.#lastEnd = this.#clock.now();
  }

  #first(): LogIndex {
    const since = this.#clock.now() - STREAM_RESUME_PERIOD_MS;
    if (this.isNeeded) this.#mark();
    else this.#marks = [];
    while ((this.#marks[1]?.at ?? Number.POSITIVE_INFINITY) <= since) this.#marks.shift();
    return logIndex((this.#marks[0]?.index ?? this.#shard.durableIndex) + 1);
  }

  #mark(): void {
    this.#marks.push({ at: this.#clock.now(), index: this.#shard.durableIndex });
  }
}
