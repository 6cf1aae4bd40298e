/** The functions that look at a vector as a whole, or at its times rather than its values. */
import { must } from "../../base/assert.ts";
import type { Call, Expression } from "../ast.ts";
import { compareLabels, METRIC_NAME } from "../labels.ts";
import type { Labels } from "../labels.ts";
import { droppingName } from "./fragments.ts";
import { streamNewest } from "./sample-streams.ts";
import type { Scope, Sink, StepSeries } from "./scope.ts";
import { compareRanks } from "./top-series.ts";

/** Emits a scalar whose value at each step is given by a function. */
export async function emitScalar(
  valueAt: (step: number) => number,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const series = scope.series();
  await scope.forSteps((from, to) => {
    series.present.fill(1, from, to);
    for (let step = from; step < to; step++) series.values[step] = valueAt(step);
  });
  await sink(series);
}

export function stepSeconds({ grid }: Scope, step: number): number {
  return (grid.start + step * grid.stepMs) / 1000;
}

export async function evaluateScalar(call: Call, scope: Scope, sink: Sink): Promise<void> {
  const only = scope.series();
  await scope.stream(must(call.args[0]), ({ values, present }) => {
    return scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        only.values[step] = only.present[step] === 0 ? (values[step] as number) : NaN;
        only.present[step] = 1;
      }
    });
  });
  const valueAt = (step: number) =>
    only.present[step] === 1 ? (only.values[step] as number) : NaN;
  await emitScalar(valueAt, scope, sink);
}

/** Only a stored sample has its own time. A computed sample has the time of its step. */
export function evaluateTimestamp(call: Call, scope: Scope, sink: Sink): Promise<void> {
  const node = must(call.args[0]);
  const emit = droppingName(node, scope, sink);
  if (node.kind === "selector") return streamNewest({ node, column: "time" }, scope, emit);
  return scope.stream(node, async (series) => {
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) series.values[step] = stepSeconds(scope, step);
    });
    await emit(series);
  });
}

export async function evaluateAbsent(call: Call, scope: Scope, sink: Sink): Promise<void> {
  const operand = must(call.args[0]);
  const absent = scope.series(impliedLabels(operand));
  await scope.forSteps((from, to) => {
    absent.values.fill(1, from, to);
    absent.present.fill(1, from, to);
  });
  // last_over_time() keeps metric names, so series that differ only by name do not collide.
  const input: Expression =
    operand.type === "matrix" ? { ...call, name: "last_over_time" } : operand;
  await scope.stream(input, ({ present }) => {
    return scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) if (present[step] === 1) absent.present[step] = 0;
    });
  });
  await sink(absent);
}

/** Returns the labels that a selector sets with `=` and does not mention again afterwards. */
function impliedLabels(node: Expression): Labels {
  if (node.kind !== "selector") return [];
  const implied = new Map([[METRIC_NAME, ""]]);
  for (const { name, operator, value } of node.matchers) {
    if (implied.has(name)) implied.set(name, "");
    else if (operator === "=") implied.set(name, value);
  }
  return [...implied].filter(([, value]) => value !== "").sort(([a], [b]) => (a < b ? -1 : 1));
}

export async function evaluateSort(call: Call, scope: Scope, sink: Sink): Promise<void> {
  const operand = must(call.args[0]);
  if (scope.grid.count > 1) {
    const text = "sort is ineffective for range queries since results are always ordered by labels";
    if (scope.query.range.stepMs > 0) scope.query.annotations.add("warning", call, text);
    return scope.stream(operand, sink);
  }
  const all: StepSeries[] = [];
  await scope.stream(operand, async (series) => {
    if (series.present[0] === 1) all.push(await scope.retain(series));
  });
  const sign = call.name === "sort_desc" ? 1 : -1;
  const sorted = await scope.sort(all, (a, b) => {
    const order = compareRanks(sign * (a.values[0] as number), sign * (b.values[0] as number));
    return order || compareLabels(a.labels, b.labels);
  });
  for (const series of sorted) {
    await scope.pace(1);
    await sink(series);
  }
}
