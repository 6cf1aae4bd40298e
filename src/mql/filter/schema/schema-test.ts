/**
 * Compiles $jsonSchema, which is draft 4 of JSON Schema with MongoDB's types. Each keyword becomes
 * one test, which passes for types that the keyword does not apply to.
 */
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { allOf } from "../value-test.ts";
import type { ValueTest } from "../value-test.ts";
import { schemaError } from "./keyword.ts";
import type { KeywordCompiler } from "./keyword.ts";
import { containerKeywordCompilers } from "./nested-keywords.ts";
import { valueKeywordCompilers } from "./value-keywords.ts";

const keywords: ReadonlyMap<string, KeywordCompiler> = new Map([
  ...valueKeywordCompilers,
  ...containerKeywordCompilers,
]);

/**
 * The JSON Schema keywords that MongoDB does not support either, and the keywords for field
 * encryption.
 */
const unsupported: ReadonlySet<string> = new Set(
  "$ref $schema default definitions format id encrypt encryptMetadata".split(" "),
);

/** Throws an mqlError for a schema that is not valid. */
export function compileSchemaTest(schema: BsonDocument): ValueTest {
  if (schema.has("type") && schema.has("bsonType")) {
    throw schemaError("Cannot specify both $jsonSchema keywords 'type' and 'bsonType'");
  }
  const tests: ValueTest[] = [];
  for (const name of schema.keys()) {
    const test = compileKeywordTest(schema, name);
    if (test !== undefined) tests.push(test);
  }
  return allOf(tests);
}

/** Compiles one keyword of a schema. Returns undefined if the keyword does not constrain values. */
export function compileKeywordTest(schema: BsonDocument, name: string): ValueTest | undefined {
  const compileKeyword = keywords.get(name);
  if (compileKeyword === undefined) {
    const isKnown = unsupported.has(name);
    const text = `$jsonSchema keyword '${name}' is not currently supported`;
    throw schemaError(isKnown ? text : `Unknown $jsonSchema keyword: ${name}`);
  }
  const value = schema.get(name) as BsonValue;
  return compileKeyword({ name, value, schema, compile: compileSchemaTest });
}
