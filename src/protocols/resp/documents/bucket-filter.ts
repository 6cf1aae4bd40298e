/**
 * Translates BUCKET filters to MongoDB filters. BUCKET differs as follows:
 *
 *   _id                       24 hexadecimal digits are an ObjectId, except with $type: "string"
 *   $not                      may wrap a whole filter
 *   $and, $or, $nor           may be empty
 *   $all                      matches arrays only
 *   $gt, $gte, $lt, $lte      match nothing with a boolean operand; a null operand is an error
 *   {field: {}}               is an error; {field: {$eq: {}}} finds empty documents
 */
import { BsonRegex, bsonTypes, isArray, isDocument, isInt32 } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { ReplyError } from "../reply-error.ts";
import { coerceObjectId } from "./document-forms.ts";
import { expandFilterToOrBranches, isScalarElementFilter } from "./element-filter.ts";

/** The top-level operators that need no translation. */
const plainOperators = new Set(["$expr", "$jsonSchema", "$text", "$comment", "$where"]);

/** The field operators whose operands need no translation. */
const plainFieldOperators = new Set([
  "$type",
  "$mod",
  "$bitsAllSet",
  "$bitsAllClear",
  "$bitsAnySet",
  "$bitsAnyClear",
  "$geoWithin",
  "$geoIntersects",
  "$near",
  "$nearSphere",
  "$comment",
]);

const regexOptions = "imsux";
const matchesNothing: BsonDocument = new Map([["$in", []]]);

export function invalidFilterError(message: string): ReplyError {
  return new ReplyError(`ERR BQL parse error: ${message}`);
}

/** Translates a BUCKET filter to the MongoDB filter that the engine expects. */
export function translateBucketFilter(query: BsonDocument): BsonDocument {
  return translated(query, true);
}

/** Translates a filter. `hasId` is true for stored documents, and false for array elements. */
function translated(query: BsonDocument, hasId: boolean): BsonDocument {
  const filter = new Map<string, BsonValue>();
  const more: BsonDocument[] = [];
  for (const [name, value] of query) {
    if (!name.startsWith("$")) {
      const whole = withoutLogic(name, value);
      if (whole === undefined) filter.set(name, conditionOf(name, value, hasId));
      else more.push(translated(whole, hasId));
    } else if (name === "$not") {
      more.push(new Map([["$nor", [translated(nested(name, value), hasId)]]]));
    } else if (isLogical(name)) {
      const filters = listed(name, value).map((each) => translated(nested(name, each), hasId));
      if (filters.length > 0) filter.set(name, filters);
      else if (name === "$or") more.push(new Map([["$nor", [new Map()]]]));
    } else if (plainOperators.has(name)) {
      filter.set(name, value);
    } else {
      throw invalidFilterError(`Unknown operator: ${name}`);
    }
  }
  if (more.length === 0) return filter;
  const and = filter.get("$and");
  return filter.set("$and", isArray(and) ? [...and, ...more] : more);
}

/**
 * Moves $and, $or and $nor out of an $elemMatch on scalar values. Returns the equivalent filter, or
 * undefined if no rewrite is needed.
 */
function withoutLogic(path: string, condition: BsonValue): BsonDocument | undefined {
  if (!isDocument(condition)) return undefined;
  const rest = new Map(condition);
  const all: BsonDocument[] = [];
  const inner = condition.get("$elemMatch");
  if (isDocument(inner) && isScalarElementFilter(inner) && [...inner.keys()].some(isLogical)) {
    const parts = expandFilterToOrBranches(inner);
    const either = parts.map((part) => new Map([[path, new Map([["$elemMatch", part]])]]));
    all.push(new Map([["$or", either]]));
    rest.delete("$elemMatch");
  }
  const not = condition.get("$not");
  const negated = not === undefined ? undefined : withoutLogic(path, not);
  if (negated !== undefined) {
    all.push(new Map([["$nor", [negated]]]));
    rest.delete("$not");
  }
  if (all.length === 0) return undefined;
  return new Map([["$and", rest.size === 0 ? all : [...all, new Map([[path, rest]])]]]);
}

function isLogical(name: string): boolean {
  return name === "$and" || name === "$or" || name === "$nor";
}

