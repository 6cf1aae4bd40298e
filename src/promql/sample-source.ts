/** The interface through which PromQL reads stored samples. Times are Unix milliseconds. */
import type { LabelMatcher, Labels } from "./labels.ts";

export interface SampleSeries {
  readonly labels: Labels;
  /** Strictly ascending. */
  readonly times: Float64Array;
  readonly values: Float64Array;
  /** Contains 1 for each sample that is a staleness marker. */
  readonly stale?: Uint8Array | undefined;
  /** Whether each value is the increase since the previous sample, as in OTLP's delta sums. */
  readonly isDelta?: boolean | undefined;
}

export interface SampleSource {
  /**
   * Yields each matching label set once, in any order. The range includes both ends. The caller
   * does not modify the arrays, and uses them only until it requests the next series.
   */
  select(
    matchers: readonly LabelMatcher[],
    range: { from: number; to: number },
  ): AsyncIterable<SampleSeries>;
}
