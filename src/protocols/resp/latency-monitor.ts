/**
 * Records the events that took at least latency-monitor-threshold milliseconds, for the LATENCY
 * command. It is disabled by default.
 */
import type { Clock } from "../../ports/clock.ts";

/** The maximum number of samples per event. Each sample covers one second. */
const SAMPLES_MAX = 160;

/** The kinds of latency events. Commands with the "fast" flag are recorded separately. */
export type LatencyEvent = "command" | "fast-command";

export interface LatencySample {
  /** The time of the sample, in Unix seconds. */
  readonly at: number;
  /** The longest duration within that second. */
  readonly ms: number;
}

interface SlowEvent {
  readonly samples: LatencySample[];
  longestMs: number;
}

export class LatencyMonitor {
  /** The minimum duration to record. 0 disables the monitor. */
  thresholdMs = 0;
  readonly #clock: Clock;
  readonly #events = new Map<string, SlowEvent>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(name: LatencyEvent, durationMs: number): void {
    if (this.thresholdMs === 0 || durationMs < this.thresholdMs) return;
    this.addSample(name, { at: Math.floor(this.#clock.now() / 1_000), ms: Math.floor(durationMs) });
  }

  /** Samples must be added in the order of their times. */
  addSample(name: string, { at, ms }: LatencySample, longestMs = 0): void {
    let event = this.#events.get(name);
    if (event === undefined) this.#events.set(name, (event = { samples: [], longestMs: 0 }));
    const { samples } = event;
    event.longestMs = Math.max(event.longestMs, ms, longestMs);
    const last = samples.at(-1);
    if (last?.at === at) samples[samples.length - 1] = { at, ms: Math.max(last.ms, ms) };
    else if (samples.push({ at, ms }) > SAMPLES_MAX) samples.shift();
  }

  /** The names of the events that have samples. */
  get names(): readonly string[] {
    return [...this.#events.keys()];
  }

  /** Returns the samples of an event, oldest first. */
  history(name: string): readonly LatencySample[] {
    return this.#events.get(name)?.samples ?? [];
  }

  longestMs(name: string): number {
    return this.#events.get(name)?.longestMs ?? 0;
  }

  /** Deletes the samples of an event. Returns whether there were any. */
  reset(name: string): boolean {
    return this.#events.delete(name);
  }
}
