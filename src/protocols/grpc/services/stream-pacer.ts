/**
 * Limits the requests that gRPC streams read in one turn of the event loop. Each stream has a
 * maximum number, and all streams of a pacer share a time.
 *
 * A number alone is not enough: a response that arrives after its timeout costs about ten times as
 * much as another, and the workers of a machine that was suspended all resume together.
 */
import type { Clock } from "../../../ports/clock.ts";
import { runOnNextLoopTick } from "../../../ports/machine-time.ts";

/** After this time, each stream reads one more request at most. Storing them takes as long again. */
export const STREAMS_MS_PER_TURN = 10;

export interface PacedStream {
  readonly requestsMax: number;
  /** Called in the turn after count() has returned false. */
  resume(): void;
}

export class StreamPacer {
  readonly #clock: Pick<Clock, "monotonic">;
  /** The number of requests that each stream has read in this turn. */
  #counts = new Map<PacedStream, number>();
  #paused = new Set<PacedStream>();
  #since = 0;
  #isTimeOver = false;
  /** The number of streams that divide their maximum, because the last turn was too short for them. */
  #sharing = 1;

  /** Without a clock, only the number of requests is limited. */
  constructor(clock: Pick<Clock, "monotonic"> = { monotonic: () => 0 }) {
    this.#clock = clock;
  }

  /** Counts a request, and returns whether the stream may read another in this turn. */
  count(stream: PacedStream): boolean {
    const now = this.#clock.monotonic();
    if (this.#counts.size === 0) {
      this.#since = now;
      runOnNextLoopTick(this.#beginTurn);
    }
    const count = (this.#counts.get(stream) ?? 0) + 1;
    this.#counts.set(stream, count);
    this.#isTimeOver = now - this.#since >= STREAMS_MS_PER_TURN;
    if (!this.#isTimeOver && count * this.#sharing < stream.requestsMax) return true;
    this.#paused.add(stream);
    return false;
  }

  readonly #beginTurn = (): void => {
    const counts = this.#counts;
    const paused = [...this.#paused];
    this.#counts = new Map();
    this.#paused = new Set();
    this.#sharing = this.#isTimeOver ? Math.max(1, paused.length) : 1;
    // The streams that got least go first, so that a healthy worker does not wait for a whole burst.
    paused.sort((a, b) => (counts.get(a) ?? 0) - (counts.get(b) ?? 0));
    for (const stream of paused) stream.resume();
  };
}
