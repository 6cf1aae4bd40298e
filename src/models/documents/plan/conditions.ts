/** Breaks a filter down into the per-path conditions that every matching document satisfies. */
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { QueryContext } from "../../../mql/query-context.ts";
import { filterImpliedByExpression } from "./expression-conditions.ts";
import type { KeyRanges } from "./key-ranges.ts";

/**
 * The maximum number of conditions and $or clauses that are planned. The rest are only checked on
 * documents.
 */
const COLLECTED_MAX = 100;

/** The scope of an $elemMatch. All its conditions apply to the same element of the array. */
export interface ElemMatchScope {
  readonly path: string;
}

export interface FieldPathCondition {
  readonly path: string;
  /** The part of the filter for this condition. All its leaves test `path`. */
  readonly node: FilterNode;
  /** The innermost $elemMatch that encloses the condition. */
  readonly element: ElemMatchScope | undefined;
  /** The cached key ranges for scalar fields. `elementKeys` caches them for multikey fields. */
  scalarKeys?: KeyRanges | undefined;
  elementKeys?: KeyRanges | undefined;
}

/** A disjunction ($or): at least one of the branches must match. */
export interface Disjunction {
  readonly branches: readonly FilterNode[];
  readonly element: ElemMatchScope | undefined;
}

export interface FilterConditions {
  readonly all: readonly FieldPathCondition[];
  readonly choices: readonly Disjunction[];
  /** The $text and geo conditions, with paths relative to the document root. */
  readonly searches: readonly FilterNode[];
  /** Whether the conditions and $or clauses (`choices`) together are equivalent to the filter. */
  readonly areAll: boolean;
  /** Whether the filter can never match. */
  readonly isImpossible: boolean;
}

export interface CollectConditionsOptions {
  /** The context for evaluating constants in $expr. Without it, $expr yields no conditions. */
  readonly context?: QueryContext | undefined;
  /** The enclosing $elemMatch, if the filter is a branch of an $or inside one. */
  readonly element?: ElemMatchScope | undefined;
}

export function collectFilterConditions(
  filter: FilterNode,
  options: CollectConditionsOptions = {},
): FilterConditions {
  const collector = new ConditionCollector(options.context);
  collector.add(filter, options.element);
  return collector;
}

class ConditionCollector implements FilterConditions {
  readonly all: FieldPathCondition[] = [];
  readonly choices: Disjunction[] = [];
  readonly searches: FilterNode[] = [];
  areAll = true;
  isImpossible = false;
  readonly #context: QueryContext | undefined;

  constructor(context: QueryContext | undefined) {
    this.#context = context;
  }

  add(node: FilterNode, element: ElemMatchScope | undefined): void {
    if (this.all.length + this.choices.length >= COLLECTED_MAX) {
      this.areAll = false;
      return;
    }
    switch (node.kind) {
      case "always":
        return;
      case "never":
        this.isImpossible = true;
        return;
      case "and":
        for (const each of node.filters) this.add(each, element);
        return;
      case "nor":
        for (const filter of node.filters) this.add({ kind: "not", filter }, element);
        return;
      case "or":
        return this.#addChoice(node, element);
      case "elementDocument":
      case "elementValue":
        this.areAll = false;
        // Skip an $elemMatch on a directly nested array (an empty path), because its elements have
        // no index keys.
        if (node.path !== "") this.add(node.filter, { path: pathIn(element, node.path) });
        return;
      case "expression":
        this.areAll = false;
        if (this.#context === undefined) return;
        return this.add(filterImpliedByExpression(node.expression, this.#context), element);
      case "text":
      case "geo":
        return this.#addSearch(node, element);
      default:
        if (node.kind === "not" && node.filter.kind === "not") {
          return this.add(node.filter.filter, element);
        }
        if (!this.#addCondition(node, element)) this.areAll = false;
    }
  }

  #addSearch(node: FilterNode & { kind: "text" | "geo" }, element?: ElemMatchScope): void {
    this.areAll = false;
    if (element === undefined) this.searches.push(node);
    // Skip paths with numeric components. They could select an element of a nested array, which the
    // full path does not reach.
    else if (node.kind === "geo" && !/(?:^|\.)\d/.test(pathIn(element, node.path))) {
      this.searches.push({ ...node, path: pathIn(element, node.path) });
    }
  }

  #addChoice(node: FilterNode & { kind: "and" | "or" | "nor" }, element?: ElemMatchScope): void {
    const [first] = node.filters;
    if (first !== undefined && node.filters.length === 1) this.add(first, element);
    else if (!this.#addCondition(node, element)) {
      this.choices.push({ branches: node.filters, element });
    }
  }

  #addCondition(node: FilterNode, element: ElemMatchScope | undefined): boolean {
    const path = onlyPathOf(node);
    if (path !== undefined) this.all.push({ path: pathIn(element, path), node, element });
    return path !== undefined;
  }
}

/** Returns the path that all leaves of the node share, provided that each tests a single value. */
function onlyPathOf(node: FilterNode): string | undefined {
  switch (node.kind) {
    case "compare":
    case "in":
    case "regex":
    case "exists":
    case "type":
    case "mod":
    case "bits":
      return node.path;
    case "not":
      return onlyPathOf(node.filter);
    case "and":
    case "or": {
      const paths = node.filters.map(onlyPathOf);
      return paths.every((path) => path === paths[0]) ? paths[0] : undefined;
    }
    default:
      return undefined;
  }
}

function pathIn(element: ElemMatchScope | undefined, path: string): string {
  if (element === undefined) return path;
  return path === "" ? element.path : `${element.path}.${path}`;
}
