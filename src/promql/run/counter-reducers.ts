/** The window functions that measure change: rate(), delta(), resets() and their relatives. */
import type { SampleWindow, WindowReducer } from "./sample-window.ts";

/** A series begins or ends inside the window if the edge is this many sample intervals away. */
const GAP_INTERVALS = 1.1;

/**
 * Returns the factor that extends a change between the first and the last sample to the whole
 * window. It extends at most `leadMsMax` before the first sample.
 */
function extrapolation(window: SampleWindow, leadMsMax: number): number {
  const coveredMs = coveredTime(window);
  const intervalMs = coveredMs / (window.count - 1);
  const tailMs = window.endTime - window.time(window.last);
  const leadMs = extension(window.lengthMs - coveredMs - tailMs, intervalMs);
  const extendedMs = (leadMsMax < leadMs ? leadMsMax : leadMs) + extension(tailMs, intervalMs);
  return (coveredMs + extendedMs) / coveredMs;
}

function extension(gapMs: number, intervalMs: number): number {
  // The comparison is in seconds, so that a gap exactly at the limit rounds as in Prometheus.
  const isNear = gapMs <= intervalMs || gapMs / 1000 < (intervalMs / 1000) * GAP_INTERVALS;
  return isNear ? gapMs : intervalMs / 2;
}

function coveredTime(window: SampleWindow): number {
  return window.time(window.last) - window.time(window.first);
}

export function gaugeDelta(window: SampleWindow): number {
  return (window.value(window.last) - window.value(window.first)) * extrapolation(window, Infinity);
}

export function lastDifference(window: SampleWindow): number {
  return window.value(window.last) - window.value(window.last - 1);
}

export function lastIntervalSeconds(window: SampleWindow): number {
  return (window.time(window.last) - window.time(window.last - 1)) / 1000;
}

export function instantRate(window: SampleWindow): number {
  const difference = lastDifference(window);
  return (difference < 0 ? window.value(window.last) : difference) / lastIntervalSeconds(window);
}

/** Resets are rare, so the overlap with the previous window is read again only if it has one. */
export class CounterReducer implements WindowReducer {
  readonly samplesMin: number;
  readonly #output: "increase" | "rate" | "resets";
  #window: SampleWindow | undefined;
  #scannedTo = 0;
  #newestReset = 0;
  #resets = 0;
  /** The sum of the values that the counter had before each reset in the window. */
  #lost = 0;

  constructor(output: "increase" | "rate" | "resets") {
    this.#output = output;
    this.samplesMin = output === "resets" ? 1 : 2;
  }

  scan(window: SampleWindow, from: number, to: number): void {
    if (window !== this.#window) {
      this.#window = window;
      this.#scannedTo = this.#newestReset = 0;
    }
    const { values, first } = window;
    if (from === first) this.#lost = this.#resets = 0;
    const start = Math.max(from, first + 1);
    for (
      let at = this.#newestReset < start ? Math.max(start, this.#scannedTo) : start;
      at < to;
      at++
    ) {
      const previous = values[at - 1] as number;
      if ((values[at] as number) < previous) {
        this.#lost += previous;
        this.#resets++;
        this.#newestReset = Math.max(this.#newestReset, at);
      }
    }
    this.#scannedTo = Math.max(this.#scannedTo, to);
  }

  result(window: SampleWindow): number {
    if (this.#output === "resets") return this.#resets;
    const initial = window.value(window.first);
    const increase = window.value(window.last) - initial + this.#lost;
    // A counter is not extrapolated back beyond the time at which it would have been zero.
    const ageMs =
      increase > 0 && initial >= 0 ? coveredTime(window) * (initial / increase) : Infinity;
    const factor = extrapolation(window, ageMs);
    return increase * (this.#output === "rate" ? factor / (window.lengthMs / 1000) : factor);
  }
}

export class ChangesReducer implements WindowReducer {
  readonly samplesMin = 1;
  #changes = 0;

  scan({ values, first }: SampleWindow, from: number, to: number): void {
    let changes = from === first ? 0 : this.#changes;
    for (let at = Math.max(from, first + 1); at < to; at++) {
      const value = values[at] as number;
      const previous = values[at - 1] as number;
      if (value !== previous && !(Number.isNaN(value) && Number.isNaN(previous))) changes++;
    }
    this.#changes = changes;
  }

  result(): number {
    return this.#changes;
  }
}
