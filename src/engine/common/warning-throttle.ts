/**
 * Rate-limits warnings. Each kind is logged at most once a minute, together with the number of
 * suppressed occurrences. Metrics still count every occurrence.
 */
import type { Clock } from "../../ports/clock.ts";

const INTERVAL_MS = 60_000;

interface Kind {
  loggedAt: number;
  suppressed: number;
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
    if (state !== undefined && now - state.loggedAt < INTERVAL_MS) {
      state.suppressed++;
      return;
    }
    this.#kinds.set(kind, { loggedAt: now, suppressed: 0 });
    const suppressed = state?.suppressed ?? 0;
    this.#warn(
      suppressed === 0 ? message : `${message} (and ${suppressed} more since the last such line)`,
    );
  }
}
