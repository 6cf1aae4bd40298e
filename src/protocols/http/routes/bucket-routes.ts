/** The routes that manage buckets and their indexes. */
import { CronosError } from "../../../base/errors.ts";
import { invalidFieldError } from "../../../base/invalid-argument.ts";
import { areEqual } from "../../../bson/compare.ts";
import { printExtendedValue } from "../../../bson/extended-json.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type {
  BucketInfo,
  BucketOptions,
  IndexInfo,
  IndexRequest,
} from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { defaultIndexName } from "../../../models/documents/define-index.ts";
import {
  toBodySchema,
  bucketNameSchema,
  bucketParams,
  IndexStateSchema,
} from "../documents/document-schemas.ts";
import { openScopedDocuments } from "../documents/http-documents.ts";
import { RequestFields } from "../documents/request-fields.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import { array, boolean, integer, object, oneOf, optional, string } from "../schema.ts";

const bucketPath = "/api/v1/buckets/{bucket}";
const levels = ["off", "strict", "moderate"] as const;
const actions = ["error", "warn"] as const;

const optionFields = {
  validator: optional(string({ description: "A filter that documents must match" })),
  validationLevel: optional(
    oneOf(levels, { description: "moderate: documents that did not match before may stay so" }),
  ),
  validationAction: optional(oneOf(actions)),
  collation: optional(
    string({ description: "How strings are compared; fixed when the bucket is created" }),
  ),
};

const bucketFields = {
  name: string(),
  validator: optional({ json: { type: "object" } }),
  validationLevel: optional(oneOf(levels)),
  validationAction: optional(oneOf(actions)),
  collation: optional({ json: { type: "object" } }),
};

const Bucket = object(bucketFields, { title: "Bucket" });

function bucketJson({ name, options }: BucketInfo): object {
  const { validator, validationLevel, validationAction, collation } = options;
  return {
    name,
    validator: plain(validator),
    validationLevel,
    validationAction,
    collation: plain(collation),
  };
}

function plain(document: BsonDocument | undefined): unknown {
  return document && (JSON.parse(printExtendedValue(document)) as unknown);
}

const listBuckets = defineRoute({
  method: "GET",
  path: "/api/v1/buckets",
  operation: documentOperations.list,
  summary: "The buckets of the namespace",
  responses: {
    200: jsonResponseSpec("In the order of their names", object({ buckets: array(Bucket) })),
  },
  async handle(_request, backend) {
    const place = openScopedDocuments(backend);
    const buckets = await place.settled(place.documents.listBuckets(place.context));
    return okResponse({ buckets: buckets.filter(({ isRemoved }) => !isRemoved).map(bucketJson) });
  },
});

const getBucket = defineRoute({
  method: "GET",
  path: bucketPath,
  operation: documentOperations.describe,
  summary: "One bucket with its size",
  params: bucketParams,
  responses: {
    200: jsonResponseSpec(
      "The bucket",
      object(
        {
          ...bucketFields,
          documents: integer({ description: "Number of documents" }),
          bytes: integer({ description: "Size of the documents" }),
          shards: optional(array(integer({ description: "Absent with one process" }))),
          shardKey: optional(array(string({ description: "Fields by which it is divided" }))),
        },
        { title: "BucketWithSize" },
      ),
    ),
  },
  async handle({ params: { bucket } }, backend) {
    const place = openScopedDocuments(backend);
    const { documents: service, context } = place;
    const found = service.findBucket(context, bucket);
    if (found === undefined) throw noBucket(bucket);
    const { documents, bytes } = await place.settled(service.stats(context, bucket));
    const { shards, key } = found.layout;
    const where = backend.shards !== undefined && { shards };
    return okResponse({
      ...bucketJson(found),
      documents,
      bytes,
      ...where,
      shardKey: key && [...key.keys()],
    });
  },
});

function noBucket(bucket: string): CronosError {
  const details = { bucket };
  return new CronosError("NOT_FOUND", `No bucket ${JSON.stringify(bucket)}`, { details });
}

const configureBucket = defineRoute({
  method: "PUT",
  path: bucketPath,
  operation: documentOperations.create,
  summary: "Create a bucket, or change how its documents are validated",
  params: bucketParams,
  body: toBodySchema(optionFields, "BucketOptions"),
  isBodyOptional: true,
  bodyForm: "text",
  responses: { 200: jsonResponseSpec("The bucket", Bucket) },
  async handle({ params: { bucket }, body }, backend) {
    const place = openScopedDocuments(backend);
    const options = optionsIn(RequestFields.fromBody(body, Object.keys(optionFields)));
    const { documents, context } = place;
    await place.writeDurably(() => {
      const before = documents.findBucket(context, bucket);
      if (before === undefined) documents.createBucket(context, bucket, options);
      else change(before);
    });
    return okResponse(bucketJson(documents.findBucket(context, bucket) as BucketInfo));

    function change(before: BucketInfo): void {
      const { collation, ...others } = options;
      const known = before.options.collation;
      if (collation !== undefined && !(known !== undefined && areEqual(collation, known))) {
        const expected = "the one that the bucket was created with";
        throw invalidFieldError("body.collation", plain(collation), expected);
      }
      documents.changeBucket(context, bucket, others);
    }
  },
});

