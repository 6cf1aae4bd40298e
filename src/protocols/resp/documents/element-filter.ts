/**
 * $and, $or, $nor and $not in the $elemMatch of arrays without documents:
 *
 *   {tags: {$elemMatch: {$or: [{$eq: "bug"}, {$gte: "x"}]}}}
 *
 * MongoDB has only operators there. An element that matches one of several is found by asking for
 * each: so such a condition becomes a list of operators, of which one must hold for an element.
 */
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { ReplyError } from "../reply-error.ts";

const PARTS_MAX = 100;
const logical: ReadonlySet<string> = new Set(["$and", "$or", "$nor"]);

/** Whether the filter has operators for the elements themselves, maybe in $and, $or and $nor. */
export function isAboutValues(filter: BsonValue): boolean {
  if (!isDocument(filter)) return false;
  const [first] = filter;
  if (first === undefined) return false;
  const [name, value] = first;
  if (logical.has(name)) return isArray(value) && value.length > 0 && value.every(isAboutValues);
  return name.startsWith("$") && !/^\$(?:ref|id|db|expr|comment)$/.test(name);
}

/** Operators of which one document must match the element. */
export function alternatives(filter: BsonDocument): readonly BsonDocument[] {
  let parts: readonly BsonDocument[] = [new Map()];
  for (const [name, value] of filter) {
    const own = logical.has(name) ? combined(name, value as BsonArray) : [new Map([[name, value]])];
    parts = everyPair(parts, own);
  }
  return parts;
}

function combined(name: string, filters: BsonArray): readonly BsonDocument[] {
  const all = filters.filter(isDocument).map(alternatives);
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

/** One document for two: an operator that both have is said twice by way of $not. */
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
