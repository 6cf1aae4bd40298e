/** Implements BUCKET.QUERY, UPDATE and DELETE, and the commands that manage their cursors. */
import { finishSteps } from "../../../base/steps.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import type { SessionCallContext } from "../../../engine/sessions/call-context.ts";
import type { RespClient } from "../command.ts";
import { argumentAt, upperCaseArgumentAt } from "../commands/arguments.ts";
import { arityError, notAnIntegerError, ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { computeInSlices } from "../sliced-commands.ts";
import {
  BucketCursorRegistry,
  createExhaustedCursorStub,
  cursorKinds,
  writeCursorBatch,
} from "./bucket-cursors.ts";
import type { BucketCursor, CursorKind } from "./bucket-cursors.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import { BATCH_DOCUMENTS_MAX, parseBucketQueryOptions } from "./bucket-query-options.ts";
import type { BucketQueryOptions, BucketQueryOptionName } from "./bucket-query-options.ts";
import { compileBucketProjection } from "./bucket-projection.ts";
import {
  parseBucketUpdate,
  rejectMultiDocumentReplace,
  toMongoUpdates,
  dependsOnDocument,
} from "./bucket-update.ts";
import type { BucketUpdate, UpdateWithDocumentIds } from "./bucket-update.ts";
import { ChangeCandidates } from "./change-candidates.ts";
import { UpdateOrDeleteCursor, combineResults, documentIds } from "./change-cursor.ts";
import type {
  BatchResult,
  DocumentBatchMutator,
  PauseOptions,
  UpdateOrDeleteCursorOptions,
} from "./change-cursor.ts";
import {
  effectiveCollation,
  DocumentsCursor,
  buildFindRequest,
  parseQueryArgument,
  createBatchSorter,
} from "./find.ts";
import type { FindArguments, ParsedBucketFilter, DocumentBatchTransform } from "./find.ts";
import { openBucket } from "./open-bucket.ts";
import type { BucketHandle } from "./open-bucket.ts";
import { waitUntilWritesAllowed } from "../command-writes.ts";
import { andThen, mapInOrder } from "../../../engine/documents/maybe-promise.ts";

export const queryOptionNames: readonly BucketQueryOptionName[] = [
  "SORTBY",
  "RESULTSORT",
  "SORT",
  "PROJECTION",
  "COLLATION",
  "HINT",
  "LIMIT",
  "SKIP",
  "TOTAL",
];
const deleteWords: readonly BucketQueryOptionName[] = [
  "COLLATION",
  "HINT",
  "LIMIT",
  "TOTAL",
  "ALL",
];
const updateWords: readonly BucketQueryOptionName[] = [
  ...deleteWords,
  "SORTBY",
  "SORT",
  "SKIP",
  "UPSERT",
];

/** Registers the cursor and replies with its first batch. */
export function replyWithFirstBatch(
  client: RespClient,
  { kind, cursor }: { readonly kind: CursorKind; readonly cursor: BucketCursor },
  reply: ReplyWriter,
): MaybePromise<void> {
  let first;
  try {
    first = cursor.next();
  } catch (error) {
    cursor.close();
    throw error;
  }
  if (first instanceof Promise) first.catch(() => cursor.close());
  return andThen(first, (batch) => {
    // An exhausted cursor is replaced by a stub, or not registered at all if the reply has no id.
    const known = batch.isExhausted ? createExhaustedCursorStub(cursor, batch) : cursor;
    writeCursorBatch(
      reply,
      batch.isOver ? 0 : BucketCursorRegistry.of(client).add(kind, known),
      batch,
    );
  });
}

export function handleQueryDocuments(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 2, queryOptionNames);
  const bucket = openBucket(client, argumentAt(args, 0));
  const parsedFilter = parseQueryArgument(argumentAt(args, 1));
  const collation = effectiveCollation(bucket, options);
  const projection = compileBucketProjection(options.projection, {
    filter: parsedFilter.filter,
    collation,
    now: client.server.clock.now(),
  });
  const { sortBy, resultSort, limit, total } = options;
  const sorted = sortBy && resultSort && createBatchSorter(resultSort, collation);
  const shape: DocumentBatchTransform = (documents) => {
    const inOrder = sorted?.(documents) ?? documents;
    return projection.apply === undefined ? inOrder : inOrder.map(projection.apply);
  };
  const request = {
    ...buildFindRequest(client, { bucket, asked: parsedFilter, options }),
    // Fetch whole documents if batches are sorted here, because sorting may need fields that the
    // projection removes.
    projection: sorted === undefined ? projection.spec : undefined,
  };
  return andThen(
    runTranslatingBucketErrors(bucket.name, () => bucket.documents.find(bucket.context, request)),
    (found) => {
      const cursor = new DocumentsCursor({
        client,
        bucket: bucket.name,
        query: parsedFilter,
        found,
        limit: limit || client.attributes.limit,
        tellsEnd: total !== undefined,
        shape,
      });
      return replyWithFirstBatch(client, { kind: "QUERY", cursor }, reply);
    },
  );
}

