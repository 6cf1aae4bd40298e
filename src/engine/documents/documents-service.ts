/** The documents of an open database. */
import { ChangeLog } from "../../models/documents/changes.ts";
import { figuresOf } from "../../models/documents/figures.ts";
import { bucketsOf, entriesHead, rangeOf, readBucketKey } from "../../models/documents/rows.ts";
import type { SharedMemory } from "../../mql/query-context.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { EngineMetrics, EngineStats } from "../common/metrics.ts";
import type { Session } from "../sessions/session.ts";
import type { EngineSettings } from "../common/settings.ts";
import { aggregate, compileAggregate } from "./aggregate-documents.ts";
import { BucketDefinitions } from "./bucket-definitions.ts";
import { Buckets, noBucket } from "./buckets.ts";
import { BucketFeed, ChangeSignal } from "./change-feeds.ts";
import type { BucketStats, DocumentCursor, Documents } from "./documents-api.ts";
import { DocumentUse } from "./document-use.ts";
import { DocumentsKeeper } from "./documents-keeper.ts";
import { explain } from "./explain.ts";
import { IndexBuilder } from "./index-builder.ts";
import { IndexChanges } from "./index-changes.ts";
import { IndexRebuilds } from "./index-rebuilds.ts";
import { VectorImages } from "./vector-images.ts";
import { beginIndexes, createIndexes, dropIndexes, listIndexes } from "./index-definitions.ts";
import { findVectors } from "./find-vectors.ts";
import { insertDocuments } from "./insert-documents.ts";
import {
  checkDocuments,
  countDocuments,
  DistinctValues,
  distinctValues,
  findDocuments,
} from "./read-documents.ts";
import { afterwards } from "./soon.ts";
import { TurnCursor } from "./turn-cursor.ts";
import { deleteDocuments, findAndModify, updateDocuments } from "./update-documents.ts";
import { aggregationOf, countIn, countRequest, eachOf, isRefusedView } from "./views.ts";
import { WriteReceipts } from "./write-receipts.ts";
import { dropUnfinished } from "./write-results.ts";

export interface DocumentsServiceParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly random: Random;
  readonly warn: (message: string) => void;
  /** What results count against that wait to be read. */
  readonly memory?: SharedMemory | undefined;
  readonly settings?: Pick<EngineSettings, "queryMemoryBytes"> | undefined;
  readonly metrics?: EngineMetrics | undefined;
  /** Undefined: it does not exist any more. */
  readonly namespaceName: (id: number) => string | undefined;
}

/** Entries that are read to estimate the size of an index. */
const SAMPLE_ENTRIES = 100;

export class DocumentsService implements Documents {
  readonly #parts;
  readonly #definitions: BucketDefinitions;
  readonly #indexChanges: IndexChanges;
  readonly #rebuilds: IndexRebuilds;
  readonly #keeper: DocumentsKeeper;

  constructor(given: DocumentsServiceParts) {
    const signal = new ChangeSignal();
    const changes = new ChangeLog(signal.wake);
    const images = new VectorImages(given);
    const onChanged = (): void => this.#keeper.changed();
    const use = new DocumentUse(given);
    const isDiskFull = (): boolean => given.shard.cause?.code === "DISK_FULL";
    const buckets = new Buckets({ ...given, changes, images, use, onChanged, isDiskFull });
    const receipts = new WriteReceipts(given.shard, onChanged);
    const parts = { ...given, signal, changes, buckets, images, receipts, use, isDiskFull };
    const builder = new IndexBuilder(parts);
    this.#parts = { ...parts, builder };
    this.#definitions = new BucketDefinitions(buckets);
    this.#indexChanges = new IndexChanges(parts);
    this.#rebuilds = new IndexRebuilds(parts, builder);
    this.#keeper = new DocumentsKeeper(parts);
    const rebuild = (tip: ReadView): void => {
      changes.rebuild(tip);
      receipts.rebuild(tip);
      images.clear();
      this.#keeper.changed();
    };
    rebuild(given.shard.tip);
    given.shard.attach({ rebuild });
  }

  /** Begins with what nobody has to ask for. */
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

  /** For /metrics. */
  counts(): Pick<EngineStats, "documentCursors" | "documentWatches" | "indexBuilds"> {
    const { use, builder } = this.#parts;
    use.tellExamined();
    const { openCursors: documentCursors, watches } = use;
    return { documentCursors, documentWatches: watches.size, indexBuilds: builder.count };
  }

  /** Deletes what a purged namespace had. */
  purgeNamespace(tx: Transaction, namespaceId: number): void {
    this.#definitions.purgeNamespace(tx, namespaceId);
  }

  createBucket(...args: Parameters<Documents["createBucket"]>): void {
    this.#definitions.create(...args);
  }

  findBucket(...args: Parameters<Documents["findBucket"]>): ReturnType<Documents["findBucket"]> {
    return this.#definitions.find(...args);
  }

  listBuckets(session: Session): ReturnType<Documents["listBuckets"]> {
    return this.#definitions.list(session);
  }

  changeBucket(...args: Parameters<Documents["changeBucket"]>): void {
    this.#definitions.change(...args);
  }

