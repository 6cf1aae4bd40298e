/** Finds the label names that a query mentions. name-scheme.ts explains why they matter. */
import { childrenOf } from "../../../promql/ast.ts";
import type { Expression } from "../../../promql/ast.ts";

export function spelledLabelsOf(expression: Expression): Set<string> {
  const names = new Set<string>();
  const nodes = [expression];
  for (const node of nodes) {
    for (const name of namesIn(node)) names.add(name);
    for (const child of childrenOf(node)) nodes.push(child);
  }
  return names;
}

function namesIn(node: Expression): Iterable<string> {
  switch (node.kind) {
    case "selector":
      return node.matchers.map(({ name }) => name);
    case "aggregation":
      return node.grouping.names;
    case "binary":
      return [...node.matching.names, ...(node.group?.copied ?? [])];
    case "set":
      return node.matching.names;
    case "call": {
      // The source labels of label_replace() and label_join() start at the fourth argument.
      const sources = node.args.slice(3, node.name === "label_replace" ? 4 : undefined);
      return sources.flatMap((each) => (each.kind === "string" ? each.value : []));
    }
    default:
      return [];
  }
}
