/**
 * Rewrites $and, $or, $nor and $not inside an $elemMatch on scalar elements:
 *
 *   {tags: {$elemMatch: {$or: [{$eq: "bug"}, {$gte: "x"}]}}}
 *
 * MongoDB allows only field operators there. So the condition is expanded to a list of alternatives
 * (disjunctive normal form), and each alternative gets its own $elemMatch.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { ReplyError } from "../reply-error.ts";

const PARTS_MAX = 100;
const logical: ReadonlySet<string> = new Set(["$and", "$or", "$nor"]);

/** Whether the filter tests the array elements themselves rather than their fields. */
export function isScalarElementFilter(filter: BsonValue): boolean {
  if (!isDocument(filter)) return false;
  const [first] = filter;
  if (first === undefined) return false;
  const [name, value] = first;
  if (logical.has(name))
    return isArray(value) && value.length > 0 && value.every(isScalarElementFilter);
  return name.startsWith("$") && !/^\$(?:ref|id|db|expr|comment)$/.test(name);
}

/**
 * Expands a filter to operator documents. An element matches the filter if it matches any of them.
 */
export function expandFilterToOrBranches(filter: BsonDocument): readonly BsonDocument[] {
  let parts: readonly BsonDocument[] = [new Map()];
  for (const [name, value] of filter) {
    const own = logical.has(name) ? combined(name, value as BsonArray) : [new Map([[name, value]])];
    parts = everyPair(parts, own);
  }
  return parts;
}

function combined(name: string, filters: BsonArray): readonly BsonDocument[] {
  const all = filters.filter(isDocument).map(expandFilterToOrBranches);
  if (name === "$or") return all.flat();
  const parts = name === "$and" ? all : all.flat().map((each) => [negated(each)]);
  return parts.reduce<readonly BsonDocument[]>((a, b) => everyPair(a, b), [new Map()]);
}

function everyPair(
  first: readonly BsonDocument[],
  second: readonly BsonDocument[],
): readonly BsonDocument[] {
  if (first.length * second.length > PARTS_MAX) throw tooComplex();
  return first.flatMap((a) => second.map((b) => both(a, b)));
}

function tooComplex(): ReplyError {
  return new ReplyError("ERR BQL parse error: The conditions in $elemMatch are too complex");
}

/**
 * Combines two operator documents with AND. If both use the same operator, one document is wrapped
 * in a double $not to avoid a duplicate key.
 */
function both(a: BsonDocument, b: BsonDocument): BsonDocument {
  if (![...b.keys()].some((name) => a.has(name))) return new Map([...a, ...b]);
  const again = (inner: BsonDocument): BsonValue => new Map([["$not", inner]]);
  if (!a.has("$not")) return new Map([...a, ["$not", again(b)]]);
  if (!b.has("$not")) return new Map([...b, ["$not", again(a)]]);
  throw tooComplex();
}

const opposites: ReadonlyMap<string, string> = new Map([
  ["$eq", "$ne"],
  ["$ne", "$eq"],
  ["$in", "$nin"],
  ["$nin", "$in"],
]);

function negated(operators: BsonDocument): BsonDocument {
  const [first] = operators;
  const opposite = first && operators.size === 1 ? opposites.get(first[0]) : undefined;
  return new Map([[opposite ?? "$not", opposite === undefined ? operators : (first?.[1] ?? null)]]);
}
