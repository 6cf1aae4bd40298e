/** Implements the $jsonSchema keywords for the fields of objects and the elements of arrays. */
import { ElementCursor } from "../../../bson/read.ts";
import { bsonTypes, isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { interruptibleLoop, isInResumableCall, makeOperatorResumable } from "../../pauses.ts";
import { countPassing } from "../condition-list.ts";
import { matchAlways, matchNever } from "../value-test.ts";
import type { ValueTest } from "../value-test.ts";
import { canonicalEqualityKey } from "./canonical.ts";
import {
  parseKeywordNonNegativeInt,
  parseKeywordDocument,
  parseKeywordStringArray,
  restrictToTypes,
  schemaError,
  keywordError,
} from "./keyword.ts";
import type { SchemaKeyword, KeywordCompiler } from "./keyword.ts";

/** A test for one field or element. `index` is its index. */
type ElementTest = (element: ElementCursor, index: number) => boolean;

function forEach(type: number, test: ElementTest): ValueTest {
  return restrictToTypes([type], (bytes, _type, at) => {
    const elements = new ElementCursor(bytes, at);
    if (isInResumableCall()) return everyWithPauses(elements, test);
    for (let index = 0; elements.next(); index++) if (!test(elements, index)) return false;
    return true;
  });
}

/** Keeps its position, so that it need not replay the earlier elements after each pause. */
function everyWithPauses(elements: ElementCursor, test: ElementTest): boolean {
  let hasElement = elements.next();
  const endsAt = (index: number): boolean => {
    if (!hasElement || !test(elements, index)) return true;
    hasElement = elements.next();
    return false;
  };
  const loop = () => interruptibleLoop(Number.POSITIVE_INFINITY, endsAt, () => !hasElement);
  return makeOperatorResumable(loop)(undefined) === true;
}

/** Declares a keyword that limits the number of fields or elements. */
function countLimit(
  type: number,
  holds: (count: number, limit: number) => boolean,
): KeywordCompiler {
  return (keyword) => {
    const wanted = parseKeywordNonNegativeInt(keyword);
    return restrictToTypes([type], (bytes, _type, at) => {
      const elements = new ElementCursor(bytes, at);
      let count = 0;
      while (elements.next()) count++;
      return holds(count, wanted);
    });
  };
}

/** Returns a test that passes if a document has all the named fields. */
function hasAll(names: readonly string[]): ValueTest {
  const wanted = new Set(names);
  return (bytes, _type, at) => {
    const elements = new ElementCursor(bytes, at);
    let found = 0;
    while (found < wanted.size && elements.next()) if (wanted.has(elements.name)) found++;
    return found === wanted.size;
  };
}

function required(keyword: SchemaKeyword): ValueTest {
  return restrictToTypes([bsonTypes.document], hasAll(parseKeywordStringArray(keyword)));
}

function schemasOf(
  keyword: SchemaKeyword,
  refusal: (name: string) => Error,
): Map<string, ValueTest> {
  const tests = new Map<string, ValueTest>();
  for (const [name, value] of parseKeywordDocument(keyword)) {
    if (!isDocument(value)) throw refusal(name);
    tests.set(name, keyword.compile(value));
  }
  return tests;
}

function properties(keyword: SchemaKeyword): ValueTest {
  const tests = schemasOf(keyword, (name) => {
    const text = `Nested schema for $jsonSchema property '${name}' must be an object`;
    return schemaError(text, "TypeMismatch");
  });
  return forEach(bsonTypes.document, ({ name, bytes, type, at }) => {
    return tests.get(name)?.(bytes, type, at) ?? true;
  });
}

function patternProperties(keyword: SchemaKeyword): ValueTest {
  const tests = schemasOf(keyword, (name) => {
    return keywordError(keyword, `has property '${name}' which is not an object`, "TypeMismatch");
  });
  const patterns = [...tests].map(([name, test]) => ({
    matches: keyword.compileNameTest(name),
    test,
  }));
  return forEach(bsonTypes.document, ({ name, bytes, type, at }) => {
    return (
      countPassing(patterns, ({ matches, test }) => matches(name) && !test(bytes, type, at), 1) ===
      0
    );
  });
}

/** Tests the fields that neither `properties` nor `patternProperties` covers. */
function additionalProperties(keyword: SchemaKeyword): ValueTest {
  const test = booleanOrSchema(keyword, "must be an object or a boolean");
  const { schema } = keyword;
  const known = documentOrEmpty(schema.get("properties"));
  const patterns = [...documentOrEmpty(schema.get("patternProperties")).keys()].map(
    keyword.compileNameTest,
  );
  return forEach(bsonTypes.document, ({ name, bytes, type, at }) => {
    if (known.has(name) || countPassing(patterns, (matches) => matches(name), 1) > 0) return true;
    return test(bytes, type, at);
  });
}

function booleanOrSchema(keyword: SchemaKeyword, expected: string): ValueTest {
  const { value, compile } = keyword;
  if (typeof value === "boolean") return value ? matchAlways : matchNever;
  if (isDocument(value)) return compile(value);
  throw keywordError(keyword, expected, "TypeMismatch");
}

export function documentOrEmpty(value: BsonValue | undefined): BsonDocument {
  return isDocument(value) ? value : new Map();
}

/**
 * Compiles `dependencies`: if a field exists, certain other fields must exist or a schema must
 * match.
 */
function dependencies(keyword: SchemaKeyword): ValueTest {
  const rules = [...parseKeywordDocument(keyword)].map(([name, value]) => {
    return { exists: hasAll([name]), test: dependency(keyword, name, value) };
  });
  return restrictToTypes([bsonTypes.document], (bytes, type, at) => {
    return (
      countPassing(
        rules,
        ({ exists, test }) => exists(bytes, type, at) && !test(bytes, type, at),
        1,
      ) === 0
    );
  });
}

function dependency(
  { name: own, compile }: SchemaKeyword,
  name: string,
  value: BsonValue,
): ValueTest {
  if (isDocument(value)) return compile(value);
  const where = `in $jsonSchema keyword '${own}'`;
  if (!isArray(value)) {
    const text = `property '${name}' ${where} must be either an object or an array`;
    throw schemaError(text, "TypeMismatch");
  }
  if (value.length === 0) throw schemaError(`property '${name}' ${where} cannot be an empty array`);
  const names = value.map((each) => {
    if (typeof each === "string") return each;
    const found = `but found element of type: ${typeNameOfValue(each)}`;
    throw schemaError(
      `array '${name}' ${where} can only contain strings, ${found}`,
      "TypeMismatch",
    );
  });
  const double = names.find((each, at) => names.indexOf(each) < at);
  if (double === undefined) return hasAll(names);
  throw schemaError(`array '${name}' ${where} contains duplicate element: ${double}`);
}

function uniqueItems(keyword: SchemaKeyword): ValueTest | undefined {
  const { value } = keyword;
  if (typeof value !== "boolean") throw keywordError(keyword, "must be a boolean", "TypeMismatch");
  if (!value) return undefined;
  return restrictToTypes([bsonTypes.array], (bytes, _type, at) => {
    const seen = new Set<string>();
    const elements = new ElementCursor(bytes, at);
    while (elements.next()) {
      const key = canonicalEqualityKey(elements.value);
      if (seen.has(key)) return false;
      seen.add(key);
    }
    return true;
  });
}

/** Compiles `items`, which is one schema for all elements or a schema for each position. */
function items(keyword: SchemaKeyword): ValueTest {
  const { value, compile } = keyword;
  if (isDocument(value)) {
    const test = compile(value);
    return forEach(bsonTypes.array, ({ bytes, type, at }) => test(bytes, type, at));
  }
  if (!isArray(value)) {
    const text = `must be an array or an object, not ${typeNameOfValue(value)}`;
    throw keywordError(keyword, text, "TypeMismatch");
  }
  const tests = value.map((each) => {
    if (isDocument(each)) return compile(each);
    const text = "requires that each element of the array is an object, but found a";
    throw keywordError(keyword, `${text} ${typeNameOfValue(each)}`, "TypeMismatch");
  });
  return forEach(bsonTypes.array, ({ bytes, type, at }, index) => {
    return tests[index]?.(bytes, type, at) ?? true;
  });
}

/** Tests the elements beyond the positions for which `items` lists schemas. */
function additionalItems(keyword: SchemaKeyword): ValueTest | undefined {
  const found = typeNameOfValue(keyword.value);
  const text = `must be either an object or a boolean, but got a ${found}`;
  const test = booleanOrSchema(keyword, text);
  const known = keyword.schema.get("items");
  if (!isArray(known)) return undefined;
  return forEach(bsonTypes.array, ({ bytes, type, at }, index) => {
    return index < known.length || test(bytes, type, at);
  });
}

export const containerKeywordCompilers: readonly (readonly [string, KeywordCompiler])[] = [
  ["required", required],
  ["properties", properties],
  ["patternProperties", patternProperties],
  ["additionalProperties", additionalProperties],
  ["dependencies", dependencies],
  ["maxProperties", countLimit(bsonTypes.document, (count, most) => count <= most)],
  ["minProperties", countLimit(bsonTypes.document, (count, least) => count >= least)],
  ["items", items],
  ["additionalItems", additionalItems],
  ["maxItems", countLimit(bsonTypes.array, (count, most) => count <= most)],
  ["minItems", countLimit(bsonTypes.array, (count, least) => count >= least)],
  ["uniqueItems", uniqueItems],
];
