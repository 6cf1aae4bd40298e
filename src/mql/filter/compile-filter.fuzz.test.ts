import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { toDouble } from "../../bson/arithmetic.ts";
import { areEqual, compareValues } from "../../bson/compare.ts";
import { printExtendedJson } from "../../bson/extended-json.ts";
import { typeSortRankOf } from "../../bson/ordered-key.ts";
import {
  toBsonDouble,
  isArray,
  isDocument,
  isNumeric,
  maxKey,
  minKey,
  typeNameOfValue,
  bsonTypeOf,
} from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { compileFilter } from "./compile-filter.ts";

type Value = BsonValue | undefined;

/** Returns every value that a condition on the path is tested against. */
function* endsOf(
  document: BsonDocument,
  [name = "", ...rest]: readonly string[],
  opens: boolean,
): Iterable<Value> {
  const value = document.get(name);
  if (rest.length === 0) {
    if (isArray(value) && opens) yield* value;
    yield value;
  } else if (isDocument(value)) yield* endsOf(value, rest, opens);
  else if (isArray(value)) yield* endsInArray(value, rest, opens);
  else yield undefined;
}

function* endsInArray(array: BsonArray, path: readonly string[], opens: boolean): Iterable<Value> {
  const [name, ...rest] = path;
  for (const [at, value] of array.entries()) {
    if (isDocument(value)) yield* endsOf(value, path, opens);
    if (name !== String(at)) continue;
    if (rest.length === 0) yield value;
    else if (isDocument(value)) yield* endsOf(value, rest, opens);
    else if (isArray(value)) yield* endsInArray(value, rest, opens);
  }
}

function isOrdered(value: Value, wanted: BsonValue, holds: (order: number) => boolean): boolean {
  if (wanted === minKey || wanted === maxKey) {
    return value === undefined
      ? holds(wanted === minKey ? 1 : -1)
      : holds(compareValues(value, wanted));
  }
  if (value === undefined) return wanted === null && holds(0);
  if (typeSortRankOf(bsonTypeOf(value)) !== typeSortRankOf(bsonTypeOf(wanted))) return false;
  const isNaN = [value, wanted].filter(Number.isNaN).length;
  return isNaN === 1 ? false : holds(compareValues(value, wanted));
}

type Condition = (value: Value, argument: BsonValue) => boolean;

const conditions: Readonly<Record<string, Condition>> = {
  $eq: (value, wanted) => isOrdered(value, wanted, (order) => order === 0),
  $gt: (value, wanted) => isOrdered(value, wanted, (order) => order > 0),
  $gte: (value, wanted) => isOrdered(value, wanted, (order) => order >= 0),
  $lt: (value, wanted) => isOrdered(value, wanted, (order) => order < 0),
  $lte: (value, wanted) => isOrdered(value, wanted, (order) => order <= 0),
  $in: (value, list) => (list as BsonArray).some((each) => areEqual(value, each)),
  $type: (value, name) => typeNameOfValue(value) === name,
  $mod: (value, parts) => {
    const [by, rest] = parts as readonly [number, number];
    return isNumeric(value) && Math.trunc(toDouble(value)) % by === rest;
  },
};

const aboutArrays: Readonly<Record<string, Condition>> = {
  $size: (value, size) => isArray(value) && value.length === size,
  $elemMatch: (value, filter) =>
    isArray(value) && value.some((each) => isElement(each, filter as BsonDocument)),
};

function isElement(value: BsonValue, filter: BsonDocument): boolean {
  const [first = ""] = filter.keys();
  if (first.startsWith("$")) {
    return [...filter].every(([name, argument]) => conditions[name]?.(value, argument));
  }
  const document = isArray(value) ? new Map(value.map((each, at) => [String(at), each])) : value;
  return isDocument(document) && matches(document, filter);
}

function matches(document: BsonDocument, filter: BsonDocument): boolean {
  return [...filter].every(([name, value]) => {
    const all = (isArray(value) ? value : []) as readonly BsonDocument[];
    if (name === "$and") return all.every((each) => matches(document, each));
    if (name === "$or") return all.some((each) => matches(document, each));
    if (name === "$nor") return !all.some((each) => matches(document, each));
    return [...(value as BsonDocument)].every(([operator, argument]) => {
      return isMatch(document, name.split("."), { operator, argument });
    });
  });
}

interface Operation {
  readonly operator: string;
  readonly argument: BsonValue;
}

