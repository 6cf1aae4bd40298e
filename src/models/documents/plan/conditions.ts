/** What a filter demands of every document, path by path. */
import type { FilterNode } from "../../../mql/filter/filter-node.ts";
import type { QueryContext } from "../../../mql/query-context.ts";
import { impliedByExpression } from "./expression-conditions.ts";
import type { KeyRanges } from "./key-ranges.ts";

/** Further conditions and choices are only checked on the documents. */
const COLLECTED_MAX = 100;

/** An $elemMatch: the conditions in it hold for the same element of the array at its path. */
export interface ElementScope {
  readonly path: string;
}

export interface Condition {
  readonly path: string;
  /** All its leaves are on the path. */
  readonly node: FilterNode;
  /** The innermost $elemMatch around it. */
  readonly element: ElementScope | undefined;
  /** Its ranges in fields without and with arrays, once they were needed. */
  scalarKeys?: KeyRanges | undefined;
  elementKeys?: KeyRanges | undefined;
}

/** An "or": one of its branches holds. */
export interface Choice {
  readonly branches: readonly FilterNode[];
  readonly element: ElementScope | undefined;
}

export interface Conditions {
  readonly all: readonly Condition[];
  readonly choices: readonly Choice[];
  /** $text and geo conditions, with their whole paths. */
  readonly searches: readonly FilterNode[];
  /** The conditions and choices say all that the filter says. */
  readonly areAll: boolean;
  /** No document can match. */
  readonly isImpossible: boolean;
}

export interface ConditionsOptions {
  /** For the constants in $expr; without it, $expr demands nothing. */
  readonly context?: QueryContext | undefined;
  /** The filter is a branch of a choice in this scope. */
  readonly element?: ElementScope | undefined;
}

export function conditionsOf(filter: FilterNode, options: ConditionsOptions = {}): Conditions {
  const collector = new Collector(options.context);
  collector.add(filter, options.element);
  return collector;
}

class Collector implements Conditions {
  readonly all: Condition[] = [];
  readonly choices: Choice[] = [];
  readonly searches: FilterNode[] = [];
  areAll = true;
  isImpossible = false;
  readonly #context: QueryContext | undefined;

  constructor(context: QueryContext | undefined) {
    this.#context = context;
  }

  add(node: FilterNode, element: ElementScope | undefined): void {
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
        // The elements of an array in an array have no keys.
        if (node.path !== "") this.add(node.filter, { path: pathIn(element, node.path) });
        return;
      case "expression":
        this.areAll = false;
        if (this.#context === undefined) return;
        return this.add(impliedByExpression(node.expression, this.#context), element);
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

  #addSearch(node: FilterNode & { kind: "text" | "geo" }, element?: ElementScope): void {
    this.areAll = false;
    if (element === undefined) this.searches.push(node);
    // A number could name an element of an array in an array, which the whole path does not reach.
    else if (node.kind === "geo" && !/(?:^|\.)\d/.test(pathIn(element, node.path))) {
      this.searches.push({ ...node, path: pathIn(element, node.path) });
    }
  }

  #addChoice(node: FilterNode & { kind: "and" | "or" | "nor" }, element?: ElementScope): void {
    const [first] = node.filters;
    if (first !== undefined && node.filters.length === 1) this.add(first, element);
    else if (!this.#addCondition(node, element)) {
      this.choices.push({ branches: node.filters, element });
    }
  }

  #addCondition(node: FilterNode, element: ElementScope | undefined): boolean {
    const path = onlyPathOf(node);
    if (path !== undefined) this.all.push({ path: pathIn(element, path), node, element });
    return path !== undefined;
  }
}

/** The path of all leaves, if they have the same one and test a single value. */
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

function pathIn(element: ElementScope | undefined, path: string): string {
  if (element === undefined) return path;
  return path === "" ? element.path : `${element.path}.${path}`;
}
