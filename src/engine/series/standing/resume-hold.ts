/**
 * Holds the log of the last RESUME_MS while there are streams, and for the same time after the last
 * one ended: a stream whose connection broke continues from its token without a gap.
 *
 *   marks:   12:00 → record 40    12:03 → record 90    12:06 → record 130
 *   at 12:08 the log is held from record 90 on: the newest mark that is RESUME_MS old
 *
 * The log calls this before it is trimmed, and each call leaves a mark. No timers are needed.
 */
import type { LogIndex } from "../../../base/ids.ts";
import { logIndex } from "../../../base/ids.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";

/** How long a stream may be away. */
export const RESUME_MS = 5 * 60_000;

interface Mark {
  readonly at: number;
  /** The newest record then. */
  readonly index: LogIndex;
}

export class ResumeHold {
  readonly #shard: Pick<Shard, "durableIndex">;
  readonly #clock: Clock;
  /** Oldest first; empty: no stream needs the log. */
  #marks: Mark[] = [];
  #streams = 0;
  #lastEnd = 0;

  constructor(shard: Pick<Shard, "durableIndex" | "holdLog">, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
    shard.holdLog(() => this.#first());
  }

  get isNeeded(): boolean {
    return this.#streams > 0 || this.#lastEnd > this.#clock.now() - RESUME_MS;
  }

  /** A stream is opened. */
  begin(): void {
    if (this.#marks.length === 0) this.#mark();
    this.#streams++;
  }

  end(): void {
    this.#streams--;
    this.#lastEnd = this.#clock.now();
  }

  #first(): LogIndex {
    const since = this.#clock.now() - RESUME_MS;
    if (this.isNeeded) this.#mark();
    else this.#marks = [];
    while ((this.#marks[1]?.at ?? Number.POSITIVE_INFINITY) <= since) this.#marks.shift();
    return logIndex((this.#marks[0]?.index ?? this.#shard.durableIndex) + 1);
  }

  #mark(): void {
    this.#marks.push({ at: this.#clock.now(), index: this.#shard.durableIndex });
  }
}
