/**
 * Executes encoded bucket calls in a session, for the embedded library, transactions and remote
 * clients. bucket-call-executor.ts lists the arguments and replies.
 */
import { CronosError } from "../../../base/errors.ts";
import { ElementCursor, findElement } from "../../../bson/read.ts";
import { BsonDate, bsonTypes } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { encodeDocument, buildBsonDocument } from "../../../bson/write.ts";
import { defaultIndexName } from "../../../models/documents/define-index.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import type {
  BaseBucketRequest,
  DocumentChange,
  DocumentCursor,
  FindRequest,
  IndexInfo,
  MaybePromise,
  UpdateResult,
} from "../documents-api.ts";
import type { DocumentService } from "../document-service.ts";
import { andThen } from "../maybe-promise.ts";
import { BucketCallArguments } from "./call-arguments.ts";
import type { BucketCall, BucketCallName, BucketCursorCall } from "./bucket-call-executor.ts";
import { listReply } from "./list-reply.ts";
import type { BucketReply } from "./list-reply.ts";
import { runSearchVectorsCall, withVectorDefaults } from "./vector-call.ts";

/** The document service and the session context in which a call runs. */
export interface BucketCallContext {
  readonly documents: DocumentService;
  readonly context: SessionCallContext;
  readonly pausesIfLarge?: BaseBucketRequest["pausesIfLarge"];
}

interface RunningCall extends BucketCallContext {
  readonly bucket: string;
  readonly args: BucketCallArguments;
}

type Run = (call: RunningCall) => MaybePromise<BucketReply>;

const nothing: BsonDocument = new Map();

/** Runs a call. The caller must wait for context.settled() before it passes on the reply. */
export function runBucketCall(
  target: BucketCallContext,
  call: BucketCall<BucketCallName>,
): MaybePromise<BucketReply> {
  const { bucket, operation } = call;
  const { documents, context, pausesIfLarge } = target;
  // An insert stores its documents as they are, so they are not decoded.
  if (operation === "insert" || operation === "insertMany") return insert(target, call);
  const args = BucketCallArguments.read(call);
  return calls[operation]({ documents, context, pausesIfLarge, bucket, args });
}

const calls: Readonly<Record<Exclude<BucketCallName, "insert" | "insertMany">, Run>> = {
  findOne: (call) => {
    const { documents, context } = call;
    return andThen(documents.find(context, findRequest(call, 1)), (cursor) => {
      return andThen(cursor.next(1, 0), ([document]) => {
        cursor.close();
        return document;
      });
    });
  },
  count: (call) => {
    const { documents, context } = call;
    return andThen(documents.count(context, findRequest(call)), (count) => encodeReply({ count }));
  },
  distinct: (call) => {
    const { documents, context } = call;
    const request = { ...findRequest(call), path: call.args.text("field") ?? "" };
    return andThen(documents.distinct(context, request), (values) => listReply("values", values));
  },
  updateOne: (call) => update(call, { change: "update", isMulti: false }),
  updateMany: (call) => update(call, { change: "update", isMulti: true }),
  replaceOne: (call) => update(call, { change: "document", isMulti: false }),
  deleteOne: (call) => remove(call, false),
  deleteMany: (call) => remove(call, true),
  findOneAndUpdate: (call) => findAndModify(call, call.args.change("update")),
  findOneAndReplace: (call) => findAndModify(call, call.args.change("document")),
  findOneAndDelete: (call) => findAndModify(call, undefined),
  searchVectors: ({ documents, context, ...call }) => {
    const request = { ...bucketRequest(call), pausesIfLarge: call.pausesIfLarge };
    return runSearchVectorsCall({ documents, context }, call.args, request);
  },
  createIndex: ({ documents, context, bucket, args, pausesIfLarge = false }) => {
    const key = args.document("key") ?? nothing;
    const { options } = args;
    const name = options.text("name") ?? defaultIndexName(key);
    const index = {
      key,
      name,
      isUnique: options.flag("unique"),
      isSparse: options.flag("sparse"),
      isHidden: options.flag("hidden"),
      partialFilter: options.document("partialFilterExpression"),
      expireAfterSeconds: options.amount("expireAfterSeconds"),
      collation: options.document("collation"),
      others: withVectorDefaults(key, searchOptionsIn(args.document("options"))),
    };
    const created = documents.createIndexesWithin(context, {
      bucket,
      indexes: [index],
      pausesIfLarge,
    });
    return andThen(created, () => encodeReply({ name }));
  },
  listIndexes: ({ documents, context, bucket }) => {
    const isThere = documents.findBucket(context, bucket) !== undefined;
    const indexes = isThere ? documents.listIndexes(context, bucket).map(indexDocument) : [];
    return encodeReply({ indexes });
  },
  dropIndex: ({ documents, context, bucket, args }) => {
    documents.dropIndexes(context, bucket, args.textOrDocument("index") ?? nothing);
    return undefined;
  },
  drop: ({ documents, context, bucket }) => {
    return encodeReply({ existed: documents.dropBucket(context, bucket) });
  },
};

