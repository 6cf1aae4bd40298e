/** Extracts the percentiles that benchmark results report from a histogram. */
import type { Percentiles } from "./bench-result.ts";
import type { Histogram } from "./histogram.ts";

export function percentilesOfHistogram(histogram: Histogram): Percentiles {
  return {
    p50: histogram.percentile(0.5),
    p95: histogram.percentile(0.95),
    p99: histogram.percentile(0.99),
    max: histogram.max,
  };
}
