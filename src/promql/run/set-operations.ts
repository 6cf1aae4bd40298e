/** Evaluates `and`, `or` and `unless`. They keep one flag per match group and step, and no values. */
import type { SetOperation } from "../ast.ts";
import { groupLabels } from "../labels.ts";
import { LabelMap } from "./label-map.ts";
import type { Scope, Sink } from "./scope.ts";

export async function evaluateSetOperation(
  node: SetOperation,
  scope: Scope,
  sink: Sink,
): Promise<void> {
  const { operator, left, right, matching } = node;
  // `a or b` is all of a, followed by `b unless a`.
  const [mask, filtered] = operator === "or" ? [left, right] : [right, left];
  const groups = new LabelMap(scope, () => scope.flags());
  await scope.stream(mask, async (series) => {
    const { labels, present } = series;
    const occupied = groups.getOrCreate(groupLabels(labels, matching));
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) if (present[step] === 1) occupied[step] = 1;
    });
    if (operator === "or") await sink(series);
  });
  const required = operator === "and" ? 1 : 0;
  const unoccupied = scope.flags();
  await scope.stream(filtered, async (series) => {
    const { labels, present } = series;
    const occupied = groups.get(groupLabels(labels, matching)) ?? unoccupied;
    await scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) if (occupied[step] !== required) present[step] = 0;
    });
    if (present.includes(1)) await sink(series);
  });
}