export const bucketCallNames = [
  "insert",
  "insertMany",
  ...Object.keys(calls),
] as readonly BucketCallName[];

function encodeReply(fields: Readonly<Record<string, BsonValue>>): Buffer {
  return encodeDocument(new Map(Object.entries(fields)));
}

/** Returns the documents to insert as slices of the encoded arguments, without decoding them. */
export function documentsIn(bytes: Buffer): readonly Buffer[] {
  const single = findElement(bytes, 0, Buffer.from("document"));
  if (single?.type === bsonTypes.document) return [bytes.subarray(single.at, single.end)];
  const several = findElement(bytes, 0, Buffer.from("documents"));
  const documents: Buffer[] = [];
  if (several?.type === bsonTypes.array) {
    const elements = new ElementCursor(bytes, several.at);
    while (elements.next()) {
      if (elements.type !== bsonTypes.document) throw notDocuments();
      documents.push(bytes.subarray(elements.at, elements.end));
    }
    return documents;
  }
  throw notDocuments();
}

function notDocuments(): CronosError {
  return new CronosError("INVALID_ARGUMENT", "Invalid bucket.insert() documents: expected objects");
}

type CallInput = Pick<RunningCall, "bucket" | "args" | "pausesIfLarge">;

function bucketRequest({ bucket, args }: CallInput): BaseBucketRequest {
  const { options } = args;
  return {
    bucket,
    collation: options.document("collation"),
    let: options.document("let"),
    hint: options.textOrDocument("hint"),
    maxTimeMs: options.amount("maxTimeMs"),
  };
}

/**
 * This repeats the fields of bucketRequest(), because spreading them would take a third of the time
 * of a short query.
 */
function findRequest({ bucket, args, pausesIfLarge }: CallInput, limit?: number): FindRequest {
  const { options } = args;
  return {
    bucket,
    pausesIfLarge,
    filter: args.document("filter"),
    sort: options.document("sort"),
    projection: options.document("projection"),
    skip: options.amount("skip"),
    limit: limit ?? options.amount("limit"),
    collation: options.document("collation"),
    let: options.document("let"),
    hint: options.textOrDocument("hint"),
    maxTimeMs: options.amount("maxTimeMs"),
  };
}

function insert(
  { documents, context, pausesIfLarge }: BucketCallContext,
  { bucket, args: bytes }: BucketCall,
): MaybePromise<BucketReply> {
  const request = { bucket, documents: documentsIn(bytes), isAtomic: true, pausesIfLarge };
  return andThen(documents.insert(context, request), ({ ids }) => listReply("ids", ids));
}

function update(
  { documents, context, pausesIfLarge, bucket, args }: RunningCall,
  { change, isMulti }: { readonly change: string; readonly isMulti: boolean },
): MaybePromise<Buffer> {
  const { options } = args;
  const request = {
    bucket,
    filter: args.document("filter") ?? nothing,
    update: args.change(change),
    isMulti,
    pausesIfLarge,
    isUpsert: options.flag("upsert"),
    arrayFilters: options.array("arrayFilters"),
    sort: options.document("sort"),
    collation: options.document("collation"),
    let: options.document("let"),
    hint: options.textOrDocument("hint"),
    maxTimeMs: options.amount("maxTimeMs"),
  };
  return andThen(documents.update(context, request), outcomeOf);
}