interface Change extends Pick<
  UpdateOrDeleteCursorOptions,
  "change" | "onNone" | "updateBytes" | "readsDocuments"
> {
  readonly kind: "UPDATE" | "DELETE";
  readonly bucket: BucketHandle;
  readonly asked: ParsedBucketFilter;
  readonly options: BucketQueryOptions;
}

function changeInBatches(client: RespClient, work: Change, reply: ReplyWriter): MaybePromise<void> {
  const { bucket, asked, options, change, onNone } = work;
  const request = buildFindRequest(client, { bucket, asked, options });
  return andThen(
    runTranslatingBucketErrors(bucket.name, () => bucket.documents.find(bucket.context, request)),
    (found) => {
      const cursor = new UpdateOrDeleteCursor({
        client,
        context: bucket.context,
        kind: work.kind,
        bucket: bucket.name,
        query: asked,
        found: new ChangeCandidates(bucket, request, found),
        limit: options.limit || client.attributes.limit,
        tellsEnd: options.total !== undefined || options.isAll === true,
        isAll: options.isAll === true,
        selectsFirst: request.sort !== undefined && Boolean(options.limit),
        change,
        onNone,
        updateBytes: work.updateBytes,
        readsDocuments: work.readsDocuments,
      });
      return replyWithFirstBatch(client, { kind: work.kind, cursor }, reply);
    },
  );
}

export function handleDeleteDocuments(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 2, deleteWords);
  const bucket = openBucket(client, argumentAt(args, 0));
  const parsedFilter = parseQueryArgument(argumentAt(args, 1));
  const { name, documents } = bucket;
  const { collation } = options;
  const change: DocumentBatchMutator = (context, found, pauses) => {
    const ids = documentIds(found);
    const request = {
      bucket: name,
      filter: parsedFilter.filter,
      ids,
      collation,
      isMulti: true,
      ...pauses,
    };
    return andThen(documents.delete(context, request), ({ deletedIds }) => {
      return { matched: deletedIds.length, changedIds: deletedIds };
    });
  };
  return changeInBatches(
    client,
    { kind: "DELETE", bucket, asked: parsedFilter, options, change },
    reply,
  );
}

export function handleUpdateDocuments(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = parseBucketQueryOptions(args, 3, updateWords);
  const given = parseBucketUpdate(argumentAt(args, 2));
  const bucket = openBucket(client, argumentAt(args, 0));
  const parsedFilter = parseQueryArgument(argumentAt(args, 1));
  const { total, isAll, limit } = options;
  const batchMax = isAll === true ? BATCH_DOCUMENTS_MAX : limit || client.attributes.limit;
  const countMax = total === 1 ? 1 : batchMax;
  rejectMultiDocumentReplace(given, { filter: parsedFilter.filter, countMax });
  const isUpsert = given.isUpsert || options.isUpsert === true;
  const updating = (pauses: PauseOptions): Updating => {
    return { client, bucket, asked: parsedFilter, options, given, pauses };
  };
  return changeInBatches(
    client,
    {
      kind: "UPDATE",
      bucket,
      asked: parsedFilter,
      options,
      change: (context, found, pauses) => updateMatched(context, updating(pauses), found),
      onNone: isUpsert ? (context, _, pauses) => upsert(context, updating(pauses)) : undefined,
      updateBytes: argumentAt(args, 2).length,
      readsDocuments: dependsOnDocument(given.update),
    },
    reply,
  );
}