function optionsIn(fields: RequestFields): BucketOptions {
  return {
    validator: fields.document("validator"),
    validationLevel: enumField(fields, "validationLevel", levels),
    validationAction: enumField(fields, "validationAction", actions),
    collation: fields.document("collation"),
  };
}

function enumField<T extends string>(
  fields: RequestFields,
  name: string,
  known: readonly T[],
): T | undefined {
  const text = fields.text(name);
  const found = known.find((each) => each === text);
  if (text === undefined || found !== undefined) return found;
  throw invalidFieldError(`body.${name}`, text, `one of ${known.join(", ")}`);
}

const dropBucket = defineRoute({
  method: "DELETE",
  path: bucketPath,
  operation: documentOperations.drop,
  summary: "Delete a bucket with its documents and indexes",
  params: bucketParams,
  responses: { 200: jsonResponseSpec("Whether it existed", object({ deleted: boolean() })) },
  async handle({ params: { bucket } }, backend) {
    const place = openScopedDocuments(backend);
    return okResponse({
      deleted: await place.settled(place.documents.dropBucket(place.context, bucket)),
    });
  },
});

const listIndexes = defineRoute({
  method: "GET",
  path: `${bucketPath}/indexes`,
  operation: documentOperations.listIndexes,
  summary: "The indexes of a bucket, with their build progress",
  params: bucketParams,
  responses: {
    200: jsonResponseSpec("Excludes the _id index", object({ indexes: array(IndexStateSchema) })),
  },
  async handle({ params: { bucket } }, backend) {
    const place = openScopedDocuments(backend);
    const indexes = await place.settled(place.documents.listIndexes(place.context, bucket));
    return okResponse({ indexes: indexes.map(indexJson) });
  },
});

function indexJson(index: IndexInfo): object {
  const { name, key, state, progress, expireAfterSeconds, error } = index;
  return {
    name,
    key: plain(key),
    state,
    progress,
    unique: index.isUnique === true,
    sparse: index.isSparse === true,
    hidden: index.isHidden === true,
    partialFilter: plain(index.partialFilter),
    expireAfterSeconds,
    collation: plain(index.collation),
    error,
  };
}

const indexFields = {
  key: string({ description: 'Fields in their order, such as {"city": 1, "age": -1}' }),
  name: optional(string({ description: "Default: made of the key, such as city_1_age_-1" })),
  unique: optional(boolean({ description: "Refuse documents with the same values" })),
  sparse: optional(boolean({ description: "Leave out documents without any of the fields" })),
  hidden: optional(boolean({ description: "Maintain the index, but do not use it for queries" })),
  partialFilter: optional(string({ description: "Only matching documents are indexed" })),
  expireAfterSeconds: optional(
    integer({ description: "Delete documents this long after the date in the field", minimum: 0 }),
  ),
  collation: optional(string({ description: "How strings are compared" })),
};

const createIndex = defineRoute({
  method: "POST",
  path: `${bucketPath}/indexes`,
  operation: documentOperations.createIndex,
  summary: "Create an index; the response comes when it is built",
  params: bucketParams,
  query: object({
    wait: optional(boolean({ description: "false: it is built in the background" })),
  }),
  body: toBodySchema(indexFields, "NewIndex"),
  bodyForm: "text",
  responses: { 201: jsonResponseSpec("Its name", object({ name: string() })) },
  async handle({ params: { bucket }, query: { wait = true }, body }, backend) {
    const place = openScopedDocuments(backend);
    const index = indexIn(RequestFields.fromBody(body, Object.keys(indexFields)));
    const { documents, context } = place;
    await place.writeDurably(async () => {
      if (wait) await documents.createIndexes(context, bucket, [index]);
      else await documents.beginIndexes(context, bucket, [index]);
    });
    return { status: 201, body: { name: index.name ?? defaultIndexName(index.key) } };
  },
});

function indexIn(fields: RequestFields): IndexRequest {
  return {
    key: fields.required("key", fields.document("key")),
    name: fields.text("name"),
    isUnique: fields.flag("unique"),
    isSparse: fields.flag("sparse"),
    isHidden: fields.flag("hidden"),
    partialFilter: fields.document("partialFilter"),
    expireAfterSeconds: fields.count("expireAfterSeconds"),
    collation: fields.document("collation"),
  };
}

const dropIndex = defineRoute({
  method: "DELETE",
  path: `${bucketPath}/indexes/{name}`,
  operation: documentOperations.dropIndex,
  summary: "Delete an index",
  params: object({ bucket: bucketNameSchema, name: string({ minLength: 1 }) }),
  responses: { 200: jsonResponseSpec("It existed", object({ deleted: boolean() })) },
  async handle({ params: { bucket, name } }, backend) {
    const place = openScopedDocuments(backend);
    // Reject "*", which the engine would treat as a request to drop all indexes.
    if (name === "*") throw invalidFieldError("path.name", name, "the name of one index");
    await place.settled(place.documents.dropIndexes(place.context, bucket, name));
    return okResponse({ deleted: true });
  },
});

export const bucketRoutes = defineRouteGroup("Documents", {
  listBuckets,
  getBucket,
  configureBucket,
  dropBucket,
  listIndexes,
  createIndex,
  dropIndex,
});
