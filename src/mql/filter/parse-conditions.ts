/** Parses a filter's operators for one field, such as { $gt: 5, $lt: 8 }. */
import { getOrCreate } from "../../base/maps.ts";
import type { CronosError } from "../../base/errors.ts";
import {
  BsonRegex,
  Decimal128,
  Double,
  isArray,
  isDocument,
  isNumeric,
  undefinedValue,
} from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import { toDouble } from "../../bson/arithmetic.ts";
import { decimalToDouble } from "../../bson/decimal.ts";
import { mqlError } from "../mql-error.ts";
import { truncateToInt64 } from "../whole-number.ts";
import type { CompareOperator, FilterNode } from "./filter-node.ts";
import { parseBitPositions, parseTypeCodes, parseNonNegativeInt } from "./parse-arguments.ts";

/** Creates the error for an invalid operator argument. */
export function operatorError(operator: string, message: string): CronosError {
  return mqlError("BadValue", message, { details: { operator } });
}

/**
 * Parses the argument of $elemMatch. The caller supplies this function because the argument can
 * contain whole filters.
 */
export type ElemMatchParser = (path: string, value: BsonValue) => FilterNode;

interface Condition {
  readonly path: string;
  readonly operator: string;
  readonly value: BsonValue;
  /** All conditions of the field. */
  readonly given: BsonDocument;
  readonly parseElement: ElemMatchParser;
}

export function parseConditions(
  path: string,
  given: BsonDocument,
  parseElement: ElemMatchParser,
): FilterNode[] {
  const [first = ""] = given.keys();
  if (nearOperators.has(first)) return [{ kind: "geo", path, shape: given }];
  const nodes: FilterNode[] = [];
  for (const [operator, value] of given) {
    const parse = conditions.get(operator);
    if (parse === undefined) throw operatorError(operator, unknownOperator(operator));
    nodes.push(parse({ path, operator, value, given, parseElement }));
  }
  return nodes;
}

/** Combines nodes with AND, omitting nodes that always match. */
export function combineNodesWithAnd(nodes: readonly FilterNode[]): FilterNode {
  const filters = nodes.filter(({ kind }) => kind !== "always");
  const [first] = filters;
  if (first === undefined) return { kind: "always" };
  return filters.length === 1 ? first : { kind: "and", filters };
}

function unknownOperator(operator: string): string {
  if (operator === "$where") return "$where cannot be applied to a field";
  return `unknown operator: ${operator}`;
}

export function createComparisonNode(
  path: string,
  operator: CompareOperator,
  value: BsonValue,
): FilterNode {
  if (value === undefinedValue) throw operatorError(`$${operator}`, "cannot compare to undefined");
  return { kind: "compare", path, operator, value };
}

const nearOperators = new Set(["$near", "$nearSphere", "$geoNear"]);

type ParseCondition = (condition: Condition) => FilterNode;

function range(operator: CompareOperator): ParseCondition {
  return ({ path, value }) => {
    if (value instanceof BsonRegex) {
      throw operatorError(
        `$${operator}`,
        `Can't have RegEx as arg to predicate over field '${path}'.`,
      );
    }
    return createComparisonNode(path, operator, value);
  };
}

function near({ operator }: Condition): FilterNode {
  throw operatorError(operator, `${operator} must be first among the conditions of its field`);
}

function shape({ path, operator, value }: Condition): FilterNode {
  return { kind: "geo", path, shape: new Map([[operator, value]]) };
}

function bits(operator: Extract<FilterNode, { kind: "bits" }>["operator"]): ParseCondition {
  return ({ path, operator: name, value }) => {
    return { kind: "bits", path, operator, positions: parseBitPositions(path, name, value) };
  };
}

const conditions: ReadonlyMap<string, ParseCondition> = new Map<string, ParseCondition>([
  ["$eq", ({ path, value }) => createComparisonNode(path, "eq", value)],
  ["$gt", range("gt")],
  ["$gte", range("gte")],
  ["$lt", range("lt")],
  ["$lte", range("lte")],
  ["$ne", notEqual],
  ["$in", parseIn],
  ["$nin", (condition) => ({ kind: "not", filter: parseIn(condition) })],
  ["$not", negation],
  ["$exists", existence],
  ["$type", ({ path, value }) => ({ kind: "type", path, types: parseTypeCodes(path, value) })],
  [
    "$size",
    ({ path, value }) => ({ kind: "size", path, size: parseNonNegativeInt("$size", value) }),
  ],
  ["$mod", modulo],
  ["$regex", regex],
  ["$options", options],
  ["$all", all],
  ["$elemMatch", ({ path, value, parseElement }) => parseElement(path, value)],
  ["$bitsAllSet", bits("allSet")],
  ["$bitsAllClear", bits("allClear")],
  ["$bitsAnySet", bits("anySet")],
  ["$bitsAnyClear", bits("anyClear")],
  ["$geoWithin", shape],
  ["$within", shape],
  ["$geoIntersects", shape],
  ["$near", near],
  ["$nearSphere", near],
  ["$geoNear", near],
  ["$comment", () => ({ kind: "always" })],
]);

function notEqual({ path, value }: Condition): FilterNode {
  if (value instanceof BsonRegex) throw operatorError("$ne", "Can't have regex as arg to $ne.");
  return { kind: "not", filter: createComparisonNode(path, "eq", value) };
}

interface InList {
  readonly values: readonly BsonValue[];
  readonly regexes: readonly BsonRegex[];
}

/** A pipeline parses the filter of a $match five times, and parsing cannot pause. */
const knownInLists = new WeakMap<readonly BsonValue[], InList>();
const REMEMBERED_VALUES_MIN = 1_000;

