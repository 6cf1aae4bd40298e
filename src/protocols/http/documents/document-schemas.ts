/** The schemas that the document routes share. */
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";
import type { JsonSchema, Schema } from "../schema.ts";

/**
 * Returns a body schema that is documented but not validated. The route parses the body itself,
 * because JSON.parse() would lose types and field order.
 */
export function extendedJsonSchema<Body = Buffer>(json: JsonSchema): Schema<Body> {
  return { json, checked: {} };
}

export const bucketNameSchema = stringSchema({ description: "Name of the bucket", minLength: 1 });
export const bucketParamsSchema = objectSchema({ bucket: bucketNameSchema });
export const documentParamsSchema = objectSchema({
  bucket: bucketNameSchema,
  id: stringSchema({
    description:
      "The _id: 24 hexadecimal digits are an ObjectId, digits a number, and other text a string. " +
      'Text in quotes is always a string: "5"',
    minLength: 1,
  }),
});

export const documentJsonSchema: JsonSchema = {
  type: "object",
  title: "Document",
  description: "A document, in MongoDB's extended JSON",
  additionalProperties: true,
};
export const DocumentSchema: Schema<object> = { json: documentJsonSchema };

export const jsonStyleFieldSchemas = {
  json: optionalSchema(
    enumSchema(["relaxed", "canonical"], {
      description: "Format of values in the response: canonical preserves number types",
      default: "relaxed",
    }),
  ),
};

/** Returns the extended JSON style that the request chose for the response. */
export function jsonStyleOf(query: { readonly json?: string }): { readonly isCanonical: boolean } {
  return { isCanonical: query.json === "canonical" };
}

const jsonObject = (description: string): Schema<string> => stringSchema({ description });

export const queryOptionFieldSchemas = {
  collation: optionalSchema(jsonObject("How strings are compared, as in MongoDB")),
  hint: optionalSchema(stringSchema({ description: "Name or key of the index to use" })),
  maxTimeMs: optionalSchema(integerSchema({ description: "Time limit of the query", minimum: 0 })),
};

export const filterFieldSchemas = {
  filter: optionalSchema(jsonObject('Which documents, such as {"age": {"$gt": 5}}; default: all')),
  ...queryOptionFieldSchemas,
};

const pageFields = {
  pageSize: optionalSchema(
    integerSchema({ description: "Page size, in documents", minimum: 1, maximum: 10_000 }),
  ),
  after: optionalSchema(
    stringSchema({ description: "Page token: the next value of the previous page" }),
  ),
};

export const findQueryFieldSchemas = {
  ...filterFieldSchemas,
  sort: optionalSchema(jsonObject('Order, such as {"age": -1}')),
  projection: optionalSchema(jsonObject('Fields to return, such as {"name": 1}')),
  skip: optionalSchema(integerSchema({ description: "Number of documents to skip", minimum: 0 })),
  limit: optionalSchema(
    integerSchema({ description: "Maximum number of documents; 0: no limit", minimum: 0 }),
  ),
  ...pageFields,
};

export const outputFormatFieldSchemas = {
  ...jsonStyleFieldSchemas,
  format: optionalSchema(
    enumSchema(["json", "ndjson"], {
      description: "Default: as the Accept header says, else json",
    }),
  ),
};

/** The fields that are JSON objects in a body and JSON-encoded strings in a URL. */
export const jsonValuedFieldNames: ReadonlySet<string> = new Set(
  "filter sort projection collation let hint pipeline key partialFilter validator".split(" "),
);

const anyObject: JsonSchema = { type: "object", additionalProperties: true };
const stages: JsonSchema = { type: "array", items: anyObject };

/** The body schemas of the JSON fields that are not simply objects. */
const bodyForms: Readonly<Record<string, JsonSchema>> = {
  pipeline: stages,
  update: { anyOf: [anyObject, stages] },
  hint: { anyOf: [{ type: "string" }, anyObject] },
};

/** Converts the schemas of query parameters into the schema of a body with the same fields. */
export function queryFieldsToBodySchema(
  fields: Readonly<Record<string, Schema<unknown>>>,
  title: string,
) {
  const properties = Object.entries(fields).map(([name, { json }]) => {
    const { description = "" } = json;
    const form = bodyForms[name] ?? (jsonValuedFieldNames.has(name) ? anyObject : undefined);
    return [name, form === undefined ? json : { ...form, description }] as const;
  });
  const required = Object.entries(fields).flatMap(([name, each]) => {
    return each.isOptional === true ? [] : [name];
  });
  return extendedJsonSchema({
    type: "object",
    title,
    properties: Object.fromEntries(properties) as Readonly<Record<string, JsonSchema>>,
    ...(required.length === 0 ? {} : { required }),
    additionalProperties: false,
  });
}

/** A body that is one document. */
export const DocumentBodySchema = extendedJsonSchema(documentJsonSchema);

export const insertResultFieldSchemas = {
  inserted: integerSchema(),
  failed: integerSchema({ description: "Documents that were refused" }),
  errors: arraySchema(
    objectSchema({ index: integerSchema(), code: stringSchema(), message: stringSchema() }),
    {
      description: "The reasons, for up to 1000 of them; index counts from 0",
    },
  ),
};

export const UpdateResultSchema = objectSchema({
  matched: integerSchema(),
  modified: integerSchema(),
  upsertedId: optionalSchema({ json: { description: "The _id of a document that was inserted" } }),
});

export const IndexStateSchema = objectSchema(
  {
    name: stringSchema(),
    key: { json: { type: "object", description: "Fields in their order, 1 or -1 each" } },
    state: enumSchema(["building", "ready", "failed"]),
    progress: { json: { type: "number", description: "Progress of a build, from 0 to 1" } },
    unique: booleanSchema(),
    sparse: booleanSchema(),
    hidden: booleanSchema(),
    partialFilter: optionalSchema({ json: { type: "object" } }),
    expireAfterSeconds: optionalSchema(integerSchema()),
    collation: optionalSchema({ json: { type: "object" } }),
    error: optionalSchema(
      stringSchema({ description: "Why the build failed, or a duplicate that it found" }),
    ),
  },
  { title: "Index" },
);
