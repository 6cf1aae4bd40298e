/**
 * An operator that changes labels can give two series the same label set. That is an error if both
 * have a sample at the same step. Otherwise they are fragments of one series.
 *
 * Operators treat each step independently, so fragments pass through them unmerged. Only a subquery
 * and the final result need whole series. The tree shows that most queries cannot have fragments,
 * and these queries pay for neither the check nor the merge.
 */
import { childrenOf } from "../ast.ts";
import type { Call, Expression } from "../ast.ts";
import { formatLabels, METRIC_NAME, withoutLabel } from "../labels.ts";
import { LabelMap } from "./label-map.ts";
import { evaluationError } from "./scope.ts";
import type { Scope, Sink } from "./scope.ts";

/** Returns a sink that throws if it receives the same label set twice for one step. */
export function duplicateCheck(node: Expression, scope: Scope, reason: string): Sink {
  const stepsByLabels = new LabelMap(scope, () => scope.flags());
  return ({ labels, present }) => {
    const seen = stepsByLabels.getOrCreate(labels);
    return scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        if (seen[step] === 1) throw evaluationError(node, `${reason}: ${formatLabels(labels)}`);
        seen[step] = 1;
      }
    });
  };
}

export function rejectingDuplicates(node: Expression, scope: Scope, sink: Sink): Sink {
  const check = duplicateCheck(node, scope, "vector cannot contain metrics with the same labelset");
  return async (series) => {
    await check(series);
    await sink(series);
  };
}

/** Returns a sink that removes the metric name from series that are computed from `operand`. */
export function droppingName(operand: Expression, scope: Scope, sink: Sink): Sink {
  const next = hasOneName(operand) ? sink : rejectingDuplicates(operand, scope, sink);
  return ({ labels, values, present }) => {
    return next({ labels: withoutLabel(labels, METRIC_NAME), values, present });
  };
}

/** Works like Scope.stream(), but at most one series with samples arrives per label set. */
export async function streamWhole(node: Expression, scope: Scope, sink: Sink): Promise<void> {
  if (scope.grid.count === 1 || !mayHaveFragments(node)) return scope.stream(node, sink);
  const merged = new LabelMap(scope, () => scope.series());
  await scope.stream(node, ({ labels, values, present }) => {
    const whole = merged.getOrCreate(labels);
    return scope.forSteps((from, to) => {
      for (let step = from; step < to; step++) {
        if (present[step] === 0) continue;
        whole.values[step] = values[step] as number;
        whole.present[step] = 1;
      }
    });
  });
  for (const [labels, { values, present }] of merged.drain()) {
    await sink({ labels, values, present });
    scope.free(values);
    scope.free(present);
  }
}

export function keepsName({ name }: Call): boolean {
  return /^(?:label_|sort|first_over_time|last_over_time)/.test(name);
}

/** Returns true only if all series are certain to have the same metric name, or all have none. */
function hasOneName(node: Expression): boolean {
  const isInherited = () => childrenOf(node).every(hasOneName);
  switch (node.kind) {
    case "selector":
      return node.matchers.some(({ name, operator }) => name === METRIC_NAME && operator === "=");
    case "string":
      // The argument may name the label that label_replace() or count_values() writes.
      return node.value !== METRIC_NAME;
    case "call":
      return !keepsName(node) || isInherited();
    case "set":
      return node.operator !== "or" && hasOneName(node.left);
    case "binary":
      return node.group?.copied.includes(METRIC_NAME) !== true && (!node.isFilter || isInherited());
    default:
      return isInherited();
  }
}

function mayHaveFragments(node: Expression): boolean {
  if (node.type !== "vector") return false;
  const isInherited = () => {
    return childrenOf(node).some((child) => !hasOneName(child) || mayHaveFragments(child));
  };
  switch (node.kind) {
    case "aggregation":
      return (node.name === "topk" || node.name === "bottomk") && mayHaveFragments(node.operand);
    case "set":
      return node.operator === "or" || mayHaveFragments(node.left);
    case "binary": {
      const { keeps, names } = node.matching;
      return keeps || names.size > 0 || node.group !== undefined || isInherited();
    }
    case "call":
      return node.name.startsWith("label_") || isInherited();
    default:
      return false;
  }
}
