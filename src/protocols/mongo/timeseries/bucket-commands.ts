/**
 * Implements find, count and insert on `system.buckets.<name>`, through which mongodump and
 * mongorestore copy a time series collection. No such collection is stored: its buckets are packed
 * from the documents of <name>, and unpacked into them.
 */
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import { bsonDocumentFromFields, isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { forEachInTimeSlices } from "../../../engine/common/time-slices.ts";
import type { DocumentCursor } from "../../../engine/documents/documents-api.ts";
import { mongoCodeOf, mongoErrorCodes, mqlError } from "../../../mql/mql-error.ts";
import type { CommandCall, CommandDefinition } from "../command.ts";
import { ArrayBatchSource } from "../cursors/batch-source.ts";
import type { CursorBatch, CursorBatchSource } from "../cursors/batch-source.ts";
import { replyWithCursor } from "../cursors/reply-with-cursor.ts";
import { runStatementsAsBatch } from "../request/batches.ts";
import { limitRepeatedMessages } from "../request/failure.ts";
import { requireCollectionName } from "../request/names.ts";
import { readMaxTimeMs } from "../request/query-options.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";
import type { CommandReply } from "../request/reply.ts";
import { retryableStatementId } from "../request/retryable-statement.ts";
import { checkStatementCount } from "../request/statements.ts";
import { declareCollectionOperation, resolveCommandOperations, rowOfCommand } from "../access.ts";
import { packBuckets } from "./pack-buckets.ts";
import { timeseriesNameOf, timeseriesOptionsOf } from "./timeseries-options.ts";
import type { TimeseriesOptions } from "./timeseries-options.ts";
import { unpackBucket } from "./unpack-bucket.ts";

/** The size of the measurements that are read at a time. Only those can share a bucket. */
const CHUNK_BYTES = 2 * 1024 * 1024;

interface Timeseries extends TimeseriesOptions {
  readonly name: string;
}

type BucketCommand = (call: CommandCall, series: Timeseries) => Promise<CommandReply>;

/**
 * Extends a command so that it runs `onBuckets` if it names the buckets of a time series
 * collection. Permissions are checked for that collection.
 */
export function withTimeseriesBuckets(
  command: CommandDefinition,
  onBuckets: BucketCommand,
): CommandDefinition {
  return {
    ...command,
    operations: declareCollectionOperation(must(rowOfCommand(command)), (call) => {
      const operations = resolveCommandOperations(call, command);
      const bucket = timeseriesNameOf(call.args.value(call.args.name));
      return bucket === undefined ? operations : operations.map((each) => ({ ...each, bucket }));
    }),
    run(call) {
      const { args, client, context } = call;
      const name = timeseriesNameOf(args.value(args.name));
      const info = name === undefined ? name : client.server.documents.findBucket(context, name);
      const options = info && timeseriesOptionsOf(info.options);
      return info && options ? onBuckets(call, { ...options, name: info.name }) : command.run(call);
    },
  };
}

export const findBuckets: BucketCommand = async (call, series) => {
  const { args } = call;
  const ns = `${args.database}.${requireCollectionName(args)}`;
  const batchSize = args.count("batchSize");
  const source = await openBuckets(call, series, "filter");
  return replyWithCursor(call, { ns, source, batchSize, bucket: series.name });
};

export const countBuckets: BucketCommand = async (call, series) => {
  const source = await openBuckets(call, series, "query");
  try {
    for (let n = 0; ;) {
      const { documents, isLast } = await source.next(Number.POSITIVE_INFINITY);
      n += documents.length;
      if (isLast) return bsonDocumentFromFields({ n: toBsonInt32OrInt64(n) });
    }
  } finally {
    source.close();
  }
};

async function openBuckets(
  call: CommandCall,
  series: Timeseries,
  filterName: string,
): Promise<CursorBatchSource> {
  const { args, client, context } = call;
  const { documents } = client.server;
  const stored = requireCollectionName(args);
  if (documents.findBucket(context, stored) !== undefined) {
    const text = `An earlier release stored buckets in ${stored} without unpacking them`;
    const advice = `Rename that collection, and insert its documents into ${stored}`;
    throw mqlError("IllegalOperation", `${text}. ${advice}`);
  }
  for (const [name, value] of args.specific) {
    const isScan = name === "hint" && isDocument(value) && value.has("$natural");
    if (!isScan && name !== filterName && name !== "batchSize") throw unsupported(`'${name}'`);
  }
  const filter = measurementFilter(args.document(filterName), series);
  const request = { bucket: series.name, filter, maxTimeMs: readMaxTimeMs(args), mayResume: true };
  return new BucketBatchSource(call, await documents.find(context, request), series);
}

/** Translates conditions on `meta`, which are the only ones that mongodump --query sends. */
function measurementFilter(
  filter: BsonDocument | undefined,
  { metaField }: Timeseries,
): BsonDocument {
  const translated = new Map<string, BsonValue>();
  for (const [path, condition] of filter ?? []) {
    const isMeta = metaField !== undefined && /^meta(?:\.|$)/.test(path);
    if (!isMeta) throw unsupported(`A condition on '${path}'`);
    translated.set(metaField + path.slice("meta".length), condition);
  }
  return translated;
}

function unsupported(what: string): Error {
  const text = "is not supported on the buckets of a time series. Query the collection itself";
  return mqlError("CommandNotSupported", `${what} ${text}`);
}

class BucketBatchSource implements CursorBatchSource {
  readonly #server: CommandCall["client"]["server"];
  readonly #cursor: DocumentCursor;
  readonly #options: TimeseriesOptions;
  /** The buckets of the last chunk that were not returned yet. */
  #packed: ArrayBatchSource | undefined;

  constructor({ client }: CommandCall, cursor: DocumentCursor, options: TimeseriesOptions) {
    this.#server = client.server;
    this.#cursor = cursor;
    this.#options = options;
  }

  async next(count: number): Promise<CursorBatch> {
    this.#packed ??= await this.#packChunk();
    const { documents, isLast } = this.#packed.next(count);
    if (isLast) this.#packed = undefined;
    return { documents, isLast: isLast && this.#cursor.isExhausted };
  }

  async #packChunk(): Promise<ArrayBatchSource> {
    const { clock, random } = this.#server;
    const measurements = await this.#cursor.next(Number.POSITIVE_INFINITY, CHUNK_BYTES);
    const buckets: Buffer[] = [];
    const steps = packBuckets(measurements, this.#options, random);
    await forEachInTimeSlices(steps, (bucket) => bucket && buckets.push(bucket), clock);
    return new ArrayBatchSource(buckets);
  }

  close(): void {
    this.#cursor.close();
  }
}

/** Each bucket is one statement: all its measurements are inserted, or none. */
export const insertBuckets: BucketCommand = async (call, series) => {
  const { args, client, context } = call;
  const { documents, clock, traffic } = client.server;
  const buckets = args.documents("documents");
  checkStatementCount(buckets.length);
  traffic.operations.insert += buckets.length;
  let n = 0;
  let position = 0;
  const run = async (index: number): Promise<void> => {
    const measurements: Buffer[] = [];
    const unpacked = unpackBucket(buckets[index] as Buffer, series);
    await forEachInTimeSlices(unpacked, (each) => measurements.push(each), clock);
    // A retry finds the receipts by the position of each measurement in the whole command.
    const once = retryableStatementId(call, position);
    position += measurements.length;
    await context.room();
    try {
      await documents.insert(context, {
        bucket: series.name,
        documents: measurements,
        isAtomic: true,
        omitsIds: true,
        bypassValidation: args.flag("bypassDocumentValidation"),
        maxTimeMs: readMaxTimeMs(args),
        once,
      });
    } catch (error) {
      throw asFatalForRestore(error);
    }
    n++;
  };
  const isOrdered = args.flag("ordered") !== false;
  const statements = { count: buckets.length, isOrdered, run, onFailed() {} };
  const errors = await runStatementsAsBatch(call, statements);
  const writeErrors = errors.length === 0 ? undefined : limitRepeatedMessages(errors);
  return bsonDocumentFromFields({ n, writeErrors });
};

/** mongorestore ignores duplicate keys and failed validation, and would exit with 0. */
function asFatalForRestore(error: unknown): unknown {
  const code = mongoCodeOf(error);
  const isDuplicate = code === mongoErrorCodes.DuplicateKey;
  const isIgnored = isDuplicate || code === mongoErrorCodes.DocumentValidationFailure;
  if (!isIgnored || !isCronosError(error)) return error;
  const advice = ". If measurements share an _id, copy them with cronosdb import mongodb";
  const text = `The measurements of a bucket were not stored: ${error.message}`;
  return mqlError("BadValue", isDuplicate ? text + advice : text);
}
