/** Evaluates the functions of range vectors by sliding a window over each series. */
import { must } from "../../base/assert.ts";
import { abbreviateValue } from "../../base/invalid-argument.ts";
import type { Call, Expression } from "../ast.ts";
import { labelValue, METRIC_NAME } from "../labels.ts";
import type { SampleSeries } from "../sample-source.ts";
import type { WindowFunctionName } from "../syntax/signatures.ts";
import {
  ChangesReducer,
  CounterReducer,
  gaugeDelta,
  instantRate,
  lastDifference,
  lastIntervalSeconds,
} from "./counter-reducers.ts";
import { droppingName, keepsName } from "./fragments.ts";
import { quantileArgument } from "./quantile.ts";
import { indexAfter, streamSamples, windowsOf } from "./sample-streams.ts";
import type { Windows } from "./sample-streams.ts";
import { SampleWindow } from "./sample-window.ts";
import type { WindowReducer } from "./sample-window.ts";
import { SERIES_WORK, SLICE_WORK } from "./scope.ts";
import type { Grid, Scope, Sink, StepSeries, Work } from "./scope.ts";
import {
  ExtremeReducer,
  QuantileReducer,
  RegressionReducer,
  SumReducer,
  VarianceReducer,
} from "./statistic-reducers.ts";

type WindowCall = Call & { readonly name: WindowFunctionName };
type Reducers = Readonly<Record<WindowFunctionName, (scope: Scope) => WindowReducer>>;

/** Defines a function that does not need to scan its window. */
function direct(samplesMin: number, result: (window: SampleWindow) => number): () => WindowReducer {
  return () => ({ samplesMin, result });
}

const reducers: Reducers = {
  avg_over_time: () => new SumReducer("mean"),
  changes: () => new ChangesReducer(),
  count_over_time: direct(1, (window) => window.count),
  delta: direct(2, gaugeDelta),
  deriv: () => new RegressionReducer("slope"),
  first_over_time: direct(1, (window) => window.value(window.first)),
  idelta: direct(2, lastDifference),
  increase: () => new CounterReducer("increase"),
  irate: direct(2, instantRate),
  last_over_time: direct(1, (window) => window.value(window.last)),
  max_over_time: () => new ExtremeReducer(1),
  min_over_time: () => new ExtremeReducer(-1),
  predict_linear: () => new RegressionReducer("prediction"),
  present_over_time: direct(1, () => 1),
  quantile_over_time: (scope) => new QuantileReducer(scope),
  rate: () => new CounterReducer("rate"),
  resets: () => new CounterReducer("resets"),
  stddev_over_time: () => new VarianceReducer("deviation"),
  stdvar_over_time: () => new VarianceReducer("variance"),
  sum_over_time: () => new SumReducer("sum"),
};

/** The samples of a delta series are increases already, so nothing resets or is extrapolated. */
const deltaReducers: Partial<Reducers> = {
  increase: () => new SumReducer("sum"),
  irate: direct(2, (window) => window.value(window.last) / lastIntervalSeconds(window)),
  rate: () => new SumReducer("rate"),
  resets: direct(1, () => 0),
};

interface Slide {
  readonly grid: Grid;
  readonly windows: Windows;
  readonly parameters: Float64Array | undefined;
  readonly output: StepSeries;
}

export async function evaluateWindowFunction(
  call: WindowCall,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const { name, args } = call;
  const operand = must(args.find(({ type }) => type === "matrix"));
  const parameters = await evaluateParameter(call, scope);
  const windows = windowsOf(operand, scope);
  const slide: Slide = { grid: scope.grid, windows, parameters, output: scope.series() };
  const { values, present } = slide.output;
  const reducer = reducers[name](scope);
  const deltaReducer = deltaReducers[name]?.(scope) ?? reducer;
  const emit = keepsName(call) ? sink : droppingName(operand, scope, sink);
  const checkName = counterNameCheck(operand, scope);
  await streamSamples(windows, scope, async (series) => {
    await scope.perform(
      slideWindow(series, series.isDelta === true ? deltaReducer : reducer, slide),
    );
    if (!present.includes(1)) return;
    if (name === "rate" || name === "increase") checkName(series);
    await emit({ labels: series.labels, values, present });
  });
}

function evaluateParameter({ name, args }: Call, scope: Scope): Promise<Float64Array> | undefined {
  const node = args.find(({ type }) => type === "scalar");
  if (node === undefined) return undefined;
  return name === "quantile_over_time" ? quantileArgument(node, scope) : scope.scalar(node);
}

function* slideWindow(series: SampleSeries, reducer: WindowReducer, slide: Slide): Work<void> {
  const { grid, parameters } = slide;
  const { firstEnd, strideMs, lengthMs } = slide.windows;
  const { values, present } = slide.output;
  const { samplesMin } = reducer;
  const window = new SampleWindow(series, lengthMs);
  const isConstant = strideMs === 0 && parameters === undefined;
  let work = SERIES_WORK;
  for (let step = 0; step < grid.count; step++) {
    if (++work >= SLICE_WORK) {
      yield work;
      work = 0;
    }
    const endTime = firstEnd + step * strideMs;
    const first = indexAfter(window.times, window.first, endTime - lengthMs);
    const end = indexAfter(window.times, window.last + 1, endTime);
    window.first = first;
    window.last = end - 1;
    present[step] = end - first < samplesMin ? 0 : 1;
    if (present[step] === 0) continue;
    if (isConstant && step > 0) {
      values[step] = values[0] as number;
      continue;
    }
    window.endTime = endTime;
    if (parameters !== undefined) {
      window.stepTime = grid.start + step * grid.stepMs;
      window.parameter = parameters[step] as number;
    }
    if (reducer.scan !== undefined) {
      let from = first;
      for (; end - from > SLICE_WORK; from += SLICE_WORK) {
        reducer.scan(window, from, from + SLICE_WORK);
        yield SLICE_WORK;
      }
      reducer.scan(window, from, end);
      work += end - from;
    }
    const result = reducer.result(window);
    values[step] = typeof result === "number" ? result : yield* result;
  }
  yield work;
}

/** Returns a function that adds a hint if the name of a series suggests a gauge. */
function counterNameCheck(operand: Expression, scope: Scope): (series: SampleSeries) => void {
  let checked = "";
  return ({ labels, isDelta }) => {
    const name = labelValue(labels, METRIC_NAME);
    if (name === checked || name === "" || isDelta === true) return;
    checked = name;
    if (/_(?:total|sum|count|bucket)$/.test(name)) return;
    const text = "metric might not be a counter, name does not end in _total/_sum/_count/_bucket";
    scope.query.annotations.add("info", operand, `${text}: ${abbreviateValue(name)}`);
  };
}
