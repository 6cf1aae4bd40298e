/**
 * Explains why a value does not satisfy a $jsonSchema, in MongoDB's format: one document for each
 * failing keyword.
 */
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
import { countPassing } from "../condition-list.ts";
import { canonicalEqualityKey } from "../schema/canonical.ts";
import { documentOrEmpty } from "../schema/nested-keywords.ts";
import { ValidSchema } from "../schema/schema-test.ts";
import { collectReasons } from "./collect-reasons.ts";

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
  const present = () => keywords.filter(([name]) => schema.has(name));
  return collectReasons(present, ([name, describe]) => {
    if (isSatisfied(schema, name, value)) return undefined;
    // If the value has the wrong type, type-specific keywords such as minLength are not reported.
    if (typedKeywords.has(name) && hasOtherType(schema, value)) return undefined;
    const described = describe({ name, wanted: schema.get(name) as BsonValue, schema, value });
    return bsonDocumentFromFields({ operatorName: name, ...described });
  });
}

function hasOtherType(schema: BsonDocument, value: RawValue): boolean {
  return !isSatisfied(schema, "bsonType", value) || !isSatisfied(schema, "type", value);
}

/** Returns the title and description of a schema. */
export function schemaAnnotations(schema: BsonDocument): BsonFieldValues {
  return { title: schema.get("title"), description: schema.get("description") };
}

function isValid(schema: BsonDocument, { bytes, type, at }: RawValue): boolean {
  return ValidSchema.of(schema).test(bytes, type, at);
}

function isSatisfied(schema: BsonDocument, name: string, { bytes, type, at }: RawValue): boolean {
  return ValidSchema.of(schema).keywordTests().get(name)?.(bytes, type, at) ?? true;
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
  const listProperties = () => {
    const found = new Map(partsOf(value).map((part) => [part.name, part]));
    return Array.from(documentOrEmpty(wanted), ([name, schema]) => ({
      schema,
      part: found.get(name),
    }));
  };
  const propertiesNotSatisfied = collectReasons(listProperties, ({ schema, part }) => {
    if (part === undefined || !isDocument(schema) || isValid(schema, part)) return undefined;
    return bsonDocumentFromFields({
      propertyName: part.name,
      ...schemaAnnotations(schema),
      details: schemaFailureReasons(schema, part),
    });
  });
  return { propertiesNotSatisfied };
};

const patternProperties: Describe = ({ schema: parent, wanted, value }) => {
  const listPatterns = () => {
    const parts = partsOf(value);
    return Array.from(documentOrEmpty(wanted), ([pattern, schema]) => ({ pattern, schema, parts }));
  };
  const details = collectReasons(listPatterns, ({ pattern, schema, parts }) => {
    const matches = ValidSchema.of(parent).nameTest(pattern);
    const describe = (part: Part): BsonDocument | undefined => {
      if (!matches(part.name) || !isDocument(schema) || isValid(schema, part)) return undefined;
      return bsonDocumentFromFields({
        propertyName: part.name,
        ...schemaAnnotations(schema),
        regexMatched: pattern,
        details: schemaFailureReasons(schema, part),
      });
    };
    return collectReasons(() => parts, describe, 1)[0];
  });
  return { details };
};

const additionalProperties: Describe = (failure) => {
  const { schema, value, wanted } = failure;
  const known = documentOrEmpty(schema.get("properties"));
  const valid = ValidSchema.of(schema);
  let patterns: readonly string[] | undefined;
  const isAdditional = (name: string): boolean => {
    if (known.has(name)) return false;
    patterns ??= [...documentOrEmpty(schema.get("patternProperties")).keys()];
    return countPassing(patterns, (pattern) => valid.nameTest(pattern)(name), 1) === 0;
  };
  const listParts = () => partsOf(value);
  if (!isDocument(wanted)) {
    const names = collectReasons(listParts, ({ name }) => (isAdditional(name) ? name : undefined));
    return { specifiedAs: specified(failure), additionalProperties: names };
  }
  const describe = (part: Part): BsonDocument | undefined => {
    if (!isAdditional(part.name) || isValid(wanted, part)) return undefined;
    const details = schemaFailureReasons(wanted, part);
    return bsonDocumentFromFields({ failingProperty: part.name, details });
  };
  return {
    ...schemaAnnotations(wanted),
    reason: "at least one additional property did not match the subschema",
    ...Object.fromEntries(collectReasons(listParts, describe, 1)[0] ?? []),
  };
};

const required: Describe = (failure) => ({
  specifiedAs: specified(failure),
  missingProperties: missing(failure.wanted, failure.value).toSorted(),
});

const dependencies: Describe = ({ wanted, value }) => {
  const listRules = () => {
    const there = new Set(partsOf(value).map(({ name }) => name));
    return [...documentOrEmpty(wanted)].filter(([name]) => there.has(name));
  };
  const failingDependencies = collectReasons(listRules, ([conditionalProperty, rule]) => {
    if (isDocument(rule)) {
      if (isValid(rule, value)) return undefined;
      const details = schemaFailureReasons(rule, value);
      return bsonDocumentFromFields({ conditionalProperty, details });
    }
    const missingProperties = missing(rule, value);
    if (missingProperties.length === 0) return undefined;
    return bsonDocumentFromFields({ conditionalProperty, missingProperties });
  });
  return { failingDependencies };
};

function itemReason(
  schema: BsonValue | undefined,
  part: Part,
  itemIndex: number,
): BsonDocument | undefined {
  if (!isDocument(schema) || isValid(schema, part)) return undefined;
  return bsonDocumentFromFields({ itemIndex, details: schemaFailureReasons(schema, part) });
}

/** Describes the first array item from the index `from` on that does not satisfy the schema. */
function badItem(reason: string, { wanted, value }: Failure, from: number): BsonFieldValues {
  const describe = (part: Part, index: number) => itemReason(wanted, part, from + index);
  const [first = []] = collectReasons(() => partsOf(value).slice(from), describe, 1);
  return { ...schemaAnnotations(documentOrEmpty(wanted)), reason, ...Object.fromEntries(first) };
}

const items: Describe = (failure) => {
  const { wanted, value } = failure;
  if (!isArray(wanted))
    return badItem("At least one item did not match the sub-schema", failure, 0);
  const describe = (part: Part, index: number) => itemReason(wanted[index], part, index);
  return { details: collectReasons(() => partsOf(value), describe) };
};

const additionalItems: Describe = (failure) => {
  const { schema, value, wanted } = failure;
  const known = schema.get("items");
  const from = isArray(known) ? known.length : 0;
  if (isDocument(wanted))
    return badItem("At least one additional item did not match the sub-schema", failure, from);
  return {
    specifiedAs: specified(failure),
    reason: "found additional items",
    additionalItems: partsOf(value).slice(from).map(readValue),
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
  const describe = (schema: BsonValue, index: number): BsonDocument | undefined => {
    if (!isDocument(schema) || isValid(schema, value)) return undefined;
    const details = schemaFailureReasons(schema, value);
    return bsonDocumentFromFields({ index, ...schemaAnnotations(schema), details });
  };
  return { schemasNotSatisfied: collectReasons(() => schemas, describe) };
};

const oneOf: Describe = (failure) => {
  const { wanted, value } = failure;
  const schemas = isArray(wanted) ? wanted : [];
  const indexIfValid = (schema: BsonValue, index: number): number | undefined =>
    isDocument(schema) && isValid(schema, value) ? index : undefined;
  const matchingSchemaIndexes = collectReasons(() => schemas, indexIfValid);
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
