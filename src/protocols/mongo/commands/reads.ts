/** Implements find, count and distinct. */
import { areEqual } from "../../../bson/compare.ts";
import { bsonTypes, bsonDocumentFromFields } from "../../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../../bson/types.ts";
import { BsonWriter } from "../../../bson/write.ts";
import type { FindRequest, MaybePromise } from "../../../engine/documents/documents-api.ts";
import { forEachInTimeSlices } from "../../../engine/common/time-slices.ts";
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { comparePausablyIfLarge } from "../../../mql/compare-large.ts";
import { compileProjection } from "../../../mql/compile-projection.ts";
import { compileFilter } from "../../../mql/filter/compile-filter.ts";
import { encodeDocumentInSteps, isLargeValue } from "../../../mql/large-values.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { mergeSortInSteps } from "../../../mql/sorted-runs.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { parseCappedLimits } from "../../../models/documents/capped.ts";
import type { Clock } from "../../../ports/clock.ts";
import { declareCollectionOperation } from "../access.ts";
import type { CommandCall, CommandDefinition, CommandDefinitions } from "../command.ts";
import { replyWithCursor } from "../cursors/reply-with-cursor.ts";
import { QueryBatchSource, ArrayBatchSource } from "../cursors/batch-source.ts";
import type { CursorBatchSource } from "../cursors/batch-source.ts";
import { TailableBatchSource } from "../cursors/tailing-documents.ts";
import { toBsonInt32OrInt64 } from "../request/reply.ts";
import {
  parseSkipAndLimit,
  parseCountRequest,
  findArgumentNames,
  parseFindRequest,
  queryArgumentNames,
} from "../request/find-request.ts";
import { countBuckets, findBuckets, withTimeseriesBuckets } from "../timeseries/bucket-commands.ts";

/** How long getMore on an awaitData cursor waits if the client sets no maxTimeMS. */
const AWAIT_MS = 1000;
/** The number of distinct values to encode before checking whether to yield to the event loop. */
const STEP_VALUES = 2048;

async function tail(
  { client, context }: CommandCall,
  request: FindRequest,
): Promise<CursorBatchSource> {
  const { clock, documents } = client.server;
  const { bucket, filter, projection, collation } = request;
  if (
    [...(request.sort ?? [])].some(([path, order]) => path !== "$natural" || !areEqual(order, 1))
  ) {
    throw mqlError("BadValue", "cannot use tailable option with a sort other than {$natural: 1}");
  }
  const info = documents.findBucket(context, bucket);
  // As in MongoDB, a tailable cursor on an empty collection is exhausted immediately.
  if (info === undefined || (await documents.stats(context, bucket)).documents === 0) {
    return new ArrayBatchSource([]);
  }
  if (parseCappedLimits(info.options) === undefined) {
    const text = "tailable cursor requested on non capped collection";
    throw mqlError("BadValue", `error processing query: ${text}`);
  }
  const environment = { now: clock.now(), collation: collation && makeCollation(collation) };
  const wanted = compileFilter(filter ?? new Map<string, BsonValue>(), environment);
  const shown = projection && compileProjection(projection, { ...environment, filter: wanted });
  // Open the feed before the query, so that no insert is missed between the two.
  return andThen(documents.openFeed(context, { bucket }), (feed) => {
    const found = documents.find(context, { ...request, hint: new Map([["$natural", 1]]) });
    return andThen(
      found,
      (cursor) =>
        new TailableBatchSource({
          found: new QueryBatchSource(cursor),
          feed,
          choose(document) {
            if (!wanted.matches(document)) return undefined;
            return shown === undefined ? document : shown.apply(document);
          },
        }),
    );
  });
}

const find: CommandDefinition = {
  takes: findArgumentNames,
  operations: declareCollectionOperation(documentOperations.find),
  inTransaction: true,
  readsSnapshots: true,
  run(call) {
    const { args, context, client } = call;
    const request = parseFindRequest(args);
    const batchSize = args.count("batchSize");
    const isSingleBatch = args.flag("singleBatch");
    const ns = `${args.database}.${request.bucket}`;
    if (args.flag("tailable") === true) {
      const waitMs = args.flag("awaitData") === true ? AWAIT_MS : 0;
      return andThen(tail(call, request), (source) => {
        return replyWithCursor(call, { ns, source, batchSize, isSingleBatch, waitMs });
      });
    }
    // MongoDB's cursors do not promise a snapshot.
    const resumable = { ...request, mayResume: true };
    const effectiveRequest = batchSize === 0 ? { ...resumable, isLazy: true } : resumable;
    return andThen(client.server.documents.find(context, effectiveRequest), (cursor) => {
      const source = new QueryBatchSource(cursor, request.limit);
      const { bucket } = request;
      return replyWithCursor(call, { ns, source, batchSize, isSingleBatch, bucket });
    });
  },
};

const count: CommandDefinition = {
  takes: ["query", "limit", "skip", "fields", ...queryArgumentNames],
  operations: declareCollectionOperation(documentOperations.count),
  run({ args, context, client }) {
    const { documents } = client.server;
    const request = { ...parseCountRequest(args), ...parseSkipAndLimit(args) };
    return andThen(documents.count(context, request), (n) =>
      bsonDocumentFromFields({ n: toBsonInt32OrInt64(n) }),
    );
  },
};

const distinct: CommandDefinition = {
  takes: ["key", "query", ...queryArgumentNames],
  operations: declareCollectionOperation(documentOperations.distinct),
  inTransaction: true,
  readsSnapshots: true,
  run({ args, context, client, snapshotTime }) {
    const path = args.text("key") ?? args.missing("key");
    const request = { ...parseCountRequest(args), path };
    const { documents, clock } = client.server;
    const found = documents.distinct(context, request);
    const encoded = andThen(found, (values) => runSteps(sortedArray(values), clock));
    return andThen(encoded, (bytes) => (writer: BsonWriter) => {
      writer.rawField("values", { bytes, type: bsonTypes.array, at: 0, end: bytes.length });
      if (snapshotTime !== undefined) writer.field("atClusterTime", snapshotTime);
    });
  },
};

/**
 * Sorts the values and encodes them as a BSON array. Yields where the caller may let the event loop
 * run.
 */
function* sortedArray(values: BsonArray): Generator<undefined, Buffer> {
  const sorted = yield* mergeSortInSteps(values, comparePausablyIfLarge);
  const writer = new BsonWriter();
  for (const [at, value] of sorted.entries()) {
    if (isLargeValue(value)) {
      const bytes = yield* encodeDocumentInSteps(new Map([[String(at), value]]));
      writer.elements(bytes, 4, bytes.length - 1);
    } else writer.item(at, value);
    if ((at + 1) % STEP_VALUES === 0) yield undefined;
  }
  return writer.finish();
}

/** Runs a generator in time slices, or synchronously if it finishes in its first step. */
function runSteps<T>(steps: Generator<undefined, T>, clock: Clock): MaybePromise<T> {
  const first = steps.next();
  if (first.done === true) return first.value;
  let result: T;
  function* rest(): Iterable<undefined> {
    result = yield* steps;
  }
  return forEachInTimeSlices(rest(), () => {}, clock).then(() => result);
}

export const readCommands: CommandDefinitions = {
  find: withTimeseriesBuckets(find, findBuckets),
  count: withTimeseriesBuckets(count, countBuckets),
  distinct,
};
