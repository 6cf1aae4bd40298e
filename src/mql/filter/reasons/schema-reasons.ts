/**
 * Explains why a value does not satisfy a $jsonSchema, in MongoDB's format: one document for each
 * failing keyword.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { ElementCursor, readValue } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import {
  bsonTypes,
  bsonDocumentFromFields,
  isArray,
  isDocument,
  typeNameOfCode,
} from "../../../bson/types.ts";
import type { BsonDocument, BsonValue, BsonFieldValues } from "../../../bson/types.ts";
import { canonicalEqualityKey } from "../schema/canonical.ts";
import { documentOrEmpty, propertyNameMatcher } from "../schema/nested-keywords.ts";
import { compileKeywordTest, compileSchemaTest } from "../schema/schema-test.ts";
import type { ValueTest } from "../value-test.ts";
import { matchAlways } from "../value-test.ts";

/** A keyword that a value does not satisfy. */
interface Failure {
  readonly name: string;
  /** The keyword's value in the schema. */
  readonly wanted: BsonValue;
  readonly schema: BsonDocument;
  readonly value: RawValue;
}

/** Returns a reason for each failing keyword, in MongoDB's order. */
export function schemaFailureReasons(
  schema: BsonDocument,
  value: RawValue,
): readonly BsonDocument[] {
  const isOtherType = ["bsonType", "type"].some((name) => !isSatisfied(schema, name, value));
  const reasons: BsonDocument[] = [];
  for (const [name, describe] of keywords) {
    const wanted = schema.get(name);
    if (wanted === undefined || isSatisfied(schema, name, value)) continue;
    // If the value has the wrong type, type-specific keywords such as minLength are not reported.
    if (isOtherType && typedKeywords.has(name)) continue;
    const described = describe({ name, wanted, schema, value });
    reasons.push(bsonDocumentFromFields({ operatorName: name, ...described }));
  }
  return reasons;
}

/** Returns the title and description of a schema. */
export function schemaAnnotations(schema: BsonDocument): BsonFieldValues {
  return { title: schema.get("title"), description: schema.get("description") };
}

/**
 * Compiled tests for whole schemas and single keywords. They are cached because further documents
 * may fail too.
 */
const schemaTests = new WeakMap<BsonDocument, ValueTest>();
const keywordTests = new WeakMap<BsonDocument, Map<string, ValueTest>>();

function isValid(schema: BsonDocument, { bytes, type, at }: RawValue): boolean {
  const test = getOrCreate(schemaTests, schema, () => compileSchemaTest(schema));
  return test(bytes, type, at);
}

function isSatisfied(schema: BsonDocument, name: string, { bytes, type, at }: RawValue): boolean {
  if (!schema.has(name)) return true;
  const tests = getOrCreate(keywordTests, schema, () => new Map());
  const test = getOrCreate(tests, name, () => compileKeywordTest(schema, name) ?? matchAlways);
  return test(bytes, type, at);
}

type Describe = (failure: Failure) => BsonFieldValues;

function specified({ name, wanted }: Failure): BsonDocument {
  return new Map([[name, wanted]]);
}

/** Describes the failure of a keyword that tests the value itself rather than its children. */
function plain(reason: string, more: Describe = () => ({})): Describe {
  return (failure) => ({
    specifiedAs: specified(failure),
    reason,
    consideredValue: readValue(failure.value),
    ...more(failure),
  });
}

function limit(exclusive: string): Describe {
  return (failure) => {
    const flag = failure.schema.get(exclusive);
    const own = specified(failure);
    const specifiedAs = flag === undefined ? own : new Map([...own, [exclusive, flag]]);
    return { ...plain("comparison failed")(failure), specifiedAs };
  };
}

const countProperties: Describe = (failure) => ({
  specifiedAs: specified(failure),
  reason: "specified number of properties was not satisfied",
  numberOfProperties: partsOf(failure.value).length,
});

const countItems = plain("array did not match specified length", ({ value }) => {
  return { numberOfItems: partsOf(value).length };
});

interface Part extends RawValue {
  readonly name: string;
}

