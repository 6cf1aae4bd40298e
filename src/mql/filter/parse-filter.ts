/**
 * Parses filter documents into a tree of nodes. This file handles fields and top-level operators
 * such as $and, $or and $nor.
 */
import { toDouble } from "../../bson/arithmetic.ts";
import { BsonRegex, Code, isArray, isDocument, isNumeric } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { shouldYieldAfter } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import type { FilterNode } from "./filter-node.ts";
import {
  createComparisonNode,
  combineNodesWithAnd,
  parseConditions,
  operatorError,
} from "./parse-conditions.ts";

/** The position of a filter. Some operators are allowed only on the top-level document. */
export interface FilterNesting {
  readonly isTop: boolean;
  /** Whether the document may be a DBRef even at the top, as an element that $pull tests. */
  readonly isElement?: boolean;
}

/** The cost of parsing a condition, in `cpuWorkMeter` units. */
const CONDITION_WORK = 20;

/** The results of parseFilterInSteps(). A request parses its filter several times. */
const parsedFilters = new WeakMap<BsonDocument, FilterNode>();

/** Parses a top-level filter branch by branch, and keeps the results for parseFilter(). */
export function* parseFilterInSteps(filter: BsonDocument): Pausable<FilterNode> {
  for (const [name, value] of filter) {
    if (!Object.hasOwn(lists, name) || !isArray(value)) continue;
    for (const branch of value) if (isDocument(branch)) yield* parseFilterInSteps(branch);
  }
  const node = parseFilter(filter);
  parsedFilters.set(filter, node);
  if (shouldYieldAfter(CONDITION_WORK * filter.size)) yield;
  return node;
}

export function isFilterPrepared(filter: BsonDocument): boolean {
  return parsedFilters.has(filter);
}

/** Throws an mqlError for a filter that is not valid. */
export function parseFilter(
  filter: BsonDocument,
  nesting: FilterNesting = { isTop: true },
): FilterNode {
  const parsed = nesting.isTop ? parsedFilters.get(filter) : undefined;
  if (parsed !== undefined) return parsed;
  const nodes: FilterNode[] = [];
  for (const [name, value] of filter) {
    const node = name.startsWith("$")
      ? parseOperator(name, value, nesting)
      : parseField(name, value);
    nodes.push(node);
  }
  return combineNodesWithAnd(nodes);
}

function parseField(path: string, value: BsonValue): FilterNode {
  if (value instanceof BsonRegex) return { kind: "regex", path, regex: value };
  if (!isOperatorDocument(value)) return createComparisonNode(path, "eq", value);
  return combineNodesWithAnd(parseConditions(path, value, parseElement));
}

/**
 * Returns whether a value is a document of operators. A DBRef ($ref, $id) counts as a plain value.
 */
export function isOperatorDocument(value: BsonValue): value is BsonDocument {
  if (!isDocument(value)) return false;
  const [first] = value.keys();
  if (first === undefined || !first.startsWith("$")) return false;
  return !(value.has("$ref") && value.has("$id"));
}

const references = new Set(["$ref", "$id", "$db"]);
const lists = { $and: "and", $or: "or", $nor: "nor" } as const;

function parseOperator(name: string, value: BsonValue, nesting: FilterNesting): FilterNode {
  switch (name) {
    case "$and":
    case "$or":
    case "$nor":
      return { kind: lists[name], filters: parseList(name, value, nesting) };
    case "$comment":
      return { kind: "always" };
    case "$expr":
      if (!nesting.isTop)
        throw operatorError(name, "$expr can only be applied to the top-level document");
      return { kind: "expression", expression: value };
    case "$sampleRate":
      return sampleNode(value);
    case "$jsonSchema":
      if (!isDocument(value)) {
        throw mqlError("TypeMismatch", "$jsonSchema must be an object", {
          details: { operator: name },
        });
      }
      return { kind: "schema", schema: value };
    case "$alwaysTrue":
    case "$alwaysFalse":
      return { kind: name === "$alwaysTrue" ? "always" : "never" };
    case "$text":
      if (!nesting.isTop)
        throw operatorError(name, "$text can only be applied to the top-level document");
      if (!isDocument(value)) throw operatorError(name, "$text expects an object");
      return { kind: "text", search: value };
    case "$where":
      if (!nesting.isTop)
        throw operatorError(name, "$where can only be applied to the top-level document");
      if (value instanceof Code) return { kind: "script", script: value.code };
      if (typeof value === "string") return { kind: "script", script: value };
      throw operatorError(name, "$where got bad type");
    default:
      if (references.has(name) && (!nesting.isTop || nesting.isElement === true))
        return createComparisonNode(name, "eq", value);
      throw operatorError(
        name,
        `unknown top level operator: ${name}. If you have a field name that starts with a '$' ` +
          "symbol, consider using $getField or $setField.",
      );
  }
}

function parseList(name: string, value: BsonValue, nesting: FilterNesting): readonly FilterNode[] {
  if (!isArray(value)) throw operatorError(name, `${name} must be an array`);
  if (value.length === 0) throw operatorError(name, "$and/$or/$nor must be a nonempty array");
  return value.map((each) => {
    if (!isDocument(each))
      throw operatorError(name, "$or/$and/$nor entries need to be full objects");
    return parseFilter(each, nesting);
  });
}

/** Parses $sampleRate, which matches a random fraction of the documents. */
function sampleNode(value: BsonValue): FilterNode {
  if (!isNumeric(value)) {
    throw operatorError("$sampleRate", "argument to $sampleRate must be a number");
  }
  const rate = toDouble(value);
  if (!(rate >= 0 && rate <= 1)) {
    throw operatorError("$sampleRate", "numeric argument to $sampleRate must be in [0, 1]");
  }
  return {
    kind: "expression",
    expression: new Map([["$lt", [new Map([["$rand", new Map()]]), rate]]]),
  };
}

/**
 * The operators that apply to a whole document. An $elemMatch that starts with one of them is a
 * filter on documents.
 */
const documentOperators = new Set([
  ...Object.keys(lists),
  ...references,
  "$comment",
  "$expr",
  "$jsonSchema",
  "$sampleRate",
  "$text",
  "$where",
  "$alwaysTrue",
  "$alwaysFalse",
]);

/** Parses the argument of $elemMatch. */
function parseElement(path: string, value: BsonValue): FilterNode {
  if (!isDocument(value)) throw operatorError("$elemMatch", "$elemMatch needs an Object");
  const [first = ""] = value.keys();
  if (first.startsWith("$") && !documentOperators.has(first)) {
    const filter = combineNodesWithAnd(parseConditions("", value, parseElement));
    return { kind: "elementValue", path, filter };
  }
  return { kind: "elementDocument", path, filter: parseFilter(value, { isTop: false }) };
}
