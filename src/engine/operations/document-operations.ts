/**
 * The operations on documents. Permission rules treat a bucket as a key. Values in documents are
 * checked when they are encoded, not here.
 */
import { readField } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import type { AccessRequest } from "../auth/access-request.ts";
import { adminAccessRequest } from "../auth/admin-request.ts";
import { toBinaryString } from "../auth/binary.ts";
import { moveCollectionAction } from "../auth/roles.ts";
import {
  objectWithFields,
  booleanOrNullShape,
  listOf,
  comparableNumberShape,
  numberShape,
  oneOf,
  optional,
  nonEmptyTextShape,
  textShape,
} from "../common/shape.ts";
import type { Shape } from "../common/shape.ts";
import type {
  BucketApi,
  BucketScope,
  CountOptions,
  FindOneAndDeleteOptions,
  FindOneAndReplaceOptions,
  FindOneAndUpdateOptions,
  FindOneOptions,
  FindOptions,
  IndexOptions,
  ReplaceOptions,
  SearchOptions,
  UpdateOneOptions,
  UpdateOptions,
  VectorSearchOptions,
  WatchOptions,
} from "../documents/library/bucket-api.ts";
import type {
  BucketCall,
  BucketCallName,
  BucketCursorCall,
} from "../documents/library/bucket-call-executor.ts";
import type { AnyDocument } from "../documents/library/document-types.ts";
import {
  markSignatureSynchronous,
  createArgumentCheckWrapper,
  defineCallSignature,
} from "./check-calls.ts";
import type { CallSignature } from "./check-calls.ts";
import { namespaceAccessRequest, parseCommandRule } from "./operation.ts";
import type { OperationArguments, OperationDefinition, OperationScope } from "./operation.ts";
import {
  bucketsInPipeline,
  changeStreamScope,
  pipelineListsClients,
} from "./pipeline-resources.ts";

/** Accepts an object or a Map. */
const document: Shape = {
  expected: "an object",
  accepts: (given) => {
    if (typeof given !== "object" || given === null) return false;
    return !Array.isArray(given) && !ArrayBuffer.isView(given);
  },
};
const documents: Shape = { ...listOf(document), expected: "a list of objects" };
/** Accepts an object of update operators or an array of pipeline stages. */
const update: Shape = {
  expected: "an object with operators, or a list of them",
  accepts: (given) => document.accepts(given) || documents.accepts(given),
};
/** Accepts an index name or an index key specification. */
const index: Shape = {
  expected: "the name of an index, or its key",
  accepts: (given) => typeof given === "string" || document.accepts(given),
};

const search = {
  collation: optional(document),
  let: optional(document),
  hint: optional(index),
  maxTimeMs: optional(numberShape),
};
const sorted = { ...search, sort: optional(document) };
const projected = { ...sorted, projection: optional(document) };
const upserting = { upsert: optional(booleanOrNullShape) };
const returning = {
  ...projected,
  ...upserting,
  returnDocument: optional(oneOf(["before", "after"])),
};
const filtering = { arrayFilters: optional(documents) };
const skipping = { skip: optional(numberShape) };
const limited = { ...skipping, limit: optional(numberShape) };

const filter = { filter: document };
const someFilter = { filter: optional(document) };
const searchOptions = optional(objectWithFields<SearchOptions>(search));
const one = { ...projected, ...skipping };

type Doc = AnyDocument;

/** The access to the bucket that key rules must allow. A write with a filter also reads. */
type BucketAccess = "read" | "write" | "read and write";

/**
 * Returns a builder for a command's operations. `command` is its name without "bucket.", followed
 * by additional ACL categories.
 */
function onBucket(
  command: string,
  use: BucketAccess,
): (row?: CallSignature) => OperationDefinition {
  const writes = use !== "read";
  const rule = parseCommandRule(
    `bucket.${command.replace(" ", ` ${writes ? "write" : "read"} document `)}`,
  );
  const needs = (
    _args: OperationArguments,
    { namespace, bucket }: OperationScope,
  ): readonly AccessRequest[] => {
    const keys = bucket === undefined ? [] : [toBinaryString(bucket)];
    return [{ ...namespaceAccessRequest(namespace, rule), keys, reads: use !== "write" }];
  };
  return (row = defineCallSignature()) => ({ ...row, rule, writes: () => writes, needs });
}

/** Extends an operation's access requests with the fields that `more` returns. */
function withAccessRequestFields(
  operation: OperationDefinition,
  more: (args: OperationArguments, scope: OperationScope) => Partial<AccessRequest>,
): OperationDefinition {
  const needs: OperationDefinition["needs"] = (args, scope) => {
    return operation.needs(args, scope).map((request) => ({ ...request, ...more(args, scope) }));
  };
  return { ...operation, needs };
}

