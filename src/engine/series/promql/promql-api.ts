/** The library's PromQL calls, which embedded and remote databases share. */
import { CronosError } from "../../../base/errors.ts";
import type { PromqlBackendQuery, PromqlPart } from "./promql-parts.ts";

/** An object for each sample takes much more memory than the query's own result. */
const INSTANT_SAMPLES_MAX = 1_000_000;

/** Options of promql(). */
export interface PromqlOptions {
  /** The time of the evaluation, as a Date or in Unix ms. Default: now. */
  readonly time?: Date | number;
  /** The retention policy to read. Default: the default policy. */
  readonly policy?: string;
  /** Ends the query with CLOSED when it is aborted. */
  readonly signal?: AbortSignal;
}

/** Options of promqlRange(). */
export interface PromqlRangeOptions extends Omit<PromqlOptions, "time"> {
  /** The time of the first evaluation, as a Date or in Unix ms. */
  readonly start: Date | number;
  /** No evaluation is later than this time. */
  readonly end: Date | number;
  /** The time between two evaluations. */
  readonly stepMs: number;
}

/** A value of an instant query. */
export interface PromqlSample {
  /** The labels. The name of the metric, if the result has one, is `__name__`. */
  readonly labels: Readonly<Record<string, string>>;
  /** The time in Unix ms. */
  readonly time: number;
  readonly value: number;
}

/** A series of a range query. Steps at which it has no value are omitted. */
export interface PromqlSeries {
  readonly labels: Readonly<Record<string, string>>;
  /** The time of each value in Unix ms, in ascending order. */
  readonly times: readonly number[];
  readonly values: readonly number[];
}

/** The result of promql(). */
export interface PromqlResult {
  readonly samples: readonly PromqlSample[];
  /** Problems that did not stop the query, such as a bucket without a valid `le`. */
  readonly warnings: readonly string[];
}

/** The result of promqlRange(). */
export interface PromqlRangeResult {
  readonly series: readonly PromqlSeries[];
  readonly warnings: readonly string[];
}

export interface PromqlBackend {
  promql(request: PromqlBackendQuery, signal?: AbortSignal): AsyncIterable<PromqlPart>;
}

export function createPromqlCalls(backend: PromqlBackend, database: string) {
  return {
    promql: async (text: string, { time, policy = "", signal }: PromqlOptions = {}) => {
      const range = time === undefined ? undefined : { start: +time, end: +time, stepMs: 0 };
      return collectSamples(backend.promql({ text, database, policy, range }, signal));
    },
    promqlRange: async (text: string, options: PromqlRangeOptions) => {
      const { start, end, stepMs, policy = "", signal } = options;
      const range = { start: +start, end: +end, stepMs };
      return collectSeries(backend.promql({ text, database, policy, range }, signal));
    },
  };
}

async function collectSamples(parts: AsyncIterable<PromqlPart>): Promise<PromqlResult> {
  const samples: PromqlSample[] = [];
  let warnings: readonly string[] = [];
  for await (const part of parts) {
    warnings = warnings.concat(part.warnings);
    for (const piece of part.series) {
      const labels = Object.fromEntries(piece.labels);
      piece.times.forEach((time, at) =>
        samples.push({ labels, time, value: piece.values[at] as number }),
      );
    }
    if (samples.length <= INSTANT_SAMPLES_MAX) continue;
    const expected = `expected at most ${INSTANT_SAMPLES_MAX} samples, aggregate or select fewer`;
    throw new CronosError("TOO_LARGE", `Result of promql() is too large: ${expected}`);
  }
  return { samples, warnings };
}

async function collectSeries(parts: AsyncIterable<PromqlPart>): Promise<PromqlRangeResult> {
  const series: { labels: Record<string, string>; times: number[]; values: number[] }[] = [];
  let warnings: readonly string[] = [];
  for await (const part of parts) {
    warnings = warnings.concat(part.warnings);
    for (const { labels, times, values, isContinuation } of part.series) {
      if (!isContinuation)
        series.push({ labels: Object.fromEntries(labels), times: [], values: [] });
      series.at(-1)?.times.push(...times);
      series.at(-1)?.values.push(...values);
    }
  }
  return { series, warnings };
}