/** Returns the fields of an object or the elements of an array. */
function partsOf({ bytes, at }: RawValue): readonly Part[] {
  const parts: Part[] = [];
  const elements = new ElementCursor(bytes, at);
  while (elements.next()) parts.push({ ...elements.toRawValue(), name: elements.name });
  return parts;
}

function missing(names: BsonValue, value: RawValue): BsonValue[] {
  const there = new Set<BsonValue>(partsOf(value).map(({ name }) => name));
  return isArray(names) ? names.filter((name) => !there.has(name)) : [];
}

const properties: Describe = ({ wanted, value }) => {
  const schemas = documentOrEmpty(wanted);
  const found = new Map(partsOf(value).map((part) => [part.name, part]));
  const propertiesNotSatisfied = Array.from(schemas, ([propertyName, schema]) => {
    const part = found.get(propertyName);
    if (part === undefined || !isDocument(schema) || isValid(schema, part)) return undefined;
    return bsonDocumentFromFields({
      propertyName,
      ...schemaAnnotations(schema),
      details: schemaFailureReasons(schema, part),
    });
  }).filter((each) => each !== undefined);
  return { propertiesNotSatisfied };
};

const patternProperties: Describe = ({ wanted, value }) => {
  const details: BsonDocument[] = [];
  const parts = partsOf(value);
  for (const [regexMatched, schema] of documentOrEmpty(wanted)) {
    const matches = propertyNameMatcher(regexMatched);
    const part = parts.find((each) => {
      return matches(each.name) && isDocument(schema) && !isValid(schema, each);
    });
    if (part === undefined || !isDocument(schema)) continue;
    details.push(
      bsonDocumentFromFields({
        propertyName: part.name,
        ...schemaAnnotations(schema),
        regexMatched,
        details: schemaFailureReasons(schema, part),
      }),
    );
  }
  return { details };
};

const additionalProperties: Describe = (failure) => {
  const { schema, value, wanted } = failure;
  const known = documentOrEmpty(schema.get("properties"));
  const patterns = [...documentOrEmpty(schema.get("patternProperties")).keys()].map(
    propertyNameMatcher,
  );
  const others = partsOf(value).filter(({ name }) => {
    return !known.has(name) && !patterns.some((matches) => matches(name));
  });
  if (!isDocument(wanted)) {
    const names = others.map(({ name }) => name);
    return { specifiedAs: specified(failure), additionalProperties: names };
  }
  const part = others.find((each) => !isValid(wanted, each)) as Part;
  return {
    ...schemaAnnotations(wanted),
    reason: "at least one additional property did not match the subschema",
    failingProperty: part.name,
    details: schemaFailureReasons(wanted, part),
  };
};

const required: Describe = (failure) => ({
  specifiedAs: specified(failure),
  missingProperties: missing(failure.wanted, failure.value).toSorted(),
});

const dependencies: Describe = ({ wanted, value }) => {
  const there = new Set(partsOf(value).map(({ name }) => name));
  const failingDependencies: BsonDocument[] = [];
  for (const [conditionalProperty, rule] of documentOrEmpty(wanted)) {
    if (!there.has(conditionalProperty)) continue;
    if (isDocument(rule)) {
      if (isValid(rule, value)) continue;
      const details = schemaFailureReasons(rule, value);
      failingDependencies.push(bsonDocumentFromFields({ conditionalProperty, details }));
    } else {
      const missingProperties = missing(rule, value);
      if (missingProperties.length === 0) continue;
      failingDependencies.push(bsonDocumentFromFields({ conditionalProperty, missingProperties }));
    }
  }
  return { failingDependencies };
};

/** Describes the first array item that does not satisfy the schema. */
function badItem(reason: string, schema: BsonDocument, parts: readonly Part[]): BsonFieldValues {
  const itemIndex = parts.findIndex((part) => !isValid(schema, part));
  const details = schemaFailureReasons(schema, parts[itemIndex] as Part);
  return { ...schemaAnnotations(schema), reason, itemIndex, details };
}

