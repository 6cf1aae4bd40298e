/**
 * Implements CLIENT PAUSE, which suspends all commands, or only writes, for some time.
 *
 *   running ── start() ──> paused ── end(), or timeout ──> running
 *
 * A pause delays the requests of all protocols, and the removal of expired keys. The table of
 * operations defines which requests count as writes.
 */
import type { Clock, Timer } from "../ports/clock.ts";

/** The maximum pause, which is the longest delay that a timer supports. */
const PAUSE_MS_MAX = 0x7fffffff;

interface Pause {
  readonly until: number;
  readonly writesOnly: boolean;
  readonly timer: Timer;
}

export class ClientPauseGate {
  readonly #clock: Clock;
  #pause: Pause | undefined;
  #over: Promise<void> | undefined;
  #waiting = 0;
  #resume: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Pauses for `ms` from now. An active pause is never shortened, or reduced from all commands to
   * writes only.
   */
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

  /** A promise that resolves when the pause ends, or undefined if there is no pause. */
  get over(): Promise<void> | undefined {
    return this.#over;
  }

  /** The number of requests that are waiting for the pause to end. */
  get waiting(): number {
    return this.#waiting;
  }

  /** Waits until a request may run. Returns undefined if no pause applies to it now. */
  holds(writes: boolean): Promise<void> | undefined {
    if (this.#pause === undefined || (this.#pause.writesOnly && !writes)) return undefined;
    this.#waiting++;
    return this.#over?.then(() => {
      this.#waiting--;
      return this.holds(writes);
    });
  }
}
