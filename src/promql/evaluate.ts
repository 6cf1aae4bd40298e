/** Evaluates a parsed query at one time or at a range of steps. See docs/design/promql.md. */
import { invalidArgumentError } from "../base/invalid-argument.ts";
import { childrenOf } from "./ast.ts";
import type { Expression } from "./ast.ts";
import { compareLabels } from "./labels.ts";
import { Annotations } from "./run/annotations.ts";
import { evaluateNode } from "./run/evaluate-node.ts";
import { streamSamples, streamStepsAsSamples, windowsOf } from "./run/sample-streams.ts";
import { createGrid, Scope } from "./run/scope.ts";
import type { QueryRange, QueryResources } from "./run/scope.ts";
import type { SampleSeries } from "./sample-source.ts";
import { checkType } from "./syntax/check-types.ts";
import { TIME_MS_MAX } from "./syntax/parse-suffixes.ts";

export type EvaluationContext = QueryResources;

type Value =
  | { type: "scalar"; value: number }
  | { type: "string"; value: string }
  | { type: "vector" | "matrix"; series: SampleSeries[] };

export type Evaluation = Value & { warnings: string[]; infos: string[] };

/**
 * A range query always returns a matrix. Series may share their `times`. The memory of the result
 * remains held for the caller to release; after an error, nothing is held.
 */
export async function evaluatePromql(
  expression: Expression,
  range: QueryRange,
  context: EvaluationContext,
): Promise<Evaluation> {
  checkRange(range);
  if (range.stepMs > 0) checkType(expression, ["scalar", "vector"], "the result of a range query");
  const annotations = new Annotations();
  const scope = new Scope(
    { resources: context, range, annotations, evaluateNode },
    createGrid(range),
  );
  try {
    const value = await evaluateValue(expression, scope);
    return { ...value, warnings: annotations.list("warning"), infos: annotations.list("info") };
  } catch (error) {
    scope.close();
    throw error;
  }
}

function checkRange({ start, end, stepMs }: QueryRange): void {
  for (const [field, ms] of Object.entries({ start, end, step: stepMs })) {
    if (Number.isInteger(ms) && Math.abs(ms) <= TIME_MS_MAX) continue;
    throw invalidArgumentError(field, ms, `whole milliseconds, at most ${TIME_MS_MAX}`);
  }
  if (stepMs < 0) throw invalidArgumentError("step", stepMs, "a positive duration");
  if (end < start) throw invalidArgumentError("end", end, `a time at or after the start, ${start}`);
}

async function evaluateValue(node: Expression, scope: Scope): Promise<Value> {
  const isInstant = scope.query.range.stepMs === 0;
  if (node.kind === "string") return { type: "string", value: node.value };
  if (isInstant && node.type === "scalar") {
    return { type: "scalar", value: (await scope.scalar(node))[0] as number };
  }
  const type = isInstant && node.type === "vector" ? "vector" : "matrix";
  const series = await collectSeries(node, scope);
  if (type === "vector" && setsOrder(node)) return { type, series };
  return { type, series: await scope.sort(series, (a, b) => compareLabels(a.labels, b.labels)) };
}

async function collectSeries(node: Expression, scope: Scope): Promise<SampleSeries[]> {
  const series: SampleSeries[] = [];
  let allSteps: Float64Array | undefined;
  const copy = (array: Float64Array) => scope.copy(array, scope.floats(array.length));
  const collect = async ({ labels, times, values }: SampleSeries): Promise<void> => {
    const hasAllSteps = node.type !== "matrix" && times.length === scope.grid.count;
    scope.holdLabels(labels);
    series.push({
      labels,
      times: hasAllSteps ? (allSteps ??= await copy(times)) : await copy(times),
      values: await copy(values),
    });
  };
  await scope.nested(scope.grid, (inner) => {
    if (node.type === "matrix") return streamSamples(windowsOf(node, inner), inner, collect);
    return streamStepsAsSamples(node, inner, collect);
  });
  return series;
}

function setsOrder(node: Expression): boolean {
  if ("name" in node && ["sort", "sort_desc", "topk", "bottomk"].includes(node.name)) return true;
  return childrenOf(node).some(setsOrder);
}
