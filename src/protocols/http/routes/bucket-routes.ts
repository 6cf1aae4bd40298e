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
  queryFieldsToBodySchema,
  bucketNameSchema,
  bucketParamsSchema,
  IndexStateSchema,
} from "../documents/document-schemas.ts";
import { openCallerDocumentAccess } from "../documents/http-document-service.ts";
import { RequestFieldReader } from "../documents/request-field-reader.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import {
  arraySchema,
  booleanSchema,
  integerSchema,
  objectSchema,
  enumSchema,
  optionalSchema,
  stringSchema,
} from "../schema.ts";

const bucketPath = "/api/v1/buckets/{bucket}";
const levels = ["off", "strict", "moderate"] as const;
const actions = ["error", "warn"] as const;

const optionFields = {
  validator: optionalSchema(stringSchema({ description: "A filter that documents must match" })),
  validationLevel: optionalSchema(
    enumSchema(levels, {
      description: "moderate: documents that did not match before may stay so",
    }),
  ),
  validationAction: optionalSchema(enumSchema(actions)),
  collation: optionalSchema(
    stringSchema({ description: "How strings are compared; fixed when the bucket is created" }),
  ),
};

const bucketFields = {
  name: stringSchema(),
  validator: optionalSchema({ json: { type: "object" } }),
  validationLevel: optionalSchema(enumSchema(levels)),
  validationAction: optionalSchema(enumSchema(actions)),
  collation: optionalSchema({ json: { type: "object" } }),
};

const Bucket = objectSchema(bucketFields, { title: "Bucket" });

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
    200: jsonResponseSpec(
      "In the order of their names",
      objectSchema({ buckets: arraySchema(Bucket) }),
    ),
  },
  async handle(_request, backend) {
    const scope = openCallerDocumentAccess(backend);
    const buckets = await scope.settled(scope.documents.listBucketsInSlices(scope.context));
    return okResponse({ buckets: buckets.filter(({ isRemoved }) => !isRemoved).map(bucketJson) });
  },
});

const getBucket = defineRoute({
  method: "GET",
  path: bucketPath,
  operation: documentOperations.describe,
  summary: "One bucket with its size",
  params: bucketParamsSchema,
  responses: {
    200: jsonResponseSpec(
      "The bucket",
      objectSchema(
        {
          ...bucketFields,
          documents: integerSchema({ description: "Number of documents" }),
          bytes: integerSchema({ description: "Size of the documents" }),
          shards: optionalSchema(
            arraySchema(integerSchema({ description: "Absent with one process" })),
          ),
          shardKey: optionalSchema(
            arraySchema(stringSchema({ description: "Fields by which it is divided" })),
          ),
        },
        { title: "BucketWithSize" },
      ),
    ),
  },
  async handle({ params: { bucket } }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const { documents: service, context } = scope;
    const found = service.findBucket(context, bucket);
    if (found === undefined) throw noBucket(bucket);
    const { documents, bytes } = await scope.settled(service.stats(context, bucket));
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
  params: bucketParamsSchema,
  body: queryFieldsToBodySchema(optionFields, "BucketOptions"),
  isBodyOptional: true,
  bodyForm: "text",
  responses: { 200: jsonResponseSpec("The bucket", Bucket) },
  async handle({ params: { bucket }, body }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const options = optionsIn(RequestFieldReader.fromBody(body, Object.keys(optionFields)));
    const { documents, context } = scope;
    await scope.writeDurably(() => {
      const validator =
        options.validator ?? documents.findBucket(context, bucket)?.options.validator;
      return documents.withPreparedDefinition(context, { validator }, () => {
        const before = documents.findBucket(context, bucket);
        if (before === undefined) documents.createBucket(context, bucket, options);
        else change(before);
      });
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

function optionsIn(fields: RequestFieldReader): BucketOptions {
  return {
    validator: fields.document("validator"),
    validationLevel: enumField(fields, "validationLevel", levels),
    validationAction: enumField(fields, "validationAction", actions),
    collation: fields.document("collation"),
  };
}

function enumField<T extends string>(
  fields: RequestFieldReader,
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
  params: bucketParamsSchema,
  responses: {
    200: jsonResponseSpec("Whether it existed", objectSchema({ deleted: booleanSchema() })),
  },
  async handle({ params: { bucket } }, backend) {
    const scope = openCallerDocumentAccess(backend);
    return okResponse({
      deleted: await scope.settled(scope.documents.dropBucket(scope.context, bucket)),
    });
  },
});

const listIndexes = defineRoute({
  method: "GET",
  path: `${bucketPath}/indexes`,
  operation: documentOperations.listIndexes,
  summary: "The indexes of a bucket, with their build progress",
  params: bucketParamsSchema,
  responses: {
    200: jsonResponseSpec(
      "Excludes the _id index",
      objectSchema({ indexes: arraySchema(IndexStateSchema) }),
    ),
  },
  async handle({ params: { bucket } }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const indexes = await scope.settled(scope.documents.listIndexes(scope.context, bucket));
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
  key: stringSchema({ description: 'Fields in their order, such as {"city": 1, "age": -1}' }),
  name: optionalSchema(
    stringSchema({ description: "Default: made of the key, such as city_1_age_-1" }),
  ),
  unique: optionalSchema(booleanSchema({ description: "Refuse documents with the same values" })),
  sparse: optionalSchema(
    booleanSchema({ description: "Leave out documents without any of the fields" }),
  ),
  hidden: optionalSchema(
    booleanSchema({ description: "Maintain the index, but do not use it for queries" }),
  ),
  partialFilter: optionalSchema(
    stringSchema({ description: "Only matching documents are indexed" }),
  ),
  expireAfterSeconds: optionalSchema(
    integerSchema({
      description: "Delete documents this long after the date in the field",
      minimum: 0,
    }),
  ),
  collation: optionalSchema(stringSchema({ description: "How strings are compared" })),
};

const createIndex = defineRoute({
  method: "POST",
  path: `${bucketPath}/indexes`,
  operation: documentOperations.createIndex,
  summary: "Create an index; the response comes when it is built",
  params: bucketParamsSchema,
  query: objectSchema({
    wait: optionalSchema(booleanSchema({ description: "false: it is built in the background" })),
  }),
  body: queryFieldsToBodySchema(indexFields, "NewIndex"),
  bodyForm: "text",
  responses: { 201: jsonResponseSpec("Its name", objectSchema({ name: stringSchema() })) },
  async handle({ params: { bucket }, query: { wait = true }, body }, backend) {
    const scope = openCallerDocumentAccess(backend);
    const index = indexIn(RequestFieldReader.fromBody(body, Object.keys(indexFields)));
    const { documents, context } = scope;
    await scope.writeDurably(async () => {
      if (wait) await documents.createIndexes(context, bucket, [index]);
      else await documents.beginIndexes(context, bucket, [index]);
    });
    return { status: 201, body: { name: index.name ?? defaultIndexName(index.key) } };
  },
});

function indexIn(fields: RequestFieldReader): IndexRequest {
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
  params: objectSchema({ bucket: bucketNameSchema, name: stringSchema({ minLength: 1 }) }),
  responses: { 200: jsonResponseSpec("It existed", objectSchema({ deleted: booleanSchema() })) },
  async handle({ params: { bucket, name } }, backend) {
    const scope = openCallerDocumentAccess(backend);
    // Reject "*", which the engine would treat as a request to drop all indexes.
    if (name === "*") throw invalidFieldError("path.name", name, "the name of one index");
    await scope.settled(scope.documents.dropIndexes(scope.context, bucket, name));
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
