/** Implements the $jsonSchema keywords for types, numbers, strings and combinations of schemas. */
import { isZero, toDecimal } from "../../../bson/arithmetic.ts";
import type { BsonNumber } from "../../../bson/arithmetic.ts";
import { isZeroDecimal, remainderOfDecimals } from "../../../bson/decimal-arithmetic.ts";
import {
  BsonRegex,
  bsonTypes,
  isArray,
  isDocument,
  isNumeric,
  typeNameOfValue,
  bsonTypeByName,
} from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileComparisonTest } from "../compare-test.ts";
import { countPassing } from "../condition-list.ts";
import { compileTypeTest } from "../property-tests.ts";
import { compileRegexTest } from "../regex-test.ts";
import { allOf, anyOf, textAt, valueAt } from "../value-test.ts";
import type { ValueTest } from "../value-test.ts";
import { canonicalEqualityKey } from "./canonical.ts";
import {
  parseKeywordArray,
  parseKeywordNonNegativeInt,
  restrictToTypes,
  schemaError,
  keywordError,
} from "./keyword.ts";
import type { SchemaKeyword, KeywordCompiler } from "./keyword.ts";

const numberTypes = [bsonTypes.int32, bsonTypes.int64, bsonTypes.double, bsonTypes.decimal128];

/** The BSON types for each JSON Schema type name. MongoDB does not support "integer". */
const jsonTypes = new Map<string, readonly number[]>([
  ["array", [bsonTypes.array]],
  ["boolean", [bsonTypes.boolean]],
  ["null", [bsonTypes.null]],
  ["number", numberTypes],
  ["object", [bsonTypes.document]],
  ["string", [bsonTypes.string]],
]);

function bsonTypesNamed(name: string): readonly number[] | undefined {
  if (name === "number") return numberTypes;
  const type = bsonTypeByName(name);
  return type === undefined ? undefined : [type];
}

function types(find: (name: string) => readonly number[] | undefined): KeywordCompiler {
  return (keyword) => {
    const { name: own, value } = keyword;
    const names = isArray(value) ? value : [value];
    const found = names.map((name) => {
      if (typeof name !== "string") {
        const text = "must be either a string or an array of strings";
        throw keywordError(keyword, text, "TypeMismatch");
      }
      if (name === "integer" && own === "type") {
        throw schemaError(`$jsonSchema type '${name}' is not currently supported.`);
      }
      const known = find(name);
      if (known === undefined) throw schemaError(`Unknown type name alias: ${name}`, "BadValue");
      return known;
    });
    if (names.length === 0) throw keywordError(keyword, "must name at least one type");
    if (new Set(names).size < names.length) throw keywordError(keyword, "has duplicate values");
    return compileTypeTest(new Set(found.flat()));
  };
}

function limit(operator: "lt" | "gt", exclusive: string): KeywordCompiler {
  return (keyword) => {
    const { value, schema } = keyword;
    if (!isNumeric(value)) throw keywordError(keyword, "must be a number", "TypeMismatch");
    const isExclusive = schema.get(exclusive) === true;
    return restrictToTypes(
      numberTypes,
      compileComparisonTest({ operator: isExclusive ? operator : `${operator}e`, value }),
    );
  };
}

function exclusiveLimit(beside: string): KeywordCompiler {
  return (keyword) => {
    if (typeof keyword.value !== "boolean") {
      throw keywordError(keyword, "must be a boolean", "TypeMismatch");
    }
    if (keyword.schema.has(beside)) return undefined;
    const name = `$jsonSchema keyword '${beside}'`;
    throw schemaError(`${name} must be a present if ${keyword.name} is present`);
  };
}

