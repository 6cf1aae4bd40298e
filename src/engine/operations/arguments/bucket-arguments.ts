/** Arguments of the functions on buckets. Values in documents are checked as they are encoded. */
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
  WatchOptions,
} from "../../documents/library/bucket-api.ts";
import type { AnyDocument } from "../../documents/library/document-types.ts";
import { atOnce, checkedBy, takes } from "./check-calls.ts";
import type { Rows } from "./check-calls.ts";
import {
  fields,
  flag,
  listOf,
  number,
  oneOf,
  optional,
  someText,
  text,
} from "../../common/shape.ts";
import type { Shape } from "../../common/shape.ts";

/** An object or a Map. */
const document: Shape = {
  expected: "an object",
  accepts: (given) => {
    if (typeof given !== "object" || given === null) return false;
    return !Array.isArray(given) && !ArrayBuffer.isView(given);
  },
};
const documents: Shape = { ...listOf(document), expected: "a list of objects" };
/** Operators, or the stages of a pipeline. */
const update: Shape = {
  expected: "an object with operators, or a list of them",
  accepts: (given) => document.accepts(given) || documents.accepts(given),
};
/** An index by its name or its key. */
const index: Shape = {
  expected: "the name of an index, or its key",
  accepts: (given) => typeof given === "string" || document.accepts(given),
};

const search = {
  collation: optional(document),
  let: optional(document),
  hint: optional(index),
  maxTimeMs: optional(number),
};
const sorted = { ...search, sort: optional(document) };
const projected = { ...sorted, projection: optional(document) };
const upserting = { upsert: optional(flag) };
const returning = {
  ...projected,
  ...upserting,
  returnDocument: optional(oneOf(["before", "after"])),
};
const filtering = { arrayFilters: optional(documents) };
const skipping = { skip: optional(number) };
const limited = { ...skipping, limit: optional(number) };

const filter = { filter: document };
const someFilter = { filter: optional(document) };
const searchOptions = optional(fields<SearchOptions>(search));
const one = { ...projected, ...skipping };

type Doc = AnyDocument;

const count = takes({
  ...someFilter,
  options: optional(fields<CountOptions>({ ...search, ...limited })),
});

const callRows = {
  insert: takes({ document }),
  insertOne: takes({ document }),
  insertMany: takes({ documents }),
  findOne: takes({ ...someFilter, options: optional(fields<FindOneOptions<Doc>>(one)) }),
  count,
  countDocuments: count,
  distinct: takes({ field: text, ...someFilter, options: searchOptions }),
  updateOne: takes({
    ...filter,
    update,
    options: optional(fields<UpdateOneOptions<Doc>>({ ...sorted, ...upserting, ...filtering })),
  }),
  updateMany: takes({
    ...filter,
    update,
    options: optional(fields<UpdateOptions>({ ...search, ...upserting, ...filtering })),
  }),
  replaceOne: takes({
    ...filter,
    document,
    options: optional(fields<ReplaceOptions<Doc>>({ ...sorted, ...upserting })),
  }),
  deleteOne: takes({ ...filter, options: searchOptions }),
  deleteMany: takes({ ...filter, options: searchOptions }),
  findOneAndUpdate: takes({
    ...filter,
    update,
    options: optional(fields<FindOneAndUpdateOptions<Doc>>({ ...returning, ...filtering })),
  }),
  findOneAndReplace: takes({
    ...filter,
    document,
    options: optional(fields<FindOneAndReplaceOptions<Doc>>(returning)),
  }),
  findOneAndDelete: takes({
    ...filter,
    options: optional(fields<FindOneAndDeleteOptions<Doc>>(projected)),
  }),
  createIndex: takes({
    key: document,
    options: optional(
      fields<IndexOptions>({
        name: optional(text),
        unique: optional(flag),
        sparse: optional(flag),
        hidden: optional(flag),
        partialFilterExpression: optional(document),
        expireAfterSeconds: optional(number),
        collation: optional(document),
      }),
    ),
  }),
  listIndexes: takes(),
  dropIndex: takes({ index }),
  drop: takes(),
};

const find = takes({
  ...someFilter,
  options: optional(fields<FindOptions<Doc>>({ ...one, ...limited })),
});
const aggregate = takes({ pipeline: documents, options: searchOptions });

const scopeRows: Rows<BucketScope> = { ...callRows, find, aggregate };
/** Without what goes on when a transaction is over. */
const remoteScopeRows: Rows<Omit<BucketApi, "watch">> = {
  ...callRows,
  find: atOnce(find),
  aggregate: atOnce(aggregate),
};
const bucketRows: Rows<BucketApi> = {
  ...remoteScopeRows,
  watch: atOnce(takes({ options: optional(fields<WatchOptions>({ after: optional(text) })) })),
};

export const checkedBucket = checkedBy<BucketApi>("bucket()", bucketRows);
export const checkedBucketScope = checkedBy<BucketScope>("tx.bucket()", scopeRows, "values");
export const checkedRemoteBucket = checkedBy<Omit<BucketApi, "watch">>(
  "tx.bucket()",
  remoteScopeRows,
);

/** "" stands for no bucket where aggregations are concerned. */
export const bucketName = someText;
