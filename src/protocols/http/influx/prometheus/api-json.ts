/** Writes the responses of Prometheus' HTTP API as pieces of JSON, with Prometheus' number formats. */
import type { Evaluation } from "../../../../promql/evaluate.ts";
import type { Labels } from "../../../../promql/labels.ts";
import type { SampleSeries } from "../../../../promql/sample-source.ts";
import { formatSampleValue } from "../../../../promql/sample-value.ts";

const PIECE_CHARS = 64 * 1024;
const RUN_SAMPLES = 2048;
const CACHED_TIMES_MAX = 16_384;
const truncation = "results truncated due to limit";

/** `time` is the time of a scalar or a string, and `limit` the maximum number of series. */
export function* encodeEvaluation(
  result: Evaluation,
  time: number,
  limit: number,
): Generator<string> {
  let text = `{"status":"success","data":{"resultType":"${result.type}","result":[`;
  if (result.type === "scalar" || result.type === "string") {
    const value = result.type === "scalar" ? formatSampleValue(result.value) : result.value;
    return yield `${text}${time / 1000},${JSON.stringify(value)}]}${ending(result.warnings, result.infos)}`;
  }
  const [opening, closing] =
    result.type === "vector" ? ['"value":', '"]}'] : ['"values":[', '"]]}'];
  const samples = new SampleFormatter();
  for (const [index, series] of result.series.entries()) {
    if (index === limit) break;
    text += `${index === 0 ? "" : ","}{"metric":${encodeLabels(series.labels)},${opening}`;
    for (let from = 0; from < series.times.length; from += RUN_SAMPLES) {
      text += samples.format(series, from);
      if (text.length < PIECE_CHARS) continue;
      yield text;
      text = "";
    }
    text += closing;
  }
  const warnings =
    result.series.length > limit ? [...result.warnings, truncation] : result.warnings;
  yield `${text}]}${ending(warnings, result.infos)}`;
}

export function* encodeList(items: readonly (string | Labels)[], limit: number): Generator<string> {
  let text = '{"status":"success","data":[';
  for (const [index, item] of items.entries()) {
    if (index === limit) break;
    if (index > 0) text += ",";
    text += typeof item === "string" ? JSON.stringify(item) : encodeLabels(item);
    if (text.length < PIECE_CHARS) continue;
    yield text;
    text = "";
  }
  yield `${text}]${ending(items.length > limit ? [truncation] : [], [])}`;
}

function ending(warnings: readonly string[], infos: readonly string[]): string {
  const lists = Object.entries({ warnings, infos }).filter(([, list]) => list.length > 0);
  return `${lists.map(([name, list]) => `,"${name}":${JSON.stringify(list)}`).join("")}}`;
}

function encodeLabels(labels: Labels): string {
  return `{${labels.map(([name, value]) => `${JSON.stringify(name)}:${JSON.stringify(value)}`).join(",")}}`;
}

/** Caches the text between two values by position, because most series have the same times. */
class SampleFormatter {
  readonly #times: number[] = [];
  readonly #separators: string[] = [];

  /** Formats a run of samples. The text ends inside the quotes of the last value. */
  format({ times, values }: SampleSeries, from: number): string {
    const end = Math.min(from + RUN_SAMPLES, times.length);
    let text = "";
    for (let at = from; at < end; at++) {
      text += this.#separator(at, times[at] as number);
      text += formatValue(values[at] as number);
    }
    return text;
  }

  #separator(at: number, time: number): string {
    if (at < this.#times.length && this.#times[at] === time) return this.#separators[at] as string;
    const seconds = time % 1000 === 0 ? time / 1000 : (time / 1000).toFixed(3);
    // Unlike concatenation, join() makes a flat string, which is faster to copy.
    const text = [at === 0 ? "[" : '"],[', seconds, ',"'].join("");
    if (at < CACHED_TIMES_MAX) {
      this.#times[at] = time;
      this.#separators[at] = text;
    }
    return text;
  }
}

function formatValue(value: number): string {
  const size = Math.abs(value);
  if (size >= 1e-6 && size < Infinity) return `${value}`;
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  if (size === Infinity) return value > 0 ? "+Inf" : "-Inf";
  // Go writes at least two digits of an exponent.
  return `${value}`.replace(/e-(\d)$/, "e-0$1");
}
