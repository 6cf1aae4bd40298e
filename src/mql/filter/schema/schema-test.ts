/**
 * Compiles $jsonSchema, which is draft 4 of JSON Schema with MongoDB's types. Each keyword becomes
 * one test, which passes for types that the keyword does not apply to.
 *
 * A schema is compiled at once, so that its errors are reported. If it is known to be valid, each
 * subschema is compiled when a value first reaches it, which spreads the work over the pauses.
 */
import { must } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { BsonRegex } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { compilePattern } from "../../pattern.ts";
import type { CompiledRegex } from "../../pattern.ts";
import { shouldYieldAfter, shouldYieldToEventLoop } from "../../pauses.ts";
import type { Pausable } from "../../steps.ts";
import { withPauseAfter } from "../condition-list.ts";
import { compileOnUse } from "../long-alternative.ts";
import { compilePart, countPartWork } from "../part-work.ts";
import { allOf, matchAlways } from "../value-test.ts";
import type { ValueTest } from "../value-test.ts";
import { schemaError } from "./keyword.ts";
import type { KeywordCompiler, NameTest, SchemaPartCompiler } from "./keyword.ts";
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

/** The cost of compiling the keywords of one schema, in `cpuWorkMeter` units. */
const SCHEMA_WORK = 100;

const validSchemas = new WeakMap<BsonDocument, ValidSchema>();
const compiledSchemas = new WeakMap<BsonDocument, ValueTest>();

const atOnce: SchemaPartCompiler = {
  compile: compileSchemaTest,
  compileNameTest: (pattern) => {
    const compiled = compileNamePattern(pattern);
    return (name) => compiled.test(name);
  },
};

/** Throws an mqlError for a schema that is not valid. */
export function compileSchemaTest(schema: BsonDocument): ValueTest {
  const known = compiledSchemas.get(schema) ?? validSchemas.get(schema)?.test;
  return known ?? allOf([...compileKeywords(schema, atOnce).values()]);
}

/** Checks a schema in steps, so that compileSchemaTest() has nothing left to do. It can throw. */
export function* prepareSchema(schema: BsonDocument): Pausable<void> {
  if (validSchemas.has(schema)) return;
  const { subschemas, patterns } = checkKeywords(schema);
  if (shouldYieldAfter(SCHEMA_WORK)) yield;
  for (const subschema of subschemas) yield* prepareSchema(subschema);
  for (const pattern of patterns) {
    compileNamePattern(pattern);
    if (shouldYieldToEventLoop()) yield;
  }
  ValidSchema.of(schema);
}

/** Works like prepareSchema(), but leaves nothing to be compiled on use. */
export function* compileSchemaInSteps(schema: BsonDocument): Pausable<void> {
  if (compiledSchemas.has(schema)) return;
  const { subschemas, patterns } = checkKeywords(schema);
  if (shouldYieldAfter(SCHEMA_WORK)) yield;
  for (const subschema of subschemas) yield* compileSchemaInSteps(subschema);
  const nameTests = new Map<string, NameTest>();
  for (const pattern of patterns) {
    const compiled = compileNamePattern(pattern);
    compiled.prepareSearch();
    nameTests.set(pattern, (name) => {
      countPartWork();
      return compiled.test(name);
    });
    if (shouldYieldToEventLoop()) yield;
  }
  const tests = compileKeywords(schema, {
    compile: compileSchemaTest,
    compileNameTest: (pattern) => must(nameTests.get(pattern)),
  });
  const test = allOf([...tests.values()]);
  compiledSchemas.set(schema, (bytes, type, at) => {
    countPartWork();
    return test(bytes, type, at);
  });
}

interface SchemaParts {
  readonly subschemas: readonly BsonDocument[];
  /** The patterns for field names. */
  readonly patterns: ReadonlySet<string>;
}

/** Checks the schema's own keywords, and returns the parts that they contain, which are unchecked. */
function checkKeywords(schema: BsonDocument): SchemaParts {
  const subschemas: BsonDocument[] = [];
  const patterns = new Set<string>();
  compileKeywords(schema, {
    compile: (subschema) => {
      subschemas.push(subschema);
      return matchAlways;
    },
    compileNameTest: (pattern) => {
      patterns.add(pattern);
      return () => true;
    },
  });
  return { subschemas, patterns };
}

/** The tests of a schema that is known to be valid. A filter and its error messages share them. */
export class ValidSchema {
  readonly test: ValueTest;
  readonly #schema: BsonDocument;
  #keywordTests: ReadonlyMap<string, ValueTest> | undefined;
  #nameTests: Map<string, NameTest> | undefined;

  static of(schema: BsonDocument): ValidSchema {
    return getOrCreate(validSchemas, schema, () => new ValidSchema(schema));
  }

  private constructor(schema: BsonDocument) {
    this.#schema = schema;
    this.test = compileOnUse(() => allOf([...this.keywordTests().values()]));
  }

  /** Returns the tests of the keywords that constrain values, by name. */
  keywordTests(): ReadonlyMap<string, ValueTest> {
    if (this.#keywordTests !== undefined) return this.#keywordTests;
    const tests = compileKeywords(this.#schema, {
      compile: (subschema) => ValidSchema.of(subschema).test,
      compileNameTest: (pattern) => this.nameTest(pattern),
    });
    for (const [name, test] of tests) tests.set(name, withPauseAfter(test));
    return (this.#keywordTests = tests);
  }

  /** Returns the test for a pattern of `patternProperties`. */
  nameTest(pattern: string): NameTest {
    return getOrCreate((this.#nameTests ??= new Map()), pattern, (): NameTest => {
      let compiled: CompiledRegex | undefined;
      return (name) => {
        countPartWork();
        return (compiled ??= compilePart(() => compileNamePattern(pattern))).test(name);
      };
    });
  }
}

function compileNamePattern(pattern: string): CompiledRegex {
  return compilePattern(new BsonRegex(pattern, ""));
}

/** Leaves out the keywords that do not constrain values. */
function compileKeywords(
  schema: BsonDocument,
  { compile, compileNameTest }: SchemaPartCompiler,
): Map<string, ValueTest> {
  if (schema.has("type") && schema.has("bsonType")) {
    throw schemaError("Cannot specify both $jsonSchema keywords 'type' and 'bsonType'");
  }
  const tests = new Map<string, ValueTest>();
  for (const [name, value] of schema) {
    const compileKeyword = keywords.get(name);
    if (compileKeyword === undefined) {
      const isKnown = unsupported.has(name);
      const text = `$jsonSchema keyword '${name}' is not currently supported`;
      throw schemaError(isKnown ? text : `Unknown $jsonSchema keyword: ${name}`);
    }
    const test = compileKeyword({ name, value, schema, compile, compileNameTest });
    if (test !== undefined) tests.set(name, test);
  }
  return tests;
}
