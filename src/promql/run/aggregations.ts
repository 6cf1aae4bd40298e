/** Evaluates aggregations. Only quantile() keeps its input series. */
import { assert, must } from "../../base/assert.ts";
import type { Aggregation } from "../ast.ts";
import { groupLabels, withLabel } from "../labels.ts";
import { formatSampleValue } from "../sample-value.ts";
import { accumulators } from "./accumulators.ts";
import type { Accumulator } from "./accumulators.ts";
import { LabelMap } from "./label-map.ts";
import { quantileArgument, quantileOf } from "./quantile.ts";
import { SERIES_WORK, SLICE_WORK } from "./scope.ts";
import type { Scope, Sink, StepSeries, Work } from "./scope.ts";
import { evaluateTopSeries } from "./top-series.ts";

/** The approximate heap sizes of an empty Map and of an entry with two integers. */
const MAP_BYTES = 200;
const MAP_ENTRY_BYTES = 48;

export async function evaluateAggregation(
  node: Aggregation,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const { name, operand, grouping } = node;
  if (name === "topk" || name === "bottomk") return evaluateTopSeries(node, scope, sink);
  if (name === "quantile") return evaluateQuantile(node, scope, sink);
  if (name === "count_values") return evaluateCountValues(node, scope, sink);
  const accumulator: Accumulator = accumulators[name];
  const { width } = accumulator;
  const groups = new LabelMap(scope, () => scope.floats(width * scope.grid.count));
  await scope.stream(operand, (series) => {
    const state = groups.getOrCreate(groupLabels(series.labels, grouping));
    return scope.forSteps((from, to) => accumulator.add(state, series, { from, to }));
  });
  const { values, present } = scope.series();
  for (const [labels, state] of groups.drain()) {
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        present[step] = state[step * width] === 0 ? 0 : 1;
        if (present[step] === 1) values[step] = accumulator.result(state, step * width);
      }
    });
    scope.free(state);
    await sink({ labels, values, present });
  }
}

async function evaluateQuantile(node: Aggregation, scope: Scope, sink: Sink): Promise<void> {
  const quantiles = await quantileArgument(must(node.parameter), scope);
  const groups = new LabelMap<StepSeries[]>(scope, () => []);
  await scope.stream(node.operand, async (series) => {
    groups.getOrCreate(groupLabels(series.labels, node.grouping)).push(await scope.retain(series));
  });
  const { values, present } = scope.series();
  function* computeGroup(members: readonly StepSeries[]): Work<void> {
    const buffer = scope.floats(members.length);
    for (let step = 0, work = 0; step < values.length; step++) {
      let count = 0;
      for (const member of members) {
        if (member.present[step] === 1) buffer[count++] = member.values[step] as number;
        if (++work % SLICE_WORK === 0) yield SLICE_WORK;
      }
      present[step] = count > 0 ? 1 : 0;
      if (count > 0) values[step] = yield* quantileOf(buffer, count, quantiles[step] as number);
    }
    yield SERIES_WORK + ((values.length * members.length) % SLICE_WORK);
  }
  for (const [labels, members] of groups.drain()) {
    await scope.perform(computeGroup(members));
    await sink({ labels, values, present });
  }
}

/** The counts are kept in maps by step, because a changing gauge creates a group per sample. */
async function evaluateCountValues(node: Aggregation, scope: Scope, sink: Sink): Promise<void> {
  assert(node.parameter?.kind === "string", "The parser has checked the type of the label name");
  const target = node.parameter.value;
  const { keeps, names } = node.grouping;
  const grouping = { keeps, names: keeps ? new Set([...names, target]) : names };
  const groups = new LabelMap(scope, () => {
    scope.hold(MAP_BYTES);
    return new Map<number, number>();
  });
  await scope.stream(node.operand, ({ labels, values, present }) => {
    let counts: Map<number, number> | undefined;
    let previous = NaN;
    return scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        const value = values[step] as number;
        if (counts === undefined || !Object.is(value, previous)) {
          const extended = withLabel(labels, target, formatSampleValue(value));
          counts = groups.getOrCreate(groupLabels(extended, grouping));
          previous = value;
        }
        const count = counts.get(step) ?? 0;
        if (count === 0) scope.hold(MAP_ENTRY_BYTES);
        counts.set(step, count + 1);
      }
    }, SERIES_WORK);
  });
  const { values, present } = scope.series();
  for (const [labels, counts] of groups.drain()) {
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        values[step] = counts.get(step) ?? 0;
        present[step] = values[step] === 0 ? 0 : 1;
      }
    });
    await sink({ labels, values, present });
  }
}
