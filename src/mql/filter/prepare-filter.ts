/**
 * Does the slow parts of compiling a large filter in steps: parsing its branches, compiling its
 * patterns, and validating its expressions, schemas and shapes. The results are cached as long as the
 * filter's objects live, so compileFilter() needs no second implementation that can pause.
 */
import { isDocumentOrArray } from "../../bson/compare.ts";
import { BsonRegex, isArray, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { preparePattern } from "../pattern.ts";
import { shouldYieldAfter, shouldYieldToEventLoop } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import { nodesIn } from "./filter-node.ts";
import type { FilterNode } from "./filter-node.ts";
import { checkQueryGeometriesInSteps, geometryOperandsOf } from "./geo/check-geometry.ts";
import { checkVertexAndRingLimits } from "./geo/check-shape-sizes.ts";
import { parseQueryGeometryInSteps } from "./geo/geometry.ts";
import { parseFilterInSteps } from "./parse-filter.ts";
import { EXPRESSION_WORK, prepareExpression } from "./prepared-expressions.ts";
import { compileSchemaInSteps, prepareSchema } from "./schema/schema-test.ts";

/** A filter with this many values takes 10 to 30 ms to compile and plan. */
const LARGE_FILTER_VALUES = 8_000;
/** A pattern counts as this many values. */
const PATTERN_VALUES = 20;
/** A branch of $or counts as this many more, because each one is planned. */
const BRANCH_VALUES = 16;

/** Returns whether the filters are large together. */
export function areLargeFilters(filters: readonly BsonDocument[]): boolean {
  let left = LARGE_FILTER_VALUES;
  for (const filter of filters) if (left > 0) left = remainderAfter(filter, left);
  return left <= 0;
}

/** Works like areLargeFilters(), for a filter that is already parsed. */
export function isLargeFilterNode(root: FilterNode): boolean {
  let left = LARGE_FILTER_VALUES;
  for (const node of nodesIn(root)) {
    if (node.kind === "in") left -= node.values.length + PATTERN_VALUES * node.regexes.length;
    else if (node.kind === "geo") left = remainderAfter(node.shape, left);
    else if (node.kind === "schema") left = remainderAfterSchema(node.schema, left);
    else if (node.kind === "or") left -= BRANCH_VALUES * node.filters.length;
    else left -= node.kind === "regex" ? PATTERN_VALUES : 1;
    if (left <= 0) return true;
  }
  return false;
}

/** Subtracts the number of values from `allowed`, and stops counting at zero. */
function remainderAfter(value: BsonValue, allowed: number): number {
  if (typeof value !== "object") return allowed - 1;
  if (!isDocumentOrArray(value)) return allowed - (value instanceof BsonRegex ? PATTERN_VALUES : 1);
  let left = allowed - (isDocument(value) && value.has("$regex") ? PATTERN_VALUES : 1);
  const branches = isDocument(value) ? value.get("$or") : undefined;
  const schema = isDocument(value) ? value.get("$jsonSchema") : undefined;
  if (schema !== undefined) left = remainderAfterSchema(schema, left);
  if (isArray(branches)) left -= BRANCH_VALUES * branches.length;
  for (const each of value.values()) {
    if (left <= 0) break;
    left = remainderAfter(each, left);
  }
  return left;
}

/** Works like remainderAfter() for a schema, whose patterns are strings. */
function remainderAfterSchema(value: BsonValue, allowed: number): number {
  if (!isDocumentOrArray(value)) return allowed - 1;
  let left = allowed - (isDocument(value) && value.has("pattern") ? PATTERN_VALUES : 1);
  const names = isDocument(value) ? value.get("patternProperties") : undefined;
  if (isDocument(names)) left -= PATTERN_VALUES * names.size;
  for (const each of value.values()) {
    if (left <= 0) break;
    left = remainderAfterSchema(each, left);
  }
  return left;
}

interface PreparationOptions {
  /** The names that `let` defines for the filter. */
  readonly variables?: readonly string[];
  /** Whether schemas are also compiled now, instead of on use. */
  readonly compilesSchemas?: boolean;
}

/**
 * Returns the parsed filter, or throws if it is not valid. Shapes are only validated with
 * `checksShapes`, because a query on a bucket that does not exist accepts more of them.
 */
export function* prepareFilter(
  filter: BsonDocument | FilterNode,
  checksShapes: boolean,
  { variables = [], compilesSchemas = false }: PreparationOptions = {},
): Pausable<FilterNode> {
  const root = "kind" in filter ? filter : yield* parseFilterInSteps(filter);
  const shapes: BsonDocument[] = [];
  for (const node of nodesIn(root)) {
    if (node.kind === "geo") shapes.push(node.shape);
    if (node.kind === "schema")
      yield* compilesSchemas ? compileSchemaInSteps(node.schema) : prepareSchema(node.schema);
    if (node.kind === "expression") {
      prepareExpression(node, variables);
      if (shouldYieldAfter(EXPRESSION_WORK)) yield;
    }
    if (node.kind !== "regex" && node.kind !== "in") continue;
    for (const regex of node.kind === "in" ? node.regexes : [node.regex]) {
      preparePattern(regex);
      if (shouldYieldToEventLoop()) yield;
    }
  }
  if (checksShapes) {
    checkVertexAndRingLimits(shapes);
    yield* checkQueryGeometriesInSteps(shapes);
  } else for (const value of geometryOperandsOf(shapes)) yield* parseQueryGeometryInSteps(value);
  return root;
}
