/** Evaluates histogram_quantile() and histogram_fraction() on series with the label `le`. */
import { must } from "../../base/assert.ts";
import { abbreviateValue } from "../../base/invalid-argument.ts";
import type { Call, Expression } from "../ast.ts";
import { labelValue, METRIC_NAME, withoutLabel } from "../labels.ts";
import type { Labels } from "../labels.ts";
import { parseSampleValue } from "../sample-value.ts";
import { ClassicHistogram } from "./classic-histogram.ts";
import { droppingName } from "./fragments.ts";
import { LabelMap } from "./label-map.ts";
import { quantileArgument } from "./quantile.ts";
import type { Scope, Sink, StepSeries } from "./scope.ts";

const REPAIR_HINT =
  "input to histogram_quantile needed to be fixed for monotonicity (see " +
  "https://prometheus.io/docs/prometheus/latest/querying/functions/#histogram_quantile)";

interface Bucket {
  readonly bound: number;
  readonly counts: StepSeries;
}

type Estimator = (histogram: ClassicHistogram, step: number) => number;

export async function evaluateHistogramFunction(
  call: Call,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const operand = must(call.args.at(-1));
  const estimate = await createEstimator(call, scope);
  const histograms = await collectBuckets(operand, scope);
  const emit = droppingName(operand, scope, sink);
  const { values, present } = scope.series();
  for (const [labels, unsorted] of histograms.drain()) {
    const buckets = await scope.sort(unsorted, (a, b) => a.bound - b.bound || 0);
    const histogram = new ClassicHistogram(
      scope.floats(buckets.length),
      scope.floats(buckets.length),
    );
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        histogram.size = 0;
        for (const { bound, counts } of buckets) {
          if (counts.present[step] === 1) histogram.add(bound, counts.values[step] as number);
        }
        present[step] = histogram.size > 0 ? 1 : 0;
        if (histogram.size > 0) values[step] = estimate(histogram, step);
      }
    }, buckets.length);
    if (histogram.wasRepaired) {
      scope.query.annotations.add("info", operand, REPAIR_HINT + metricSuffix(labels));
    }
    await emit({ labels, values, present });
  }
}

async function createEstimator({ name, args }: Call, scope: Scope): Promise<Estimator> {
  if (name === "histogram_quantile") {
    const quantiles = await quantileArgument(must(args[0]), scope);
    return (histogram, step) => histogram.quantile(quantiles[step] as number);
  }
  const lower = await scope.scalar(must(args[0]));
  const upper = await scope.scalar(must(args[1]));
  return (histogram, step) => histogram.fraction(lower[step] as number, upper[step] as number);
}

async function collectBuckets(operand: Expression, scope: Scope): Promise<LabelMap<Bucket[]>> {
  const histograms = new LabelMap<Bucket[]>(scope, () => []);
  await scope.stream(operand, async (series) => {
    if (!series.present.includes(1)) return;
    const text = labelValue(series.labels, "le");
    const bound = parseSampleValue(text) ?? NaN;
    if (Number.isNaN(bound)) {
      const warning = `bucket label "le" is missing or has a malformed value of ${abbreviateValue(text)}`;
      scope.query.annotations.add("warning", operand, warning + metricSuffix(series.labels));
      return;
    }
    const counts = await scope.retain(series);
    histograms.getOrCreate(withoutLabel(series.labels, "le")).push({ bound, counts });
  });
  return histograms;
}

function metricSuffix(labels: Labels): string {
  const name = labelValue(labels, METRIC_NAME);
  return name === "" ? "" : ` for metric name ${abbreviateValue(name)}`;
}
