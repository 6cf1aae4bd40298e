/** Implements createIndexes, listIndexes and dropIndexes. */
import { encodeDocument } from "../../../bson/write.ts";
import { bsonDocumentFromFields, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import type {
  BucketInfo,
  IndexRequest,
  MaybePromise,
} from "../../../engine/documents/documents-api.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { isCollectionExpiryIndex } from "../../../models/documents/collection-expiry-index.ts";
import { searchIndexNameOf } from "../../../models/documents/vector/vector-index.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { MongoCodeName } from "../../../mql/mql-error.ts";
import { formatValueForError } from "../../../mql/format-value-for-error.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { declareCollectionOperation } from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { replyWithCursor } from "../cursors/reply-with-cursor.ts";
import { ArrayBatchSource } from "../cursors/batch-source.ts";
import type { CommandReply } from "../request/reply.ts";
import { FieldReader } from "../request/fields.ts";
import { describeIdIndex, describeIndex } from "../describe-definitions.ts";
import { requireCollectionName } from "../request/names.ts";
import { readMaxTimeMs } from "../request/query-options.ts";
import { isTimeseries } from "../collection-expiry.ts";
import { searchIndexCommands } from "./search-indexes.ts";

/** Index options that are stored and returned, but have no effect. */
const keptFields: readonly string[] = ["storageEngine", "comment"];
/**
 * The options of special index types (such as text, geospatial and vector), which are passed on to
 * the engine.
 */
const specialIndexFields: readonly string[] = (
  "weights default_language language_override textIndexVersion wildcardProjection " +
  "2dsphereIndexVersion bits min max bucketSize dimensions distance"
).split(" ");

const indexFields: readonly string[] = [
  ...(
    "v key name ns background unique sparse partialFilterExpression expireAfterSeconds collation " +
    "hidden dropDups clustered prepareUnique"
  ).split(" "),
  ...keptFields,
  ...specialIndexFields,
];

function indexRequest(spec: BsonDocument, ignoresUnknown: boolean): IndexRequest {
  const shown = formatValueForError(spec);
  const wrong = (code: MongoCodeName, text: string): Error => {
    return mqlError(code, `Error in specification ${shown} :: caused by :: ${text}`);
  };
  const fields = FieldReader.of("createIndexes.indexes", spec);
  const others = new Map<string, BsonValue>();
  for (const [name, value] of spec) {
    if (!indexFields.includes(name) && !ignoresUnknown) {
      const text = `The field '${name}' is not valid for an index specification.`;
      throw wrong("InvalidIndexSpecificationOption", `${text} Specification: ${shown}`);
    }
    if (keptFields.includes(name) || specialIndexFields.includes(name)) others.set(name, value);
  }
  const missing = ["key", "name"].find((name) => fields.value(name) === undefined);
  if (missing !== undefined) {
    const text = `The '${missing}' field is a required property of an index specification`;
    throw wrong("FailedToParse", text);
  }
  return {
    key: fields.requiredDocument("key"),
    name: fields.text("name"),
    isUnique: fields.flag("unique"),
    preparesUnique: fields.flag("prepareUnique"),
    isSparse: fields.flag("sparse"),
    partialFilter: fields.document("partialFilterExpression"),
    expireAfterSeconds: fields.number("expireAfterSeconds"),
    collation: fields.document("collation"),
    isHidden: fields.flag("hidden"),
    others: others.size === 0 ? undefined : others,
  };
}

function createIndexes({ args, client, context }: CommandCall): MaybePromise<CommandReply> {
  const bucket = requireCollectionName(args);
  const ignoresUnknown = args.flag("ignoreUnknownIndexOptions") === true;
  const specs = args.array("indexes") ?? args.missing("indexes");
  if (specs.length === 0) throw mqlError("BadValue", "Must specify at least one index to create");
  const requests = specs.map((spec) => {
    if (isDocument(spec)) return indexRequest(spec, ignoresUnknown);
    throw mqlError("TypeMismatch", "The elements of the 'indexes' array must be objects");
  });
  const request = { bucket, indexes: requests, maxTimeMs: readMaxTimeMs(args) };
  const made = client.server.documents.createIndexesWithin(context, request);
  return andThen(made, ({ before, after, isNewBucket }) =>
    bsonDocumentFromFields({
      numIndexesBefore: before,
      numIndexesAfter: after,
      createdCollectionAutomatically: before === after ? undefined : isNewBucket,
      commitQuorum: "votingMembers",
      note: before === after ? "all indexes already exist" : undefined,
    }),
  );
}

function listIndexes(call: CommandCall): MaybePromise<CommandReply> {
  const { args, client, context } = call;
  const bucket = requireCollectionName(args);
  const ns = `${args.database}.${bucket}`;
  const { documents } = client.server;
  const info = documents.findBucket(context, bucket);
  if (info === undefined) {
    throw mqlError("NamespaceNotFound", `ns does not exist: ${ns}`, { kind: "NOT_FOUND" });
  }
  const indexes = visibleIndexSpecs(call, info);
  const cursor = args.document("cursor") ?? new Map<string, BsonValue>();
  const batchSize = FieldReader.of("listIndexes.cursor", cursor).count("batchSize");
  return replyWithCursor(call, {
    ns,
    source: new ArrayBatchSource(indexes.map(encodeDocument)),
    batchSize,
  });
}

/** Returns the specifications of a collection's client-visible indexes, including the _id index. */
export function visibleIndexSpecs(
  { client, context }: CommandCall,
  { name, options }: BucketInfo,
): readonly BsonDocument[] {
  const all = client.server.documents.listIndexes(context, name);
  // Hide failed indexes. MongoDB has no such state, so a client would rely on any unique index that
  // is listed.
  const others = all
    .filter(({ state }) => state !== "failed")
    .filter(
      (index) => !isCollectionExpiryIndex(options, index) && searchIndexNameOf(index) === undefined,
    )
    .map(describeIndex);
  return isTimeseries(options) ? others : [describeIdIndex(options), ...others];
}

function dropIndexes({ args, client, context }: CommandCall): BsonDocument {
  const bucket = requireCollectionName(args);
  const { documents } = client.server;
  if (documents.findBucket(context, bucket) === undefined) {
    const text = `ns not found ${args.database}.${bucket}`;
    throw mqlError("NamespaceNotFound", text, { kind: "NOT_FOUND" });
  }
  const index = args.value("index") ?? args.missing("index");
  const names = isArray(index) ? index : [index];
  let nIndexesWas: number | undefined;
  for (const each of names) {
    if (typeof each !== "string" && !isDocument(each)) {
      throw mqlError("TypeMismatch", "BSON field 'dropIndexes.index' must be a name or a key");
    }
    const before = documents.dropIndexes(context, bucket, each);
    nIndexesWas ??= before;
  }
  const msg = index === "*" ? "non-_id indexes dropped for collection" : undefined;
  return bsonDocumentFromFields({ nIndexesWas, msg });
}

export const indexCommands: CommandDefinitions = {
  ...searchIndexCommands,
  createIndexes: {
    changesCatalog: true,
    takes: ["indexes", "commitQuorum", "ignoreUnknownIndexOptions"],
    operations: declareCollectionOperation(documentOperations.createIndex),
    inTransaction: true,
    run: createIndexes,
  },
  listIndexes: {
    takes: ["cursor"],
    operations: declareCollectionOperation(documentOperations.listIndexes),
    run: listIndexes,
  },
  dropIndexes: {
    aliases: ["deleteIndexes"],
    takes: ["index"],
    operations: declareCollectionOperation(documentOperations.dropIndex),
    run: dropIndexes,
  },
};