function nested(name: string, value: BsonValue): BsonDocument {
  if (isDocument(value)) return value;
  throw invalidFilterError(`${name} expects a filter`);
}

function listed(name: string, value: BsonValue): BsonArray {
  if (isArray(value)) return value;
  throw invalidFilterError(`${name} expects an array`);
}

/** Translates the condition on a field, which is a literal value or a document of operators. */
function conditionOf(path: string, value: BsonValue, hasId: boolean): BsonValue {
  const isId = hasId && path === "_id";
  if (!isDocument(value)) return isId ? coerceObjectId(value) : value;
  const [first] = value.keys();
  if (first === undefined) {
    throw invalidFilterError(`Empty selector operator document for: ${path}`);
  }
  return isQueryOperatorName(first) ? operatorsOf(path, value, isId) : value;
}

/** Whether `name` is an operator. $ref, $id and $db are not: they are the fields of a DBRef. */
export function isQueryOperatorName(name: string): boolean {
  return name.startsWith("$") && !/^\$(?:ref|id|db)$/.test(name);
}

function operatorsOf(path: string, operators: BsonDocument, isId: boolean): BsonDocument {
  const condition = new Map<string, BsonValue>();
  const isObjectId = isId && !isStringType(operators.get("$type"));
  let isNever = false;
  for (const [name, value] of operators) {
    isNever ||= isRange(name) && typeof value === "boolean";
    condition.set(name, operandOf({ path, name, value, isId: isObjectId }));
  }
  checkRegex(operators);
  if (isNever) return matchesNothing;
  const isAll = condition.has("$all") && !path.includes(".");
  if (isAll && !condition.has("$type")) condition.set("$type", "array");
  return condition;
}

/**
 * Whether a $type operand selects strings. Other protocols can store a hexadecimal string as _id.
 */
function isStringType(type: BsonValue | undefined): boolean {
  return type === "string" || type === bsonTypes.string;
}

function isRange(name: string): boolean {
  return /^\$[gl]te?$/.test(name);
}

interface Operation {
  readonly path: string;
  readonly name: string;
  readonly value: BsonValue;
  readonly isId: boolean;
}

function operandOf({ path, name, value, isId }: Operation): BsonValue {
  switch (name) {
    case "$eq":
    case "$ne":
    case "$gt":
    case "$gte":
    case "$lt":
    case "$lte":
      if (value === null && isRange(name)) {
        throw invalidFilterError(`${name} operator does not support null values`);
      }
      return isId ? coerceObjectId(value) : value;
    case "$in":
    case "$nin":
    case "$all":
      return isId ? listed(name, value).map(coerceObjectId) : listed(name, value);
    case "$size":
      if (typeof value === "number" && isInt32(value)) return value;
      throw invalidFilterError("$size expects an integer");
    case "$exists":
      if (typeof value === "boolean") return value;
      throw invalidFilterError("$exists expects a boolean");
    case "$elemMatch":
      return elementFilterOf(path, nested(name, value));
    case "$not":
      return value instanceof BsonRegex ? value : conditionOf(path, nested(name, value), isId);
    case "$regex":
    case "$options":
      return value;
    default:
      if (plainFieldOperators.has(name)) return value;
      throw invalidFilterError(`Unknown selector operator: ${name}`);
  }
}

/**
 * Translates the operand of $elemMatch: operators for scalar elements, or a filter for documents.
 */
function elementFilterOf(path: string, filter: BsonDocument): BsonDocument {
  const [first] = filter.keys();
  const isValue = first !== undefined && isQueryOperatorName(first) && !isLogical(first);
  return isValue ? operatorsOf(path, filter, false) : translated(filter, false);
}

function checkRegex(operators: BsonDocument): void {
  const pattern = operators.get("$regex");
  const options = operators.get("$options");
  if (options !== undefined) {
    if (pattern === undefined) throw invalidFilterError("$options requires $regex");
    if (typeof options !== "string") throw invalidFilterError("$options expects a string");
    const unknown = [...options].find((letter) => !regexOptions.includes(letter));
    if (unknown !== undefined) throw invalidFilterError(`Unsupported $regex option: ${unknown}`);
  }
  if (pattern === undefined || typeof pattern === "string") return;
  if (pattern instanceof BsonRegex) return;
  throw invalidFilterError("$regex expects a string pattern or a regular expression");
}