function parseIn({ path, operator, value }: Condition): FilterNode {
  if (!isArray(value)) throw operatorError(operator, `${operator} needs an array`);
  const { values, regexes } =
    value.length < REMEMBERED_VALUES_MIN
      ? parseInList(operator, value)
      : getOrCreate(knownInLists, value, () => parseInList(operator, value));
  return { kind: "in", path, values, regexes };
}

function parseInList(operator: string, list: readonly BsonValue[]): InList {
  const values: BsonValue[] = [];
  const regexes: BsonRegex[] = [];
  for (const each of list) {
    if (isOperators(each)) throw operatorError(operator, "cannot nest $ under $in");
    if (each === undefinedValue) {
      throw operatorError(operator, "InMatchExpression equality cannot be undefined");
    }
    if (each instanceof BsonRegex) regexes.push(each);
    else values.push(each);
  }
  return { values, regexes };
}

function isOperators(value: BsonValue): boolean {
  if (!isDocument(value)) return false;
  const [first = ""] = value.keys();
  return first.startsWith("$") && !(value.has("$ref") && value.has("$id"));
}

function negation({ path, value, parseElement }: Condition): FilterNode {
  if (value instanceof BsonRegex) {
    return { kind: "not", filter: { kind: "regex", path, regex: value } };
  }
  if (!isDocument(value)) throw operatorError("$not", "$not needs a regex or a document");
  if (value.size === 0) throw operatorError("$not", "$not cannot be empty");
  return { kind: "not", filter: combineNodesWithAnd(parseConditions(path, value, parseElement)) };
}

function existence({ path, value }: Condition): FilterNode {
  const exists: FilterNode = { kind: "exists", path };
  return isTruthy(value) ? exists : { kind: "not", filter: exists };
}

/** Returns false for 0, false, null and undefined, and true for everything else. */
export function isTruthy(value: BsonValue | undefined): boolean {
  if (value === undefined || value === null || value === undefinedValue) return false;
  if (value instanceof Double) return value.value !== 0;
  if (value instanceof Decimal128) return decimalToDouble(value) !== 0;
  return value !== false && value !== 0 && value !== 0n;
}

/** MongoDB converts the double 2^63, which is just above the int64 range, to this value. */
const INT64_MIN = -(2n ** 63n);

function modulo({ path, value }: Condition): FilterNode {
  if (!isArray(value)) throw operatorError("$mod", "malformed mod, needs to be an array");
  if (value.length < 2) throw operatorError("$mod", "malformed mod, not enough elements");
  if (value.length > 2) throw operatorError("$mod", "malformed mod, too many elements");
  const [by, rest] = ["divisor", "remainder"].map((name, at) => {
    const part = value[at] as BsonValue;
    if (!isNumeric(part)) throw operatorError("$mod", `malformed mod, ${name} not a number`);
    const whole = toDouble(part) === 2 ** 63 ? INT64_MIN : truncateToInt64(part);
    if (whole !== undefined) return whole;
    const reason = Number.isFinite(toDouble(part))
      ? "Out of bounds coercing to integral value"
      : "Unable to coerce NaN/Inf to integral type";
    throw operatorError(
      "$mod",
      `malformed mod, ${name} value is invalid :: caused by :: ${reason}`,
    );
  }) as [bigint, bigint];
  if (by === 0n) throw operatorError("$mod", "divisor cannot be 0");
  return { kind: "mod", path, by, rest };
}

/** Parses $regex together with its sibling $options. */
function regex({ path, value, given }: Condition): FilterNode {
  const letters = given.get("$options");
  if (letters !== undefined && typeof letters !== "string") {
    throw operatorError("$options", "$options has to be a string");
  }
  if (typeof value === "string") {
    return { kind: "regex", path, regex: new BsonRegex(value, sorted(letters ?? "")) };
  }
  if (!(value instanceof BsonRegex)) throw operatorError("$regex", "$regex has to be a string");
  if (letters !== undefined && value.options !== "") {
    throw mqlError(51075, "options set in both $regex and $options", {
      details: { operator: "$options" },
    });
  }
  const chosen = sorted(letters ?? value.options);
  return { kind: "regex", path, regex: new BsonRegex(value.pattern, chosen) };
}

function sorted(letters: string): string {
  return [...letters].sort().join("");
}

function options({ given }: Condition): FilterNode {
  if (given.has("$regex")) return { kind: "always" };
  throw operatorError("$options", "$options needs a $regex");
}

function all({ path, value, parseElement }: Condition): FilterNode {
  if (!isArray(value)) throw operatorError("$all", "$all needs an array");
  if (value.length === 0) return { kind: "never" };
  const areElements = elementFilter(value[0]) !== undefined;
  const filters = value.map((each): FilterNode => {
    const element = elementFilter(each);
    if (areElements) {
      if (element !== undefined) return parseElement(path, element);
      throw operatorError("$all", "$all/$elemMatch has to be consistent");
    }
    if (each instanceof BsonRegex) return { kind: "regex", path, regex: each };
    // Reject only known operators inside $all. MongoDB treats an unknown operator as a plain value
    // here, and Parse Server relies on that.
    const [first = ""] = isDocument(each) ? each.keys() : [];
    if (conditions.has(first)) throw operatorError("$all", "no $ expressions in $all");
    return createComparisonNode(path, "eq", each);
  });
  return { kind: "and", filters };
}

/** Returns the argument of { $elemMatch: … }, or undefined for any other value. */
function elementFilter(value: BsonValue | undefined): BsonValue | undefined {
  if (!isDocument(value)) return undefined;
  const [first] = value;
  return first?.[0] === "$elemMatch" ? first[1] : undefined;
}
