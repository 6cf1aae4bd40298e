/**
 * Operations on documents, for protocols. All of them work through a session: in its namespace, in
 * its transaction if it has one, and else each on its own. Documents are BSON; they must be valid.
 *
 * What is done within a turn of the event loop is returned at once, other results as a promise.
 * While a session is atomic (MULTI), all are returned at once. Answers wait for session.settled().
 *
 * Errors are those of mql-error.ts, with MongoDB's code. Statements of one insert, update or delete
 * that fail are in its result.
 */
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import { ChangeLog } from "../../models/documents/change-log.ts";
import type { BucketCheck } from "../../models/documents/check-bucket.ts";
import { figuresOf } from "../../models/documents/figures.ts";
import type { WriteName } from "../../models/documents/receipts.ts";
import { bucketsOf, entriesHead, rangeOf, readBucketKey } from "../../models/documents/rows.ts";
import type { VectorMatch } from "../../models/documents/vector/search-vectors.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Finishers } from "../../shard/spread.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { EngineStats } from "../common/metrics.ts";
import type { Session } from "../sessions/session.ts";
import type { EngineSettings } from "../common/settings.ts";
import { aggregate, distinctResults } from "./aggregate-documents.ts";
import { BucketDefinitions } from "./bucket-definitions.ts";
import { Buckets, noBucket } from "./buckets.ts";
import { BucketFeed, ChangeSignal } from "./change-feeds.ts";
import type { DocumentUseParts } from "./document-use.ts";
import type { AggregateRequest, BucketStats } from "./documents-api.ts";
import type { ChangeFeed, DeleteRequest, DeleteResult } from "./documents-api.ts";
import type { DocumentCursor, ExplainRequest, Explanation } from "./documents-api.ts";
import type { FindAndModifyRequest, FindAndModifyResult, FindRequest } from "./documents-api.ts";
import type { IndexChange, IndexInfo } from "./documents-api.ts";
import type { IndexRequest, InsertRequest, InsertResult } from "./documents-api.ts";
import type { MaybePromise, UpdateRequest, UpdateResult } from "./documents-api.ts";
import type { ModifyRequest, VectorRequest, WatchRequest } from "./documents-api.ts";
import { DocumentUse } from "./document-use.ts";
import { DocumentsKeeper } from "./documents-keeper.ts";
import { explain } from "./explain.ts";
import { IndexBuilder } from "./index-builder.ts";
import { IndexChanges } from "./index-changes.ts";
import type { AddedIndexes, CreatedIndexes } from "./index-definitions.ts";
import { IndexRebuilds } from "./index-rebuilds.ts";
import { VectorImages } from "./vector-images.ts";
import { beginIndexes, createIndexes, dropIndexes, listIndexes } from "./index-definitions.ts";
import { findVectors } from "./find-vectors.ts";
import { insertDocuments } from "./insert-documents.ts";
import {
  checkDocuments,
  countDocuments,
  distinctValues,
  findDocuments,
} from "./read-documents.ts";
import type { ReadParts } from "./read-documents.ts";
import { SlowValues } from "./slow-values.ts";
import { afterwards } from "./soon.ts";
import { TurnCursor } from "./turn-cursor.ts";
import { deleteDocuments, findAndModify, updateDocuments } from "./update-documents.ts";
import type { UpdateParts } from "./update-documents.ts";
import { aggregationOf, countIn, countRequest, isRefusedView } from "./views.ts";
import { WriteReceipts } from "./write-receipts.ts";
import { dropUnfinished } from "./write-results.ts";

export interface DocumentsParts extends DocumentUseParts {
  readonly shard: Shard;
  readonly log: { readonly headTime: number };
  readonly random: Random;
  readonly warn: (message: string) => void;
  /** Undefined: it does not exist any more. */
  readonly namespaceName: (id: number) => string | undefined;
}

/** Entries that are read to estimate the size of an index. */
const SAMPLE_ENTRIES = 100;

export class Documents extends BucketDefinitions {
  readonly #parts;
  readonly #indexChanges: IndexChanges;
  readonly #rebuilds: IndexRebuilds;
  readonly #keeper: DocumentsKeeper;

