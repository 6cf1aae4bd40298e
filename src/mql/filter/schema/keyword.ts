/** Types and argument parsers that the $jsonSchema keywords share. */
import { isArray, isDocument, isNumeric, typeName } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import type { MongoCodeName } from "../../mql-error.ts";
import { showField } from "../../show-value.ts";
import { isWhole, wholeNumber } from "../../whole-number.ts";
import type { ValueTest } from "../value-test.ts";

/** A keyword with its value, and the schema that it is in. */
export interface Keyword {
  readonly name: string;
  readonly value: BsonValue;
  readonly schema: BsonDocument;
  /** Compiles a subschema. */
  compile(schema: BsonDocument): ValueTest;
}

/** Compiles a keyword. Returns undefined if the keyword does not constrain values. */
export type KeywordCompiler = (keyword: Keyword) => ValueTest | undefined;

export function refuse(text: string, code: MongoCodeName = "FailedToParse"): Error {
  return mqlError(code, text, { details: { operator: "$jsonSchema" } });
}

/** Creates an error whose message begins with the name of the keyword. */
export function refuseKeyword(
  { name }: Pick<Keyword, "name">,
  text: string,
  code?: MongoCodeName,
): Error {
  return refuse(`$jsonSchema keyword '${name}' ${text}`, code);
}

export function arrayOf(keyword: Keyword): BsonArray {
  const { value } = keyword;
  if (isArray(value)) return value;
  const found = `must be an array, but found an element of type ${typeName(value)}`;
  throw refuseKeyword(keyword, found, "TypeMismatch");
}

export function documentOf(keyword: Keyword): BsonDocument {
  if (isDocument(keyword.value)) return keyword.value;
  throw refuseKeyword(keyword, "must be an object", "TypeMismatch");
}

/** Parses a keyword's value as a non-empty array of distinct strings. */
export function namesOf(keyword: Keyword): readonly string[] {
  const names = arrayOf(keyword).map((each) => {
    if (typeof each === "string") return each;
    const found = `but found an element of type: ${typeName(each)}`;
    throw refuseKeyword(keyword, `must be an array of strings, ${found}`, "TypeMismatch");
  });
  if (names.length === 0) throw refuseKeyword(keyword, "cannot be an empty array");
  if (new Set(names).size === names.length) return names;
  throw refuseKeyword(keyword, "array cannot contain duplicate values");
}

/** Parses a keyword's value as a non-negative integer. */
export function countOf({ name, value }: Keyword): number {
  const shown = showField(name, value);
  if (!isNumeric(value)) throw refuse(`Expected a number in: ${shown}`);
  const whole = wholeNumber(value);
  if (whole === undefined) throw refuse(`Cannot represent as a 64-bit integer: ${shown}`);
  if (!isWhole(value)) throw refuse(`Expected an integer: ${shown}`);
  if (whole < 0n) throw refuse(`Expected a non-negative number in: ${shown}`);
  return Number(whole);
}

/** Restricts a test to the given types. Values of other types always pass. */
export function onlyFor(types: readonly number[], test: ValueTest): ValueTest {
  return (bytes, type, at) => !types.includes(type) || test(bytes, type, at);
}
