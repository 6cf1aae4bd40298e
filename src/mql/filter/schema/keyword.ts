/** Types and argument parsers that the $jsonSchema keywords share. */
import { isArray, isDocument, isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import type { MongoCodeName } from "../../mql-error.ts";
import { formatFieldForError } from "../../format-value-for-error.ts";
import { isWholeNumber, truncateToInt64 } from "../../whole-number.ts";
import type { ValueTest } from "../value-test.ts";

export type NameTest = (name: string) => boolean;

/** Compiles the parts of which a keyword can have any number, at once or when they are first used. */
export interface SchemaPartCompiler {
  /** Compiles a subschema. */
  readonly compile: (schema: BsonDocument) => ValueTest;
  /** Compiles a pattern of `patternProperties`. */
  readonly compileNameTest: (pattern: string) => NameTest;
}

/** A keyword with its value, and the schema that it is in. */
export interface SchemaKeyword extends SchemaPartCompiler {
  readonly name: string;
  readonly value: BsonValue;
  readonly schema: BsonDocument;
}

/** Compiles a keyword. Returns undefined if the keyword does not constrain values. */
export type KeywordCompiler = (keyword: SchemaKeyword) => ValueTest | undefined;

export function schemaError(text: string, code: MongoCodeName = "FailedToParse"): Error {
  return mqlError(code, text, { details: { operator: "$jsonSchema" } });
}

/** Creates an error whose message begins with the name of the keyword. */
export function keywordError(
  { name }: Pick<SchemaKeyword, "name">,
  text: string,
  code?: MongoCodeName,
): Error {
  return schemaError(`$jsonSchema keyword '${name}' ${text}`, code);
}

export function parseKeywordArray(keyword: SchemaKeyword): BsonArray {
  const { value } = keyword;
  if (isArray(value)) return value;
  const found = `must be an array, but found an element of type ${typeNameOfValue(value)}`;
  throw keywordError(keyword, found, "TypeMismatch");
}

export function parseKeywordDocument(keyword: SchemaKeyword): BsonDocument {
  if (isDocument(keyword.value)) return keyword.value;
  throw keywordError(keyword, "must be an object", "TypeMismatch");
}

/** Parses a keyword's value as a non-empty array of distinct strings. */
export function parseKeywordStringArray(keyword: SchemaKeyword): readonly string[] {
  const names = parseKeywordArray(keyword).map((each) => {
    if (typeof each === "string") return each;
    const found = `but found an element of type: ${typeNameOfValue(each)}`;
    throw keywordError(keyword, `must be an array of strings, ${found}`, "TypeMismatch");
  });
  if (names.length === 0) throw keywordError(keyword, "cannot be an empty array");
  if (new Set(names).size === names.length) return names;
  throw keywordError(keyword, "array cannot contain duplicate values");
}

/** Parses a keyword's value as a non-negative integer. */
export function parseKeywordNonNegativeInt({ name, value }: SchemaKeyword): number {
  const shown = formatFieldForError(name, value);
  if (!isNumeric(value)) throw schemaError(`Expected a number in: ${shown}`);
  const whole = truncateToInt64(value);
  if (whole === undefined) throw schemaError(`Cannot represent as a 64-bit integer: ${shown}`);
  if (!isWholeNumber(value)) throw schemaError(`Expected an integer: ${shown}`);
  if (whole < 0n) throw schemaError(`Expected a non-negative number in: ${shown}`);
  return Number(whole);
}

/** Restricts a test to the given types. Values of other types always pass. */
export function restrictToTypes(types: readonly number[], test: ValueTest): ValueTest {
  return (bytes, type, at) => !types.includes(type) || test(bytes, type, at);
}