function isMatch(
  document: BsonDocument,
  path: readonly string[],
  { operator, argument }: Operation,
): boolean {
  const holdsFor = (name: string, wanted: BsonValue) =>
    isMatch(document, path, { operator: name, argument: wanted });
  if (operator === "$ne") return !holdsFor("$eq", argument);
  if (operator === "$nin") return !holdsFor("$in", argument);
  if (operator === "$all")
    return argument !== null && (argument as BsonArray).every((each) => holdsFor("$eq", each));
  if (operator === "$not")
    return ![...(argument as BsonDocument)].every(([name, each]) => holdsFor(name, each));
  if (operator === "$exists") {
    return [...endsOf(document, path, false)].some((value) => value !== undefined) === argument;
  }
  const own = aboutArrays[operator];
  const holds = own ?? (conditions[operator] as Condition);
  return [...endsOf(document, path, own === undefined)].some((value) => holds(value, argument));
}

const numbers: readonly BsonValue[] = [0, 1, 2, 5, -1, 1.5, 2n, toBsonDouble(2), Number.NaN];
const others: readonly BsonValue[] = [null, "a", "b", "", true, false, minKey, maxKey];
const scalars = fc.constantFrom<BsonValue>(...numbers, ...others);
const names = fc.constantFrom("a", "b", "0", "1");

function values(depth: number): fc.Arbitrary<BsonValue> {
  if (depth === 0) return scalars;
  const inner = values(depth - 1);
  return fc.oneof(scalars, fc.array(inner, { maxLength: 3 }), documents(inner));
}

function documents(inner: fc.Arbitrary<BsonValue>): fc.Arbitrary<BsonDocument> {
  return fc.array(fc.tuple(names, inner), { maxLength: 4 }).map((fields) => new Map(fields));
}

const paths = fc.array(names, { minLength: 1, maxLength: 3 }).map((path) => path.join("."));
const wanted = values(1);
const lists = fc.array(wanted, { minLength: 1, maxLength: 3 });
const simple = fc.oneof(
  fc.tuple(fc.constantFrom("$eq", "$gt", "$gte", "$lt", "$lte"), wanted),
  fc.tuple(fc.constant("$in"), lists),
  fc.tuple(fc.constant("$type"), fc.constantFrom("int", "array", "object", "null", "double")),
  fc.tuple(fc.constant("$mod"), fc.constantFrom([2, 0], [2, 1], [3, -1])),
) as fc.Arbitrary<[string, BsonValue]>;

function operations(depth: number): fc.Arbitrary<[string, BsonValue]> {
  const toMap = (fields: [string, BsonValue][]): BsonDocument => new Map(fields);
  const some = (each: fc.Arbitrary<[string, BsonValue]>) =>
    fc.array(each, { minLength: 1, maxLength: 2 }).map(toMap);
  const flat = fc.oneof(
    { arbitrary: simple, weight: 4 },
    fc.tuple(fc.constant("$ne"), wanted),
    fc.tuple(fc.constantFrom("$nin", "$all"), lists),
    fc.tuple(fc.constant("$exists"), fc.boolean()),
    fc.tuple(fc.constant("$size"), fc.nat(3)),
    fc.tuple(fc.constant("$elemMatch"), some(simple)),
  ) as fc.Arbitrary<[string, BsonValue]>;
  if (depth === 0) return flat;
  return fc.oneof(
    { arbitrary: flat, weight: 4 },
    fc.tuple(fc.constant("$not"), some(operations(0))),
    fc.tuple(fc.constant("$elemMatch"), filters(0)),
  ) as fc.Arbitrary<[string, BsonValue]>;
}

function filters(depth: number): fc.Arbitrary<BsonDocument> {
  const ofField = fc
    .array(operations(depth), { minLength: 1, maxLength: 2 })
    .map((each) => new Map(each));
  const fields = fc.array(fc.tuple(paths, ofField), { minLength: 1, maxLength: 3 });
  const flat = fields.map((each): BsonDocument => new Map(each));
  if (depth === 0) return flat;
  const several = fc.array(filters(depth - 1), { minLength: 1, maxLength: 3 });
  const joined = fc.tuple(fc.constantFrom("$and", "$or", "$nor"), several, flat);
  return fc.oneof(
    flat,
    joined.map(([name, all, rest]): BsonDocument => new Map([[name, all], ...rest])),
  );
}

const collections = fc.array(documents(values(2)), { minLength: 5, maxLength: 15 });

test("compileFilter() matches what a plain matcher on decoded values matches", () => {
  fc.assert(
    fc.property(filters(2), collections, (filter, all) => {
      const compiled = compileFilter(filter, { now: 0 });
      for (const document of all) {
        const what = () => `${printExtendedJson(filter)} on ${printExtendedJson(document)}`;
        const found = compiled.matches(encodeDocument(document));
        if (found !== matches(document, filter))
          assert.fail(`${found ? "finds" : "misses"} ${what()}`);
      }
    }),
    { numRuns: 1_500 },
  );
});