/** Works like onBucket(), for operations on documents, which any shard can route. */
const onDocuments: typeof onBucket = (command, use) => (row) => {
  return { ...onBucket(command, use)(row), owner: "bucket" };
};

const inserting = onDocuments("insert slow", "write");
const querying = onDocuments("query slow", "read");
const updating = onDocuments("update slow", "read and write");
const deleting = onDocuments("delete slow", "read and write");
const modifying = onDocuments("findandmodify slow", "read and write");
const query = querying();
const merge = updating();
const remove = onBucket("remove fast", "write")();
const purge = onBucket("purge slow", "write")();
const create = onBucket("create slow", "write")();

/** Watching a whole namespace requires read access to all its keys. */
const watch = withAccessRequestFields(
  onDocuments(
    "watch blocking slow",
    "read",
  )(
    markSignatureSynchronous(
      defineCallSignature({
        options: optional(objectWithFields<WatchOptions>({ after: optional(textShape) })),
      }),
    ),
  ),
  (_args, { bucket }) => (bucket === undefined ? { ranges: [{}] } : {}),
);
const watchEverywhere = withAccessRequestFields(watch, () => ({
  inOne: "a change stream of a database",
}));

function pipelineIn([pipeline]: OperationArguments): BsonValue {
  return (pipeline ?? null) as BsonValue;
}

/**
 * Adds permission checks for the buckets used by a pipeline, which is the decoded first argument.
 */
function withPipeline(operation: OperationDefinition): OperationDefinition {
  const needs: OperationDefinition["needs"] = (args, scope) => {
    const pipeline = pipelineIn(args);
    const changes = changeStreamScope(pipeline);
    const own = changes === undefined ? operation : changes === "here" ? watch : watchEverywhere;
    const others = bucketsInPipeline(pipeline).flatMap(({ namespace, bucket, isWritten }) => {
      const other = { namespace: namespace ?? scope.namespace, bucket };
      return (isWritten ? merge : query).needs([], other);
    });
    const clients = pipelineListsClients(pipeline) ? [adminAccessRequest("client|list")] : [];
    return [...own.needs([], scope), ...others, ...clients];
  };
  return { ...operation, needs };
}

const aggregate: OperationDefinition = {
  ...withPipeline(
    onDocuments(
      "aggregate slow",
      "read",
    )(defineCallSignature({ pipeline: documents, options: searchOptions })),
  ),
  writes: (args) => bucketsInPipeline(pipelineIn(args)).some(({ isWritten }) => isWritten),
};

const count = onDocuments(
  "count slow",
  "read",
)(
  defineCallSignature({
    ...someFilter,
    options: optional(objectWithFields<CountOptions>({ ...search, ...limited })),
  }),
);

const indexOptions = objectWithFields<IndexOptions>({
  name: optional(textShape),
  unique: optional(booleanOrNullShape),
  sparse: optional(booleanOrNullShape),
  hidden: optional(booleanOrNullShape),
  partialFilterExpression: optional(document),
  expireAfterSeconds: optional(numberShape),
  weights: optional(document),
  default_language: optional(textShape),
  language_override: optional(textShape),
  min: optional(comparableNumberShape),
  max: optional(comparableNumberShape),
  dimensions: optional(numberShape),
  distance: optional(oneOf(["cosine", "euclidean", "dot_product"])),
  collation: optional(document),
});

const vector: Shape = {
  expected: "a list of numbers, or a Float32Array",
  accepts: (given) => {
    if (Array.isArray(given)) return given.every((each) => typeof each === "number");
    return Object.prototype.toString.call(given) === "[object Float32Array]";
  },
};

const vectorOptions = objectWithFields<VectorSearchOptions<Doc>>({
  limit: optional(numberShape),
  filter: optional(document),
  minScore: optional(comparableNumberShape),
  projection: optional(document),
  collation: optional(document),
  let: optional(document),
  maxTimeMs: optional(numberShape),
});