function multipleOf(keyword: SchemaKeyword): ValueTest {
  const { value } = keyword;
  if (!isNumeric(value)) throw keywordError(keyword, "must be a number", "TypeMismatch");
  const by = toDecimal(value);
  if (isZero(value) || (by.kind !== "nan" && by.isNegative)) {
    throw keywordError(keyword, "must have a positive value");
  }
  return restrictToTypes(numberTypes, (bytes, type, at) => {
    const own = toDecimal(valueAt(bytes, type, at) as BsonNumber);
    return isZeroDecimal(remainderOfDecimals(own, by));
  });
}

/** Lengths are in characters, not in bytes. */
function lengthLimit(holds: (length: number, limit: number) => boolean): KeywordCompiler {
  return (keyword) => {
    const wanted = parseKeywordNonNegativeInt(keyword);
    return restrictToTypes([bsonTypes.string], (bytes, _type, at) => {
      let length = 0;
      for (const _ of textAt(bytes, at)) length++;
      return holds(length, wanted);
    });
  };
}

function pattern(keyword: SchemaKeyword): ValueTest {
  const { value } = keyword;
  if (typeof value !== "string") throw keywordError(keyword, "must be a string", "TypeMismatch");
  return restrictToTypes([bsonTypes.string], compileRegexTest(new BsonRegex(value, "")));
}

function enumeration(keyword: SchemaKeyword): ValueTest {
  const values = parseKeywordArray(keyword);
  if (values.length === 0) throw keywordError(keyword, "cannot be an empty array");
  const keys = new Set(values.map(canonicalEqualityKey));
  if (keys.size < values.length) {
    throw keywordError(keyword, "array cannot contain duplicate values.");
  }
  return (bytes, type, at) => keys.has(canonicalEqualityKey(valueAt(bytes, type, at) as BsonValue));
}

function combined(join: (tests: readonly ValueTest[]) => ValueTest): KeywordCompiler {
  return (keyword) => {
    const { value, compile } = keyword;
    if (!isArray(value)) throw keywordError(keyword, "must be an array", "TypeMismatch");
    if (value.length === 0) throw keywordError(keyword, "must be a non-empty array", "BadValue");
    const tests = value.map((each) => {
      if (isDocument(each)) return compile(each);
      const found = `but found an element of type ${typeNameOfValue(each)}`;
      throw keywordError(keyword, `must be an array of objects, ${found}`, "TypeMismatch");
    });
    return join(tests);
  };
}

function oneOf(tests: readonly ValueTest[]): ValueTest {
  return (bytes, type, at) => countPassing(tests, (test) => test(bytes, type, at), 2) === 1;
}

function not(keyword: SchemaKeyword): ValueTest {
  const { value } = keyword;
  if (!isDocument(value)) {
    const found = `must be an object, but found an element of type ${typeNameOfValue(value)}`;
    throw keywordError(keyword, found, "TypeMismatch");
  }
  const test = keyword.compile(value);
  return (bytes, type, at) => !test(bytes, type, at);
}

function comment(keyword: SchemaKeyword): undefined {
  if (typeof keyword.value === "string") return undefined;
  throw keywordError(keyword, "must be of type string", "TypeMismatch");
}

export const valueKeywordCompilers: readonly (readonly [string, KeywordCompiler])[] = [
  ["type", types((name) => jsonTypes.get(name))],
  ["bsonType", types(bsonTypesNamed)],
  ["maximum", limit("lt", "exclusiveMaximum")],
  ["exclusiveMaximum", exclusiveLimit("maximum")],
  ["minimum", limit("gt", "exclusiveMinimum")],
  ["exclusiveMinimum", exclusiveLimit("minimum")],
  ["multipleOf", multipleOf],
  ["maxLength", lengthLimit((length, most) => length <= most)],
  ["minLength", lengthLimit((length, least) => length >= least)],
  ["pattern", pattern],
  ["enum", enumeration],
  ["allOf", combined(allOf)],
  ["anyOf", combined(anyOf)],
  ["oneOf", combined(oneOf)],
  ["not", not],
  ["title", comment],
  ["description", comment],
];