function outcomeOf({ matched, modified, upsertedId }: UpdateResult): Buffer {
  return encodeReply({ matched, modified, ...(upsertedId === undefined ? {} : { upsertedId }) });
}

function remove(
  { documents, context, ...call }: RunningCall,
  isMulti: boolean,
): MaybePromise<Buffer> {
  const filter = call.args.document("filter") ?? nothing;
  const request = { ...bucketRequest(call), filter, isMulti, pausesIfLarge: call.pausesIfLarge };
  return andThen(documents.delete(context, request), ({ deletedIds }) => {
    return encodeReply({ deleted: deletedIds.length });
  });
}

function findAndModify(
  { documents, context, ...call }: RunningCall,
  change: ReturnType<BucketCallArguments["change"]> | undefined,
): MaybePromise<Buffer | undefined> {
  const { options } = call.args;
  const request = {
    ...bucketRequest(call),
    filter: call.args.document("filter") ?? nothing,
    sort: options.document("sort"),
    projection: options.document("projection"),
    update: change,
    pausesIfLarge: call.pausesIfLarge,
    isUpsert: options.flag("upsert"),
    arrayFilters: options.array("arrayFilters"),
    returnsNew: options.text("returnDocument") === "after",
  };
  return andThen(documents.findAndModify(context, request), ({ document }) => document);
}

const searchOptions =
  "weights default_language language_override min max dimensions distance".split(" ");

/**
 * Returns the options of text, geo and vector indexes, or undefined if there are none. The index
 * validates them.
 */
function searchOptionsIn(options: BsonDocument = nothing): BsonDocument | undefined {
  const found = [...options].filter(([name]) => searchOptions.includes(name));
  return found.length === 0 ? undefined : new Map(found);
}

function indexDocument(index: IndexInfo): BsonDocument {
  const { name, key, isUnique, isSparse, isHidden, partialFilter, collation } = index;
  const fields: readonly (readonly [string, BsonValue | undefined])[] = [
    ["name", name],
    ["key", key],
    ["unique", isUnique || undefined],
    ["sparse", isSparse || undefined],
    ["hidden", isHidden || undefined],
    ["partialFilterExpression", partialFilter],
    ["expireAfterSeconds", index.expireAfterSeconds],
    ...(searchOptionsIn(index.others) ?? []),
    ["collation", collation],
  ];
  return new Map(fields.filter((field): field is [string, BsonValue] => field[1] !== undefined));
}

/** Opens the cursor of a find or aggregate call. */
export function openCursor(
  target: BucketCallContext,
  call: BucketCursorCall,
): MaybePromise<DocumentCursor> {
  const { documents, context } = target;
  const { bucket, operation } = call;
  const args = BucketCallArguments.read(call);
  if (operation === "find") return documents.find(context, findRequest({ bucket, args }));
  const pipeline = args.array("pipeline") ?? [];
  return documents.aggregate(context, { ...bucketRequest({ bucket, args }), pipeline });
}

/** Encodes a change as BSON. Its documents are copied without decoding. */
export function encodeChange(change: DocumentChange): Buffer {
  const { kind, token, time, id, description } = change;
  return buildBsonDocument((writer) => {
    writer.field("kind", kind);
    writer.field("token", token);
    writer.field("time", new BsonDate(time));
    if (id !== undefined) writer.field("id", id);
    for (const name of ["document", "before"] as const) {
      const bytes = change[name];
      if (bytes === undefined) continue;
      writer.rawField(name, { type: bsonTypes.document, bytes, at: 0, end: bytes.length });
    }
    if (description === undefined) return;
    writer.field("updated", description.updatedFields);
    writer.field("removed", description.removedFields);
  });
}
