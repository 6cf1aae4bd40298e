/** The schemas that the document routes share. */
import { array, boolean, integer, object, oneOf, optional, string } from "../schema.ts";
import type { JsonSchema, Schema } from "../schema.ts";

/**
 * Returns a body schema that is documented but not validated. The route parses the body itself,
 * because JSON.parse() would lose types and field order.
 */
export function extendedJsonSchema<Body = Buffer>(json: JsonSchema): Schema<Body> {
  return { json, checked: {} };
}

export const bucketNameSchema = string({ description: "Name of the bucket", minLength: 1 });
export const bucketParams = object({ bucket: bucketNameSchema });
export const documentParams = object({
  bucket: bucketNameSchema,
  id: string({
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

export const jsonStyleFields = {
  json: optional(
    oneOf(["relaxed", "canonical"], {
      description: "Format of values in the response: canonical preserves number types",
      default: "relaxed",
    }),
  ),
};

/** Returns the extended JSON style that the request chose for the response. */
export function jsonStyleOf(query: { readonly json?: string }): { readonly isCanonical: boolean } {
  return { isCanonical: query.json === "canonical" };
}

const jsonObject = (description: string): Schema<string> => string({ description });

export const queryOptionFields = {
  collation: optional(jsonObject("How strings are compared, as in MongoDB")),
  hint: optional(string({ description: "Name or key of the index to use" })),
  maxTimeMs: optional(integer({ description: "Time limit of the query", minimum: 0 })),
};

export const filterFields = {
  filter: optional(jsonObject('Which documents, such as {"age": {"$gt": 5}}; default: all')),
  ...queryOptionFields,
};

const pageFields = {
  pageSize: optional(
    integer({ description: "Page size, in documents", minimum: 1, maximum: 10_000 }),
  ),
  after: optional(string({ description: "Page token: the next value of the previous page" })),
};

export const findFields = {
  ...filterFields,
  sort: optional(jsonObject('Order, such as {"age": -1}')),
  projection: optional(jsonObject('Fields to return, such as {"name": 1}')),
  skip: optional(integer({ description: "Number of documents to skip", minimum: 0 })),
  limit: optional(integer({ description: "Maximum number of documents; 0: no limit", minimum: 0 })),
  ...pageFields,
};

export const formatFields = {
  ...jsonStyleFields,
  format: optional(
    oneOf(["json", "ndjson"], { description: "Default: as the Accept header says, else json" }),
  ),
};

/** The fields that are JSON objects in a body and JSON-encoded strings in a URL. */
export const jsonFieldNames: ReadonlySet<string> = new Set(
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
export function toBodySchema(fields: Readonly<Record<string, Schema<unknown>>>, title: string) {
  const properties = Object.entries(fields).map(([name, { json }]) => {
    const { description = "" } = json;
    const form = bodyForms[name] ?? (jsonFieldNames.has(name) ? anyObject : undefined);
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
export const DocumentBody = extendedJsonSchema(documentJsonSchema);

export const insertResultFields = {
  inserted: integer(),
  failed: integer({ description: "Documents that were refused" }),
  errors: array(object({ index: integer(), code: string(), message: string() }), {
    description: "The reasons, for up to 1000 of them; index counts from 0",
  }),
};

export const UpdateResultSchema = object({
  matched: integer(),
  modified: integer(),
  upsertedId: optional({ json: { description: "The _id of a document that was inserted" } }),
});

export const IndexStateSchema = object(
  {
    name: string(),
    key: { json: { type: "object", description: "Fields in their order, 1 or -1 each" } },
    state: oneOf(["building", "ready", "failed"]),
    progress: { json: { type: "number", description: "Progress of a build, from 0 to 1" } },
    unique: boolean(),
    sparse: boolean(),
    hidden: boolean(),
    partialFilter: optional({ json: { type: "object" } }),
    expireAfterSeconds: optional(integer()),
    collation: optional({ json: { type: "object" } }),
    error: optional(string({ description: "Why the build failed, or a duplicate that it found" })),
  },
  { title: "Index" },
);