/** The bucket operations that are available inside a transaction. */
export const transactionalOperations = {
  insert: inserting(defineCallSignature({ document })),
  insertOne: inserting(defineCallSignature({ document })),
  insertMany: inserting(defineCallSignature({ documents })),
  find: querying(
    defineCallSignature({
      ...someFilter,
      options: optional(objectWithFields<FindOptions<Doc>>({ ...one, ...limited })),
    }),
  ),
  findOne: querying(
    defineCallSignature({
      ...someFilter,
      options: optional(objectWithFields<FindOneOptions<Doc>>(one)),
    }),
  ),
  aggregate,
  count,
  countDocuments: count,
  distinct: onDocuments(
    "distinct slow",
    "read",
  )(defineCallSignature({ field: textShape, ...someFilter, options: searchOptions })),
  updateOne: updating(
    defineCallSignature({
      ...filter,
      update,
      options: optional(
        objectWithFields<UpdateOneOptions<Doc>>({ ...sorted, ...upserting, ...filtering }),
      ),
    }),
  ),
  updateMany: updating(
    defineCallSignature({
      ...filter,
      update,
      options: optional(objectWithFields<UpdateOptions>({ ...search, ...upserting, ...filtering })),
    }),
  ),
  replaceOne: updating(
    defineCallSignature({
      ...filter,
      document,
      options: optional(objectWithFields<ReplaceOptions<Doc>>({ ...sorted, ...upserting })),
    }),
  ),
  deleteOne: deleting(defineCallSignature({ ...filter, options: searchOptions })),
  deleteMany: deleting(defineCallSignature({ ...filter, options: searchOptions })),
  findOneAndUpdate: modifying(
    defineCallSignature({
      ...filter,
      update,
      options: optional(
        objectWithFields<FindOneAndUpdateOptions<Doc>>({ ...returning, ...filtering }),
      ),
    }),
  ),
  findOneAndReplace: modifying(
    defineCallSignature({
      ...filter,
      document,
      options: optional(objectWithFields<FindOneAndReplaceOptions<Doc>>(returning)),
    }),
  ),
  findOneAndDelete: modifying(
    defineCallSignature({
      ...filter,
      options: optional(objectWithFields<FindOneAndDeleteOptions<Doc>>(projected)),
    }),
  ),
  searchVectors: onDocuments(
    "vector slow",
    "read",
  )(defineCallSignature({ field: textShape, vector, options: optional(vectorOptions) })),
  createIndex: onBucket(
    "index|create slow",
    "write",
  )(defineCallSignature({ key: document, options: optional(indexOptions) })),
  listIndexes: onBucket("index|list slow observe", "read")(),
  dropIndex: onBucket("index|drop slow", "write")(defineCallSignature({ index })),
  drop: withAccessRequestFields(purge, () => ({ includes: [remove.rule] })),
};

const remoteOperations = {
  ...transactionalOperations,
  find: markSignatureSynchronous(transactionalOperations.find),
  aggregate: markSignatureSynchronous(aggregate),
};

/** All document operations: the library's, followed by those that only protocols use. */
export const documentOperations = {
  ...transactionalOperations,
  watch,
  create,
  remove,
  purge,
  divide: onBucket("divide slow", "write")(),
  list: onBucket("list fast observe", "read")(),
  describe: onBucket("locate fast observe", "read")(),
  explain: withPipeline(onBucket("explain slow", "read")()),
  /** Replaces a document by its id, and reveals nothing of the old one. */
  put: onBucket("update slow", "write")(),
  /** Drops all buckets. Like FLUSHDB, it is @dangerous because it affects a whole namespace. */
  dropAll: withAccessRequestFields(transactionalOperations.drop, () => {
    return { categories: [...purge.rule.categories, "dangerous"] };
  }),
  /**
   * A view exposes its source, so creating one requires reading it. The arguments are the pipeline
   * and the source's name.
   */
  createView: {
    ...create,
    needs: ([pipeline, source], scope) => [
      ...create.needs([], scope),
      ...aggregate.needs([pipeline], { ...scope, bucket: String(source) }),
    ],
  },
  /**
   * Renaming exposes the documents under a new name, so it requires read access. The argument is
   * the destination.
   */
  rename: {
    ...remove,
    needs: ([to], from) => {
      const both = [...remove.needs([], from), ...create.needs([], to as OperationScope)];
      const includes =
        (to as OperationScope).namespace === from.namespace ? [] : [moveCollectionAction];
      return both.map((request) => ({ ...request, reads: true, includes }));
    },
  },
} as const satisfies Readonly<Record<string, OperationDefinition>>;

export const withBucketArgumentChecks = createArgumentCheckWrapper<BucketApi>("bucket()", {
  ...remoteOperations,
  watch,
});
export const withTxBucketArgumentChecks = createArgumentCheckWrapper<BucketScope>(
  "tx.bucket()",
  transactionalOperations,
  "values",
);
export const withAsyncTxBucketArgumentChecks = createArgumentCheckWrapper<Omit<BucketApi, "watch">>(
  "tx.bucket()",
  remoteOperations,
);

/** A bucket name must not be empty, because aggregations use "" to mean no bucket. */
export const bucketNameShape = nonEmptyTextShape;

type EncodedCall = Omit<BucketCall<BucketCallName | BucketCursorCall["operation"]>, "bucket">;

/** Decodes those BSON arguments of a call that its permission check needs. */
export function decodePermissionArguments({ operation, args }: EncodedCall): OperationArguments {
  return operation === "aggregate" ? [readField(args, "pipeline")] : [];
}

export function isDocumentWriteCall(call: EncodedCall): boolean {
  // Searching the bytes is much faster than decoding a pipeline with a large filter.
  const { operation, args } = call;
  if (operation === "aggregate" && !args.includes("$out") && !args.includes("$merge")) return false;
  return documentOperations[call.operation].writes(decodePermissionArguments(call));
}
