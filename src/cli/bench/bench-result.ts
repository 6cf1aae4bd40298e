/** Defines the result of a benchmark run and formats it for the terminal. */
import type { BenchOptions } from "./bench-options.ts";

/** Latency percentiles in milliseconds. */
export interface Percentiles {
  readonly p50: number;
  readonly p95: number;
  readonly p99: number;
  readonly max: number;
}

export interface BenchResult {
  readonly options: BenchOptions;
  readonly published: {
    readonly events: number;
    readonly calls: number;
    /** The number of events that the server did not store. `failures` counts failed calls. */
    readonly refused: number;
    readonly failures: number;
    readonly ms: number;
    readonly perSecond: number;
    /**
     * The time from sending a call or stream message until the server confirms that it is durable.
     */
    readonly latencyMs: Percentiles;
  };
  readonly delivered: {
    readonly events: number;
    /** The number of durably acknowledged events. `ackRefused` counts rejected acknowledgements. */
    readonly acknowledged: number;
    readonly ackRefused: number;
    /** The time from the first event's due time to the last acknowledgement. */
    readonly ms: number;
    readonly perSecond: number;
    /** The time from an event's due time until a subscriber received it. */
    readonly lagMs: Percentiles;
  };
  readonly lost: number;
  readonly early: number;
  readonly duplicates: number;
  readonly foreign: number;
}

export interface BenchProgress {
  readonly elapsedMs: number;
  readonly stored: number;
  readonly received: number;
  readonly acknowledged: number;
  readonly storedPerSecond: number;
  readonly receivedPerSecond: number;
  readonly acknowledgedPerSecond: number;
}

/** Callbacks that report the progress of a run. */
export interface BenchReporter {
  /** Called once per second. */
  progress(progress: BenchProgress): void;
}

/** Returns true if no event was lost, early, duplicated, rejected or from another publisher. */
export function isBenchFreeOfErrors(result: BenchResult): boolean {
  const { published, delivered } = result;
  const refused = published.refused + published.failures + delivered.ackRefused;
  return result.lost + result.early + result.duplicates + result.foreign + refused === 0;
}

/** Formats the progress as a single line. */
export function formatProgress(progress: BenchProgress): string {
  const elapsed = `${Math.round(progress.elapsedMs / 1000)}s`.padStart(4);
  const parts = [
    `published ${whole(progress.stored)} (${whole(progress.storedPerSecond)}/s)`,
    `received ${whole(progress.received)} (${whole(progress.receivedPerSecond)}/s)`,
    `acked ${whole(progress.acknowledged)} (${whole(progress.acknowledgedPerSecond)}/s)`,
  ];
  return `${elapsed}  ${parts.join("  ")}`;
}

/** Formats the result as a two-column table. */
export function formatResult(result: BenchResult): string {
  const { published, delivered } = result;
  const rows: readonly (readonly [string, string])[] = [
    ["published", `${whole(published.events)} events in ${seconds(published.ms)}`],
    ["", `${whole(published.perSecond)} events/s, ${whole(published.calls)} calls`],
    ["latency per call", formatPercentiles(published.latencyMs)],
    ["delivered + acked", `${whole(delivered.acknowledged)} events in ${seconds(delivered.ms)}`],
    ["", `${whole(delivered.perSecond)} events/s`],
    ["due to received", formatPercentiles(delivered.lagMs)],
    ["lost / early / twice", `${result.lost} / ${result.early} / ${result.duplicates}`],
    ["refused / failed calls", `${published.refused} / ${published.failures}`],
  ];
  const width = Math.max(...rows.map(([name]) => name.length));
  return rows.map(([name, text]) => `${name.padEnd(width)}  ${text}`).join("\n");
}

function formatPercentiles({ p50, p95, p99, max }: Percentiles): string {
  return `p50 ${ms(p50)}  p95 ${ms(p95)}  p99 ${ms(p99)}  max ${ms(max)}`;
}

function ms(value: number): string {
  return `${value.toFixed(value < 10 ? 2 : 1)} ms`;
}

function seconds(value: number): string {
  return `${(value / 1000).toFixed(1)} s`;
}

function whole(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}
