/** Implements collStats, dbStats, dataSize and validate. */
import { Binary, bsonDocumentFromFields, Double } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { validateCollectionAction } from "../../../engine/auth/roles.ts";
import type { BucketStats, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { parseCappedLimits } from "../../../models/documents/capped.ts";
import type { BucketCheckResult } from "../../../models/documents/check-bucket.ts";
import { notSupportedOnViewError } from "../../../engine/documents/view-definition.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { mapAsyncInSlices } from "../../../ports/map-in-slices.ts";
import {
  declareCollectionOperation,
  declareDatabaseOperation,
  commandTargetScope,
  extendFirstAccessRequest,
} from "../access.ts";
import type { CommandCall, CommandDefinitions } from "../command.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";
import { requireCollectionName, splitNamespace } from "../request/names.ts";
import { readMaxTimeMs } from "../request/query-options.ts";
import { isViewInfo } from "../view-options.ts";

const nothing: BucketStats = { documents: 0, bytes: 0, indexes: [] };
/** The _id index takes no space, because documents are stored in _id order. */
const idIndex = { name: "_id_", bytes: 0 };

function statsOf({ client, context }: CommandCall, bucket: string): MaybePromise<BucketStats> {
  const { documents } = client.server;
  if (documents.findBucket(context, bucket) === undefined) return nothing;
  return andThen(documents.stats(context, bucket), (stats) => {
    return { ...stats, indexes: [idIndex, ...stats.indexes] };
  });
}

/** Divides a size by the scale factor, rounding down. */
function scaled(bytes: number, scale: number): number | bigint {
  return toBsonInt32OrInt64(Math.floor(bytes / scale));
}

function scaleIn({ args }: CommandCall): number {
  const scale = args.count("scale") ?? 1;
  if (scale >= 1) return scale;
  throw mqlError(51024, `BSON field 'scale' value must be >= 1, actual value '${scale}'`);
}

/** Returns a collection's statistics in the format of collStats and $collStats. */
export async function collectionStatistics(
  call: CommandCall,
  bucket: string,
  scale: number,
): Promise<BsonDocument> {
  const info = call.client.server.documents.findBucket(call.context, bucket);
  if (info !== undefined && isViewInfo(info))
    throw notSupportedOnViewError(`${call.args.database}.${bucket}`);
  const { documents, bytes, indexes } = await statsOf(call, bucket);
  const limits = info && parseCappedLimits(info.options);
  const indexBytes = indexes.reduce((sum, index) => sum + index.bytes, 0);
  const sizes = indexes.map((index) => [index.name, scaled(index.bytes, scale)] as const);
  return bsonDocumentFromFields({
    size: scaled(bytes, scale),
    count: toBsonInt32OrInt64(documents),
    avgObjSize: documents === 0 ? undefined : toBsonInt32OrInt64(Math.floor(bytes / documents)),
    numOrphanDocs: 0,
    storageSize: scaled(bytes, scale),
    totalIndexSize: scaled(indexBytes, scale),
    totalSize: scaled(bytes + indexBytes, scale),
    nindexes: indexes.length,
    indexSizes: new Map<string, BsonValue>(sizes),
    sharded: info?.layout.key && true,
    capped: limits !== undefined,
    max: limits?.documentsMax,
    maxSize: limits && scaled(limits.bytesMax, scale),
    scaleFactor: scale,
  });
}

export interface DatabaseStatistics {
  readonly views: number;
  readonly collections: number;
  readonly documents: number;
  readonly bytes: number;
  readonly indexes: number;
  readonly indexBytes: number;
}

/** Returns the totals for the database of the call's context. */
export async function databaseStatistics(call: CommandCall): Promise<DatabaseStatistics> {
  const { client, context } = call;
  const listed = await client.server.documents.listBucketsInSlices(context);
  const all = listed.filter((each) => !each.isRemoved);
  const buckets = all.filter((each) => !isViewInfo(each));
  const stats = await mapAsyncInSlices(client.server.clock, buckets, ({ name }) =>
    statsOf(call, name),
  );
  const indexes = stats.flatMap((each) => each.indexes);
  return {
    collections: buckets.length,
    views: all.length - buckets.length,
    documents: stats.reduce((sum, each) => sum + each.documents, 0),
    bytes: stats.reduce((sum, each) => sum + each.bytes, 0),
    indexes: indexes.length,
    indexBytes: indexes.reduce((sum, each) => sum + each.bytes, 0),
  };
}

async function dbStats(call: CommandCall): Promise<BsonDocument> {
  const scale = scaleIn(call);
  const { collections, views, documents, bytes, indexes, indexBytes } =
    await databaseStatistics(call);
  return bsonDocumentFromFields({
    db: call.args.database,
    collections: toBsonInt32OrInt64(collections),
    views: toBsonInt32OrInt64(views),
    objects: toBsonInt32OrInt64(documents),
    avgObjSize: new Double(documents === 0 ? 0 : bytes / documents),
    dataSize: scaled(bytes, scale),
    storageSize: scaled(bytes, scale),
    indexes,
    indexSize: scaled(indexBytes, scale),
    totalSize: scaled(bytes + indexBytes, scale),
    scaleFactor: scale,
  });
}

async function dataSize(call: CommandCall): Promise<BsonDocument> {
  const { args, context, client } = call;
  const [database, collection] = splitNamespace(args.text(args.name) ?? "");
  if (args.document("min")?.size || args.document("max")?.size) {
    throw mqlError("CommandNotSupported", "Options 'min' and 'max' of dataSize are not supported");
  }
  const inDatabase = { ...call, context: context.inNamespace(database) };
  const { documents, bytes } = await statsOf(inDatabase, collection);
  const millis = Math.max(0, client.server.clock.now() - client.server.time.now);
  return bsonDocumentFromFields({
    size: toBsonInt32OrInt64(bytes),
    numObjects: toBsonInt32OrInt64(documents),
    millis,
    estimate: false,
  });
}

/** Reads a whole collection and checks that its indexes and counts match its documents. */
function validate(call: CommandCall): MaybePromise<BsonDocument> {
  const { args, client, context } = call;
  const bucket = requireCollectionName(args);
  const ns = `${args.database}.${bucket}`;
  const info = client.server.documents.findBucket(context, bucket);
  if (info === undefined) {
    throw mqlError("NamespaceNotFound", `Collection '${ns}' does not exist to validate.`);
  }
  if (isViewInfo(info)) throw notSupportedOnViewError(ns);
  const skipped = client.server.documents
    .listIndexes(context, bucket)
    .filter(({ state }) => state !== "ready")
    .map(({ name, error = "it is being built" }) => `Index '${name}' was not checked: ${error}`);
  return andThen(client.server.documents.check(context, bucket, readMaxTimeMs(args)), (check) => {
    const fields = checkFields(check, skipped);
    return new Map([["ns", ns], ["uuid", new Binary(4, info.uuid)], ...fields]);
  });
}

function checkFields(check: BucketCheckResult, skipped: readonly string[]): BsonDocument {
  const { found, figures, misplaced, invalid, indexes } = check;
  const all = [{ name: "_id_", keys: found.documents, missing: 0, extra: misplaced }, ...indexes];
  const errors: string[] = [];
  for (const { name, missing, extra } of all) {
    if (missing > 0) errors.push(`Index '${name}' lacks ${missing} entries of documents`);
    if (extra > 0) errors.push(`Index '${name}' has ${extra} entries without a document`);
  }
  const counted = `${found.documents} documents of ${found.bytes} bytes`;
  const known = `${figures.documents} documents of ${figures.bytes} bytes`;
  if (counted !== known) errors.push(`There are ${counted}, and not ${known}`);
  const refused = `${invalid} documents do not match the validator of the collection`;
  return bsonDocumentFromFields({
    nInvalidDocuments: toBsonInt32OrInt64(misplaced),
    nNonCompliantDocuments: toBsonInt32OrInt64(invalid),
    nrecords: toBsonInt32OrInt64(found.documents),
    nIndexes: all.length,
    keysPerIndex: new Map(all.map(({ name, keys }) => [name, toBsonInt32OrInt64(keys)])),
    indexDetails: new Map(
      all.map(({ name, missing, extra }) => [name, new Map([["valid", missing + extra === 0]])]),
    ),
    valid: errors.length === 0,
    repaired: false,
    warnings: invalid > 0 ? [refused, ...skipped] : skipped,
    errors,
    extraIndexEntries: [],
    missingIndexEntries: [],
    corruptRecords: [],
  });
}

export const statisticsCommands: CommandDefinitions = {
  collStats: {
    aliases: ["collstats"],
    takes: ["scale"],
    operations: declareCollectionOperation(documentOperations.describe),
    async run(call) {
      const bucket = requireCollectionName(call.args);
      const ns = `${call.args.database}.${bucket}`;
      return new Map([["ns", ns], ...(await collectionStatistics(call, bucket, scaleIn(call)))]);
    },
  },
  dbStats: {
    aliases: ["dbstats"],
    takes: ["scale", "freeStorage"],
    operations: declareDatabaseOperation(documentOperations.describe),
    run: dbStats,
  },
  dataSize: {
    aliases: ["datasize"],
    takes: ["keyPattern", "min", "max", "estimate"],
    operations: (call) => {
      const [namespace, bucket] = splitNamespace(call.args.text(call.args.name) ?? "");
      return [{ namespace, bucket, operation: documentOperations.describe }];
    },
    run: dataSize,
  },
  validate: {
    takes: ["full", "background", "metadata", "repair", "checkBSONConformance"],
    operations: (call) => {
      const described = { ...commandTargetScope(call), operation: documentOperations.describe };
      return [extendFirstAccessRequest(described, { includes: [validateCollectionAction] })];
    },
    run: validate,
  },
};
