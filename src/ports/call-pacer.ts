/**
 * Pauses loops of library calls. A call that needs no I/O resolves in a microtask, so a program that
 * awaits many of them would never return to the event loop, and no event could fire meanwhile.
 */
import { schedulerOf, TIME_SLICE_MS } from "./scheduler.ts";
import type { SchedulerClock } from "./scheduler.ts";

/** The calls of one turn of the event loop. */
interface Turn {
  readonly end: number;
  pause: Promise<void> | undefined;
}

export class CallPacer {
  readonly #clock: SchedulerClock;
  #turn: Turn | undefined;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
  }

  /** Counts a call, and returns a promise to await if this turn's calls have used a time slice. */
  pause(): Promise<void> | undefined {
    const turn = this.#spentTurn();
    return turn && this.#pauseAfter(turn);
  }

  /**
   * Works like pause() for a call that has begun, and delays only its result. So calls still take
   * effect in order, and one that waits for I/O is not delayed.
   */
  paced<T>(result: Promise<T>): Promise<T> {
    const turn = this.#spentTurn();
    if (turn === undefined) return result;
    // finally() would create three promises for each call of a burst.
    return result.then(
      (value) => (this.#turn === turn ? this.#pauseAfter(turn).then(() => value) : value),
      () => (this.#turn === turn ? this.#pauseAfter(turn).then(() => result) : result),
    );
  }

  #spentTurn(): Turn | undefined {
    const now = this.#clock.monotonic();
    if (this.#turn !== undefined) return now < this.#turn.end ? undefined : this.#turn;
    this.#turn = { end: now + TIME_SLICE_MS, pause: undefined };
    this.#clock.soon(this.#endTurn);
    return undefined;
  }

  /** It counts as a new request, because short ones in the same turn share the pause with the loop. */
  #pauseAfter(turn: Turn): Promise<void> {
    return (turn.pause ??= schedulerOf(this.#clock).join()().then(this.#endTurn));
  }

  readonly #endTurn = (): void => {
    this.#turn = undefined;
  };
}

const pacers = new WeakMap<SchedulerClock, CallPacer>();

export function pacerOf(clock: SchedulerClock): CallPacer {
  let pacer = pacers.get(clock);
  if (pacer === undefined) pacers.set(clock, (pacer = new CallPacer(clock)));
  return pacer;
}