  constructor(given: DocumentsParts) {
    const signal = new ChangeSignal();
    const changes = new ChangeLog(signal.wake);
    const images = new VectorImages(given);
    const onChanged = (): void => this.#keeper.changed();
    const use = new DocumentUse(given);
    const isDiskFull = (): boolean => given.shard.cause?.code === "DISK_FULL";
    const hooks = { onChanged, isDiskFull, onWritten: () => this.#keeper.written() };
    const buckets = new Buckets({ ...given, ...hooks, changes, images, use });
    super(buckets);
    const receipts = new WriteReceipts(given.shard, onChanged);
    const parts = { ...given, signal, changes, buckets, images, receipts, use, isDiskFull };
    const builder = new IndexBuilder(parts);
    this.#parts = { ...parts, builder };
    this.#indexChanges = new IndexChanges(parts);
    this.#rebuilds = new IndexRebuilds(parts, builder);
    this.#keeper = new DocumentsKeeper(parts);
    const rebuild = (tip: ReadView): void => {
      changes.rebuild(tip, given.log.headTime);
      receipts.rebuild(tip);
      images.clear();
      this.#keeper.changed();
    };
    rebuild(given.shard.tip);
    given.shard.attach({ rebuild });
  }

  /** Starts the background work. */
  start(): void {
    this.#parts.images.start();
    dropUnfinished(this.#parts);
    this.#rebuilds.start();
    this.#parts.builder.resume();
    this.#keeper.start();
  }

  async close(): Promise<void> {
    this.#parts.signal.close();
    this.#rebuilds.close();
    await this.#keeper.close();
    await this.#parts.builder.close();
    await this.#parts.images.close();
  }

  changeSettings(settings: Pick<EngineSettings, "queryMemoryBytes">): void {
    this.#parts.use.changeSettings(settings);
  }

  get finishers(): Finishers {
    return this.#parts.changes.finishers;
  }

  /** To be called when rows were written without the model, and are durable. */
  rowsChanged(): void {
    this.#parts.images.clear();
    this.#keeper.changed();
  }

  /** For /metrics. */
  counts(): Pick<EngineStats, "documentCursors" | "documentWatches" | "indexBuilds"> {
    const { use, builder } = this.#parts;
    use.tellExamined();
    const { openCursors: documentCursors, watches } = use;
    return { documentCursors, documentWatches: watches.size, indexBuilds: builder.count };
  }

  /** Namespaces that have buckets, in the order of their names. */
  listNamespaces(session: Session): readonly string[] {
    const view = session.view();
    const names: string[] = [];
    const { start, end } = bucketsOf();
    for (let from = start; ; ) {
      const [first] = view.range(from, end, { limit: 1 });
      if (first === undefined) return names.toSorted();
      const { namespaceId } = readBucketKey(first[0]);
      const name = this.#parts.namespaceName(namespaceId);
      if (name !== undefined) names.push(name);
      from = bucketsOf(namespaceId).end;
    }
  }

  stats(session: Session, name: string): BucketStats {
    const view = session.view();
    const { buckets } = this.#parts;
    const namespace = buckets.namespaceOf(session);
    const bucket = namespace && buckets.findAny(view, namespace, name);
    if (bucket === undefined) throw noBucket(`${session.namespaceName}.${name}`);
    const { documents, bytes } = figuresOf(view, bucket.id);
    const indexes = bucket.indexes.map((index) => ({
      name: index.name,
      bytes: Math.round(documents * averageEntry(view, index.id)),
    }));
    return { documents, bytes, indexes };
  }

  /** Reads all documents and entries of indexes. Throws NamespaceNotFound. */
  check(session: Session, bucket: string, maxTimeMs?: number): MaybePromise<BucketCheck> {
    return checkDocuments(this.#parts, session, { bucket, maxTimeMs });
  }

  /** Buckets that do not exist are created. Resolves when the indexes are ready. */
  createIndexes(
    session: Session,
    bucket: string,
    indexes: readonly IndexRequest[],
  ): MaybePromise<CreatedIndexes> {
    return createIndexes(this.#parts, session, { bucket, indexes });
  }

  /** The same with a time limit, after which none of them is left. */
  createIndexesWithin(session: Session, request: AddedIndexes): MaybePromise<CreatedIndexes> {
    return createIndexes(this.#parts, session, request);
  }

  /** The same, but builds in the background. */
  beginIndexes(session: Session, bucket: string, indexes: readonly IndexRequest[]): void {
    beginIndexes(this.#parts, session, { bucket, indexes });
  }

  /** Omits the index on _id. Throws NamespaceNotFound. */
  listIndexes(session: Session, bucket: string): readonly IndexInfo[] {
    return listIndexes(this.#parts, session, bucket);
  }

  /** By name, or by key; "*": all. Returns how many there were, including the index on _id. */
  dropIndexes(session: Session, bucket: string, index: string | BsonDocument): number {
    return dropIndexes(this.#parts, session, { bucket, index });
  }

  changeIndex(session: Session, bucket: string, change: IndexChange): MaybePromise<void> {
    return this.#indexChanges.change(session, bucket, change);
  }

  /** Creates the bucket if there is none. */
  insert(session: Session, request: InsertRequest): MaybePromise<InsertResult> {
    const write = { bucket: request.bucket, isWhole: request.isAtomic === true };
    return this.#rebuilds.guard(session, write, () => {
      return insertDocuments(this.#parts, session, request);
    });
  }

  find(session: Session, request: FindRequest): MaybePromise<DocumentCursor> {
    try {
      return this.#pausing(session, request, (parts) => findDocuments(parts, session, request));
    } catch (error) {
      if (!isRefusedView(error)) throw error;
      return this.aggregate(session, aggregationOf(request));
    }
  }

  aggregate(session: Session, request: AggregateRequest): MaybePromise<DocumentCursor> {
    return this.#pausing(session, request, (parts) => aggregate(parts, session, request));
  }

  /** The cursor for a loop that reads all of it: other work runs between its batches. */
  withTurns(session: Session, cursor: DocumentCursor): DocumentCursor {
    return session.isAtomic ? cursor : new TurnCursor(cursor, this.#parts.clock);
  }

  count(session: Session, request: FindRequest): MaybePromise<number> {
    try {
      return countDocuments(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error)) throw error;
      return afterwards(this.aggregate(session, countRequest(request)), countIn);
    }
  }

  distinct(
    session: Session,
    request: FindRequest & { readonly path: string },
  ): MaybePromise<BsonArray> {
    try {
      return distinctValues(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error)) throw error;
      const onView = { ...aggregationOf(request), path: request.path };
      return this.#pausing(session, onView, (parts) => distinctResults(parts, session, onView));
    }
  }

  update(session: Session, request: UpdateRequest): MaybePromise<UpdateResult> {
    const { bucket, maxTimeMs, isMulti } = request;
    return this.#rebuilds.guard(session, { bucket, maxTimeMs, isWhole: !isMulti }, () => {
      return this.#pausing(session, request, (parts) => updateDocuments(parts, session, request));
    });
  }

  delete(session: Session, request: DeleteRequest): MaybePromise<DeleteResult> {
    return this.#pausing(session, request, (parts) => deleteDocuments(parts, session, request));
  }

  findAndModify(
    session: Session,
    request: FindAndModifyRequest,
  ): MaybePromise<FindAndModifyResult> {
    const { bucket, maxTimeMs } = request;
    return this.#rebuilds.guard(session, { bucket, maxTimeMs, isWhole: true }, () => {
      const single = { ...request, isMulti: false };
      return this.#pausing(session, single, (parts) => findAndModify(parts, session, request));
    });
  }

  /** Runs a request, again if it has to compute a slow value first: see slow-values.ts. */
  #pausing<T>(
    session: Session,
    request: FindRequest & Partial<Pick<ModifyRequest, "isUpsert" | "isMulti">>,
    run: (parts: ReadParts & UpdateParts) => MaybePromise<T>,
  ): MaybePromise<T> {
    const { isUpsert = false, isMulti, projection } = request;
    const isProjectedWrite = isMulti !== undefined && projection !== undefined;
    const hasAny = request.let !== undefined || isUpsert || isProjectedWrite;
    if (!hasAny || session.isAtomic) return run(this.#parts);
    const slowValues = new SlowValues(this.#parts);
    const deadline = this.#parts.buckets.locks.deadlineOf(request.maxTimeMs);
    return slowValues.run(session, () => run({ ...this.#parts, slowValues }), deadline);
  }

  /** Gives the session's new transaction MongoDB's isolation: see document-locks.ts. */
  useSnapshotIsolation({ transaction }: Session): void {
    if (transaction !== undefined) this.#parts.buckets.locks.isolate(transaction);
  }

  /** Deletes the write receipts of these client sessions: see Once. */
  endOnce(sessions: readonly WriteName["session"][]): Promise<void> {
    return this.#parts.receipts.drop(sessions);
  }

  explain(session: Session, request: ExplainRequest): MaybePromise<Explanation> {
    try {
      return explain(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error) || "pipeline" in request) throw error;
      const { isRun, isCount = false } = request;
      const ofView = isCount ? countRequest(request) : aggregationOf(request);
      return explain(this.#parts, session, { ...ofView, isRun, isCount });
    }
  }

  /** The documents with the most similar vectors, best first. Throws IndexNotFound. */
  searchVectors(session: Session, request: VectorRequest): MaybePromise<readonly VectorMatch[]> {
    return findVectors(this.#parts, session, request);
  }

  /** Changes from now on, or from where the request says. */
  /**
   * A feed from this time, Unix ms, has all changes that are made from now on; for a `"read"`, also
   * those that a read does not see because they are not durable yet.
   */
  startTimeOf(operation: "read" | "write"): number {
    const { changes, shard } = this.#parts;
    return (operation === "read" ? changes.pendingSince : undefined) ?? shard.now;
  }

  watch(session: Session, request: WatchRequest): ChangeFeed {
    return new BucketFeed(this.#parts, session, request);
  }
}

/** Bytes of an entry of the index, for each document that has one. */
function averageEntry(view: ReadView, indexId: number): number {
  const { start, end } = rangeOf(entriesHead(indexId));
  let [count, bytes] = [0, 0];
  for (const [row, value] of view.range(start, end, { limit: SAMPLE_ENTRIES })) {
    count++;
    bytes += row.length + value.length;
  }
  return count === 0 ? 0 : bytes / count;
}
