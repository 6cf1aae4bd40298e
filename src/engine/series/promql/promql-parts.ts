/** Runs a PromQL query of the library or of gRPC, and divides its result into parts. */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import type { Evaluation } from "../../../promql/evaluate.ts";
import { labelsBytes } from "../../../promql/labels.ts";
import type { Labels } from "../../../promql/labels.ts";
import type { PromqlRange, PromqlRequest, PromqlService } from "./promql-service.ts";

const PIECE_SAMPLES_MAX = 4096;
const PART_BYTES = 128 * 1024;
const SAMPLE_BYTES = 16;

export interface PromqlBackendQuery {
  readonly text: string;
  readonly database: string;
  readonly policy: string;
  readonly range: PromqlRange | undefined;
}

interface SeriesPiece {
  readonly labels: Labels;
  readonly times: readonly number[];
  readonly values: readonly number[];
  /** Whether the samples belong to the series of the previous piece. */
  readonly isContinuation: boolean;
}

export interface PromqlPart {
  readonly series: readonly SeriesPiece[];
  readonly warnings: readonly string[];
}

export function queryPromqlParts(
  service: PromqlService,
  request: PromqlRequest,
): AsyncIterable<PromqlPart> {
  return service.query(request, partsOf);
}

function* partsOf(result: Evaluation, { start }: PromqlRange): Generator<PromqlPart> {
  if (result.type === "string")
    throw invalidArgumentError("expression type", "string", "a scalar or a vector");
  const all =
    result.type === "scalar"
      ? [{ labels: [], times: Float64Array.of(start), values: Float64Array.of(result.value) }]
      : result.series;
  const pieces: SeriesPiece[] = [];
  let bytes = 0;
  for (const series of all) {
    for (let at = 0; at < series.times.length; at += PIECE_SAMPLES_MAX) {
      const times = Array.from(series.times.subarray(at, at + PIECE_SAMPLES_MAX));
      const values = Array.from(series.values.subarray(at, at + PIECE_SAMPLES_MAX));
      pieces.push({ labels: series.labels, times, values, isContinuation: at > 0 });
      bytes += labelsBytes(series.labels) + times.length * SAMPLE_BYTES;
      if (bytes < PART_BYTES) continue;
      yield { series: pieces.splice(0), warnings: [] };
      bytes = 0;
    }
  }
  yield { series: pieces, warnings: result.warnings };
}
