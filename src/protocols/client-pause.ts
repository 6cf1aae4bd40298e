/**
 * CLIENT PAUSE: suspends all commands, or those that write, for some time.
 *
 *   running ── start() ──> paused ── end(), or its time is over ──> running
 *
 * It holds requests of all protocols, and the removal of expired keys. Whether a request writes is
 * in the row of its operation.
 */
import type { Clock, Timer } from "../ports/clock.ts";

/** Longest pause, in ms: a timer's limit. */
const PAUSE_MS_MAX = 0x7fffffff;

interface Pause {
  readonly until: number;
  readonly writesOnly: boolean;
  readonly timer: Timer;
}

export class ClientPause {
  readonly #clock: Clock;
  #pause: Pause | undefined;
  #over: Promise<void> | undefined;
  #waiting = 0;
  #resume: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Pauses for `ms` from now. An active pause is never shortened or weakened. */
  start(ms: number, writesOnly: boolean): void {
    const before = this.#pause;
    before?.timer.cancel();
    const wanted = this.#clock.monotonic() + Math.min(ms, PAUSE_MS_MAX);
    const until = Math.max(before?.until ?? 0, wanted);
    this.#pause = {
      until,
      writesOnly: writesOnly && before?.writesOnly !== false,
      timer: this.#clock.after(until - this.#clock.monotonic(), () => this.end()),
    };
    this.#over ??= new Promise((resolve) => {
      this.#resume = resolve;
    });
  }

  /** Ends the pause, if there is one. */
  end(): void {
    this.#pause?.timer.cancel();
    this.#pause = undefined;
    this.#over = undefined;
    this.#resume();
  }

  get isOn(): boolean {
    return this.#pause !== undefined;
  }

  /** Resolves when the pause ends; undefined: there is none. */
  get over(): Promise<void> | undefined {
    return this.#over;
  }

  /** How many requests wait for the pause to end. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Resolves when no pause holds such a request any more. Undefined: none holds it now. */
  holds(writes: boolean): Promise<void> | undefined {
    if (this.#pause === undefined || (this.#pause.writesOnly && !writes)) return undefined;
    this.#waiting++;
    return this.#over?.then(() => {
      this.#waiting--;
      return this.holds(writes);
    });
  }
}