  dropBucket(session: Session, bucket: string): boolean {
    return this.#definitions.drop(session, bucket);
  }

  removeBucket(session: Session, bucket: string): void {
    this.#definitions.remove(session, bucket);
  }

  purgeBucket(session: Session, bucket: string): void {
    this.#definitions.purge(session, bucket);
  }

  renameBucket(...args: Parameters<Documents["renameBucket"]>): void {
    this.#definitions.rename(...args);
  }

  dropAll(session: Session): void {
    this.#definitions.dropAll(session);
  }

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

  check(session: Session, bucket: string): ReturnType<Documents["check"]> {
    return checkDocuments(this.#parts, session, bucket);
  }

  createIndexes(
    session: Session,
    bucket: string,
    indexes: Parameters<Documents["createIndexes"]>[2],
  ): ReturnType<Documents["createIndexes"]> {
    return createIndexes(this.#parts, session, { bucket, indexes });
  }

  beginIndexes(
    session: Session,
    bucket: string,
    indexes: Parameters<Documents["beginIndexes"]>[2],
  ): void {
    beginIndexes(this.#parts, session, { bucket, indexes });
  }

  listIndexes(session: Session, bucket: string): ReturnType<Documents["listIndexes"]> {
    return listIndexes(this.#parts, session, bucket);
  }

  dropIndexes(
    session: Session,
    bucket: string,
    index: Parameters<Documents["dropIndexes"]>[2],
  ): number {
    return dropIndexes(this.#parts, session, { bucket, index });
  }

  changeIndex(...args: Parameters<Documents["changeIndex"]>): ReturnType<Documents["changeIndex"]> {
    return this.#indexChanges.change(...args);
  }

  insert(...[session, request]: Parameters<Documents["insert"]>): ReturnType<Documents["insert"]> {
    const write = { bucket: request.bucket, isWhole: request.isAtomic === true };
    return this.#rebuilds.guard(session, write, () => {
      return insertDocuments(this.#parts, session, request);
    });
  }

  find(...[session, request]: Parameters<Documents["find"]>): ReturnType<Documents["find"]> {
    try {
      return findDocuments(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error)) throw error;
      return this.aggregate(session, aggregationOf(request));
    }
  }

  aggregate(
    ...[session, request]: Parameters<Documents["aggregate"]>
  ): ReturnType<Documents["aggregate"]> {
    return aggregate(this.#parts, session, request);
  }

  withTurns(session: Session, cursor: DocumentCursor): DocumentCursor {
    return session.isAtomic ? cursor : new TurnCursor(cursor, this.#parts.clock);
  }

  count(...[session, request]: Parameters<Documents["count"]>): ReturnType<Documents["count"]> {
    try {
      return countDocuments(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error)) throw error;
      return afterwards(this.aggregate(session, countRequest(request)), countIn);
    }
  }

  distinct(
    ...[session, request]: Parameters<Documents["distinct"]>
  ): ReturnType<Documents["distinct"]> {
    try {
      return distinctValues(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error)) throw error;
      const { path, ...found } = request;
      const { collation } = compileAggregate(this.#parts, session, aggregationOf(found)).context;
      const values = new DistinctValues(path, collation);
      return afterwards(this.aggregate(session, aggregationOf(found)), (all) => {
        const cursor = this.withTurns(session, all);
        return afterwards(eachOf(cursor, (document) => values.add(document)), () => values.all);
      });
    }
  }

  update(...[session, request]: Parameters<Documents["update"]>): ReturnType<Documents["update"]> {
    const { bucket, maxTimeMs, isMulti } = request;
    return this.#rebuilds.guard(session, { bucket, maxTimeMs, isWhole: !isMulti }, () => {
      return updateDocuments(this.#parts, session, request);
    });
  }

  delete(...[session, request]: Parameters<Documents["delete"]>): ReturnType<Documents["delete"]> {
    return deleteDocuments(this.#parts, session, request);
  }

  findAndModify(
    ...[session, request]: Parameters<Documents["findAndModify"]>
  ): ReturnType<Documents["findAndModify"]> {
    const { bucket, maxTimeMs } = request;
    return this.#rebuilds.guard(session, { bucket, maxTimeMs, isWhole: true }, () => {
      return findAndModify(this.#parts, session, request);
    });
  }

  endOnce(sessions: Parameters<Documents["endOnce"]>[0]): Promise<void> {
    return this.#parts.receipts.drop(sessions);
  }

  explain(
    ...[session, request]: Parameters<Documents["explain"]>
  ): ReturnType<Documents["explain"]> {
    try {
      return explain(this.#parts, session, request);
    } catch (error) {
      if (!isRefusedView(error) || "pipeline" in request) throw error;
      const { isRun, isCount = false } = request;
      const ofView = isCount ? countRequest(request) : aggregationOf(request);
      return explain(this.#parts, session, { ...ofView, isRun, isCount });
    }
  }

  searchVectors(
    ...[session, request]: Parameters<Documents["searchVectors"]>
  ): ReturnType<Documents["searchVectors"]> {
    return findVectors(this.#parts, session, request);
  }

  watch(session: Session, request: Parameters<Documents["watch"]>[1]): BucketFeed {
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

