/**
 * Rate-limits warnings. Each kind is logged at most once a minute, together with the number of
 * suppressed occurrences. Metrics still count every occurrence.
 */
import type { Clock } from "../../ports/clock.ts";

const INTERVAL_MS = 60_000;

interface Kind {
  toldAt: number;
  untold: number;
}

export class WarningThrottle {
  readonly #clock: Clock;
  readonly #warn: (message: string) => void;
  readonly #kinds = new Map<string, Kind>();

  constructor(parts: { readonly clock: Clock; readonly warn: (message: string) => void }) {
    this.#clock = parts.clock;
    this.#warn = parts.warn;
  }

  /**
   * Logs the message unless its kind was logged recently. `kind` must come from a small fixed set.
   */
  warn(kind: string, message: string): void {
    const now = this.#clock.monotonic();
    const state = this.#kinds.get(kind);
    if (state !== undefined && now - state.toldAt < INTERVAL_MS) {
      state.untold++;
      return;
    }
    this.#kinds.set(kind, { toldAt: now, untold: 0 });
    const untold = state?.untold ?? 0;
    this.#warn(untold === 0 ? message : `${message} (and ${untold} more since the last such line)`);
  }
}