const items: Describe = ({ wanted, value }) => {
  const parts = partsOf(value);
  if (isDocument(wanted)) {
    return badItem("At least one item did not match the sub-schema", wanted, parts);
  }
  const schemas = isArray(wanted) ? wanted : [];
  const details = schemas.flatMap((schema, itemIndex) => {
    const part = parts[itemIndex];
    if (part === undefined || !isDocument(schema) || isValid(schema, part)) return [];
    return [bsonDocumentFromFields({ itemIndex, details: schemaFailureReasons(schema, part) })];
  });
  return { details };
};

const additionalItems: Describe = (failure) => {
  const { schema, value, wanted } = failure;
  const known = schema.get("items");
  const from = isArray(known) ? known.length : 0;
  const others = partsOf(value).slice(from);
  if (isDocument(wanted)) {
    const reason = "At least one additional item did not match the sub-schema";
    const bad = badItem(reason, wanted, others);
    return { ...bad, itemIndex: Number(bad["itemIndex"]) + from };
  }
  return {
    specifiedAs: specified(failure),
    reason: "found additional items",
    additionalItems: others.map(readValue),
  };
};

function duplicatedValue(value: RawValue): BsonValue | undefined {
  const seen = new Set<string>();
  for (const part of partsOf(value)) {
    const item = readValue(part);
    const key = canonicalEqualityKey(item);
    if (seen.has(key)) return item;
    seen.add(key);
  }
  return undefined;
}

const schemasNotSatisfied: Describe = ({ wanted, value }) => {
  const schemas = isArray(wanted) ? wanted : [];
  const failed = schemas.flatMap((schema, index) => {
    if (!isDocument(schema) || isValid(schema, value)) return [];
    return [
      bsonDocumentFromFields({
        index,
        ...schemaAnnotations(schema),
        details: schemaFailureReasons(schema, value),
      }),
    ];
  });
  return { schemasNotSatisfied: failed };
};

const oneOf: Describe = (failure) => {
  const { wanted, value } = failure;
  const schemas = isArray(wanted) ? wanted : [];
  const matchingSchemaIndexes = schemas.flatMap((schema, index) => {
    return isDocument(schema) && isValid(schema, value) ? [index] : [];
  });
  if (matchingSchemaIndexes.length === 0) return schemasNotSatisfied(failure);
  return { reason: "more than one subschema matched", matchingSchemaIndexes };
};

const type = plain("type did not match", ({ value }) => {
  return { consideredType: typeNameOfCode(value.type) };
});
const length = plain("specified string length was not satisfied");

/** The keywords that apply only to strings, arrays or objects. */
const typedKeywords = new Set(
  (
    "minLength maxLength pattern minItems maxItems uniqueItems items additionalItems properties " +
    "additionalProperties patternProperties required minProperties maxProperties dependencies"
  ).split(" "),
);

const keywords: readonly (readonly [string, Describe])[] = [
  ["multipleOf", plain("considered value is not a multiple of the specified value")],
  ["maximum", limit("exclusiveMaximum")],
  ["minimum", limit("exclusiveMinimum")],
  ["pattern", plain("regular expression did not match")],
  ["maxLength", length],
  ["minLength", length],
  ["minItems", countItems],
  ["maxItems", countItems],
  [
    "uniqueItems",
    plain("found a duplicate item", ({ value }) => ({ duplicatedValue: duplicatedValue(value) })),
  ],
  ["items", items],
  ["additionalItems", additionalItems],
  ["properties", properties],
  ["additionalProperties", additionalProperties],
  ["patternProperties", patternProperties],
  ["required", required],
  ["minProperties", countProperties],
  ["maxProperties", countProperties],
  ["dependencies", dependencies],
  ["allOf", schemasNotSatisfied],
  ["anyOf", schemasNotSatisfied],
  ["oneOf", oneOf],
  ["not", () => ({ reason: "child expression matched" })],
  ["enum", plain("value was not found in enum")],
  ["bsonType", type],
  ["type", type],
];

/** Wraps an encoded document as a RawValue. */
export function documentAsRawValue(document: Buffer): RawValue {
  return { bytes: document, type: bsonTypes.document, at: 0, end: document.length };
}