interface Updating extends FindArguments {
  readonly client: RespClient;
  readonly given: BucketUpdate;
  readonly pauses: PauseOptions;
}

function updateMatched(
  context: SessionCallContext,
  { client, bucket, asked, options, given, pauses }: Updating,
  found: readonly Buffer[],
): MaybePromise<BatchResult> {
  const { filter } = asked;
  const collation = effectiveCollation(bucket, options);
  const steps = toMongoUpdates(found, given, { filter, collation });
  const groups =
    context.isAtomic || (found.length === 1 && !pauses.pausesIfLarge)
      ? finishSteps(steps)
      : computeInSlices(client, steps);
  const update = (group: UpdateWithDocumentIds) => {
    const request = { bucket: bucket.name, filter, collation: options.collation, ...group };
    // Set `isMulti` only when needed, because the engine rejects it together with a replacement
    // document.
    const isMulti = group.ids.length > 1;
    return bucket.documents.update(context, { ...request, isMulti, ...pauses });
  };
  return andThen(groups, (all) => {
    // Documents in which the update skips every path are in no group.
    const matched = all.reduce((left, { ids }) => left - ids.length, found.length);
    const skipped = { matched, changedIds: [] };
    return andThen(mapInOrder(all, update), (results) => combineResults([skipped, ...results]));
  });
}

function upsert(
  context: SessionCallContext,
  { bucket, asked, options, given, pauses }: Updating,
): MaybePromise<BatchResult> {
  const { filter } = asked;
  const { update: changes, arrayFilters } = given;
  const result = bucket.documents.update(context, {
    bucket: bucket.name,
    filter,
    update: changes,
    arrayFilters: arrayFilters.length === 0 ? undefined : arrayFilters,
    collation: options.collation,
    isMulti: false,
    isUpsert: true,
    ...pauses,
  });
  return andThen(result, ({ upsertedId, changedIds }) => {
    return { matched: 1, changedIds: upsertedId === undefined ? changedIds : [upsertedId] };
  });
}

function kindAt(args: readonly Buffer[]): CursorKind {
  const word = upperCaseArgumentAt(args, 0);
  const kind = cursorKinds.find((each) => each === word);
  if (kind !== undefined) return kind;
  throw new ReplyError(`ERR Unknown '${argumentAt(args, 0).toString("latin1")}' action`);
}

function cursorAt(args: readonly Buffer[]): number {
  const text = argumentAt(args, 1).toString("latin1");
  if (!/^-?\d{1,15}$/.test(text)) throw notAnIntegerError();
  return Number(text);
}

export function handleAdvanceCursor(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const kind = kindAt(args);
  const id = cursorAt(args);
  const cursors = BucketCursorRegistry.of(client);
  const cursor = cursors.use(kind, id);
  const admission = kind === "QUERY" ? undefined : waitUntilWritesAllowed(client);
  const next = (): MaybePromise<void> =>
    andThen(cursor.next(), (batch) => {
      if (batch.isOver) cursors.close(kind, id);
      writeCursorBatch(reply, id, batch);
    });
  return admission === undefined ? next() : admission.then(next);
}

export function handleCloseCursor(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  const kind = kindAt(args);
  const id = cursorAt(args);
  if (!BucketCursorRegistry.of(client).close(kind, id)) throw new ReplyError("ERR no cursor found");
  reply.ok();
}

export function handleListCursors(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): void {
  if (args.length > 1) throw arityError("BUCKET.CURSORS");
  const kinds = args.length === 0 ? cursorKinds : [kindAt(args)];
  reply.map(kinds.length);
  for (const kind of kinds) {
    const cursors = BucketCursorRegistry.of(client).list(kind);
    reply.text(kind);
    reply.map(cursors.length);
    for (const [id, text] of cursors) {
      reply.integer(id);
      reply.text(text);
    }
  }
}
