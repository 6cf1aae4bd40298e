/**
 * Runs calls from any process on this shard's parts of buckets. A call carries the bucket's id,
 * which changes with every move, so a call that was routed with an outdated definition is refused.
 */
import { assert, must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { memoize } from "../../base/maps.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type {
  AggregateRequest,
  DocumentCursor,
  MaybePromise,
} from "../../engine/documents/documents-api.ts";
import { recordMissedRemoteChangeTime } from "../../engine/documents/missed-remote-changes.ts";
import { InterruptibleOperationTracker } from "../../engine/sessions/interruptions.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { encodeWatchedScope } from "../../models/documents/change-scope.ts";
import { bucketMovedError } from "../../models/documents/placement.ts";
import { documentRowPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { namespaceReplacedError } from "../../models/namespaces/namespace-error.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { Snapshot } from "../../store/base-tree.ts";
import { DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import type { BucketTrafficTracker } from "./bucket-traffic.ts";
import type { CatalogReplicator } from "./catalog-replicator.ts";
import { isWriteCall, openNamespaceContext } from "./document-shard-dependencies.ts";
import type {
  DocumentCallName,
  DocumentShardDependencies,
  DocumentResultOf,
} from "./document-shard-dependencies.ts";
import type { TransactionAddress } from "./id-lookups.ts";
import { runBucketCallOnLocalShard } from "./bucket-shard-call.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import { RemoteCursor } from "./remote-cursor.ts";
import type { RemoteCursorBatch } from "./remote-cursor.ts";
import type { BucketSnapshotRegistry } from "./bucket-snapshot-registry.ts";
import { StatementSavepoints } from "./statement-savepoints.ts";
import type { StatementPart } from "./statement-savepoints.ts";
import type { UniqueIdEnforcer } from "./unique-ids.ts";
import { decodeWireValue, decodeWireReply, encodeWireValue, encodeWireReply } from "./wire.ts";
import type { ShardWriteBatcher } from "./shard-write-batcher.ts";

/**
 * The number of documents in a cursor's first reply. It is one more than MongoDB's first batch, to
 * reveal whether the result ends with that batch.
 */
const FIRST_DOCUMENTS = 102;
const BATCH_DOCUMENTS = 5_000;
const BATCH_BYTES = 1024 * 1024;
const READERS_MAX = 1_000;

export interface RoutedBucketCall<
  Name extends DocumentCallName = DocumentCallName,
> extends BucketShardCall<Name> {
  readonly namespace: string;
  /**
   * The id that the caller has found, if the call has no `bucketId` and requires its namespace. The
   * caller's copy of the namespaces may be behind the meta shard.
   */
  readonly namespaceId?: number | undefined;
  /**
   * The bucket id with which the call was routed. If it is omitted, the meta shard routes the call.
   */
  readonly bucketId?: number | undefined;
  /** The id of the write batch that the call belongs to. See shard-write-batcher.ts. */
  readonly batch?: number | undefined;
  readonly transaction?: TransactionAddress | undefined;
  readonly statement?: StatementPart | undefined;
}

/**
 * The RPCs that run document calls and read their cursors. The caller assigns an id to each call,
 * and a cursor has the id of the call that opened it.
 */
interface Calls {
  run(id: number, call: unknown): unknown;
  more(cursor: number): unknown;
  interrupt(id: number): void;
  close(cursor: number): void;
}

export interface BucketShardDependencies extends DocumentShardDependencies {
  readonly catalog: CatalogReplicator;
  readonly traffic: BucketTrafficTracker;
  readonly batches: ShardWriteBatcher;
  /** `uniqueIds` and `partSnapshots` are absent on replicas that serve stale reads. */
  readonly uniqueIds?: UniqueIdEnforcer;
  readonly partSnapshots?: BucketSnapshotRegistry;
}

interface OpenCursor {
  readonly cursor: DocumentCursor;
  readonly snapshot: Snapshot | undefined;
}

export class BucketShardServer {
  readonly statements: StatementSavepoints;
  readonly #host: BucketShardDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * The open cursors of each calling process. The caller limits and expires them together with its
   * local cursors.
   */
  readonly #cursors = createPerShardArray(() => new Map<number, OpenCursor>());
  /**
   * Returns a read context for a namespace. Contexts are cached, because a new session would wait
   * for all writes in flight when it resolves the namespace.
   */
  readonly #readerIn: (namespace: string) => SessionCallContext;
  /** The calls in progress, by process. */
  readonly #running = createPerShardArray(() => new Map<number, InterruptibleOperationTracker>());
  #lastId = 0;

  constructor(host: BucketShardDependencies) {
    this.#host = host;
    this.statements = new StatementSavepoints(host);
    this.#readerIn = memoize(READERS_MAX, (namespace) => openNamespaceContext(host, namespace));
    this.#service = host.links.offer<Calls>("documents", {
      run: (from, id, call) =>
        encodeWireReply(this.#serve(from, id, decodeWireValue(call) as RoutedBucketCall)),
      more: (from, cursor) => encodeWireReply(this.#read(from, cursor, BATCH_DOCUMENTS)),
      interrupt: (from, id) => this.#running[from]?.get(id)?.interrupt(),
      close: (from, cursor) => this.#close(from, cursor),
    });
    host.links.onDown((other) => {
      for (const cursor of this.#cursors[other]?.keys() ?? []) this.#close(other, cursor);
    });
  }

  /**
   * Runs a call on a shard. Outside of transactions and batches, it resolves when everything that
   * the call read or wrote is durable.
   */
  async call<Name extends DocumentCallName>(
    shard: number,
    call: RoutedBucketCall<Name>,
    context: SessionCallContext,
  ): Promise<DocumentResultOf<Name>> {
    const { links } = this.#host;
    const service = this.#service;
    const { interruptions } = context;
    const link = links.linkToken(shard);
    const id = ++this.#lastId;
    const isOwn = shard === links.own;
    let isInterrupted = false;
    const interrupt = (): void => {
      isInterrupted = true;
      service.notify(shard, "interrupt", id);
    };
    const sent = isOwn
      ? this.#serve(shard, id, call)
      : service.call(shard, "run", id, encodeWireValue(call));
    const answer = await interruptions.trackRemote(sent, interrupt);
    const result = isOwn ? answer : decodeWireReply(answer);
    if (!hasCursor(call)) return result as DocumentResultOf<Name>;
    const { unseenSince } = result as RemoteCursorBatch;
    if (unseenSince !== undefined) recordMissedRemoteChangeTime(context, unseenSince);
    const cursor: DocumentCursor = new RemoteCursor(result as RemoteCursorBatch, {
      more: async () => {
        if (links.linkToken(shard) !== link) throw cursorLost(shard);
        const batch = service.call(shard, "more", id);
        return decodeWireReply(await interruptions.trackRemote(batch, interrupt));
      },
      close: () => service.notify(shard, "close", id),
    });
    if (!isInterrupted || call.mode !== undefined) return cursor as DocumentResultOf<Name>;
    // The shard finished before the interrupt arrived. Fail anyway, because the pipeline stages
    // that remain to run in this process may take long.
    cursor.close();
    throw mqlError("Interrupted", "operation was interrupted");
  }

  async #serve(from: number, id: number, call: RoutedBucketCall): Promise<unknown> {
    const { links, traffic } = this.#host;
    const isWrite = isWriteCall(call.name) || call.mode === "merge";
    const link = links.linkToken(from);
    const base = this.#contextOf(from, call, isWrite);
    const readiness = isWrite
      ? base.room()
      : waitForStreamedWritesVisible(this.#host, base, call.request.bucket);
    if (readiness !== undefined) await readiness;
    const taken = call.mode === undefined ? call.snapshot : undefined;
    assert(!taken || !(isWrite || call.transaction), "Only a plain read may use a snapshot");
    const snapshot = taken && must(this.#host.partSnapshots).use(taken.id);
    const context = snapshot === undefined ? base : base.atSnapshot(snapshot);
    const unseenSince = snapshot?.unseenSince ?? this.#host.parts.changes.pendingSince;
    let hasOpenedCursor = false;
    try {
      const running = this.#interruptible(from, id, () => this.#run(from, context, call));
      if (isWrite && call.bucketId !== undefined) traffic.trackWrite(call.request.bucket, running);
      const result = running instanceof Promise ? await running : running;
      if (!hasCursor(call)) return result;
      if (links.linkToken(from) !== link) {
        (result as DocumentCursor).close();
        throw cursorLost(links.own);
      }
      this.#cursors[from]?.set(id, { cursor: result as DocumentCursor, snapshot: snapshot?.view });
      hasOpenedCursor = true;
      const { isLazy = false } = call.request as AggregateRequest;
      if (isLazy) return { documents: [], isOpen: true, unseenSince };
      const first = await this.#read(from, id, FIRST_DOCUMENTS);
      return unseenSince === undefined ? first : { ...first, unseenSince };
    } finally {
      if (!hasOpenedCursor) snapshot?.view.release();
      if (!call.transaction && !call.batch && context.pending) await context.settled();
    }
  }

  #interruptible<T>(from: number, id: number, run: () => MaybePromise<T>): MaybePromise<T> {
    const interruptions = new InterruptibleOperationTracker();
    const result = interruptions.claiming(run);
    if (!(result instanceof Promise)) return result;
    this.#running[from]?.set(id, interruptions);
    return result.finally(() => this.#running[from]?.delete(id));
  }

  #contextOf(from: number, call: RoutedBucketCall, isWrite: boolean): SessionCallContext {
    const { name, namespace, transaction, batch } = call;
    if (batch !== undefined) return this.#host.batches.contextOf(from, batch, namespace);
    const isRead = !isWrite && name !== "aggregate";
    if (transaction === undefined && isRead) return this.#readerIn(namespace);
    const alone = openNamespaceContext(this.#host, namespace);
    if (transaction === undefined) return alone;
    const context = alone.inTransaction(this.#host.branches.transactionAt(transaction));
    if (call.locksNewest === true) {
      this.#host.branches.find(transaction.process, transaction.client)?.renewSnapshot();
    }
    if (transaction.isIsolated) this.#host.documents.useSnapshotIsolation(context);
    return this.statements.join(context, call.statement);
  }

  #run(from: number, context: SessionCallContext, call: RoutedBucketCall): MaybePromise<unknown> {
    const { held, documents } = this.#host;
    if (call.bucketId === undefined) {
      assert(this.#host.links.own === META_SHARD, "Only the meta shard may route a forwarded call");
      return documents[call.name as "find"](inExpectedNamespace(context, call), call.request);
    }
    const bucket = usableBucketDefinition(this.#host, context, call.request.bucket);
    const isFenced = bucket?.placement?.move?.phase === "fenced";
    if (bucket?.id !== call.bucketId || isFenced) throw bucketMovedError(call.request.bucket);
    // Wait for prepared transactions that write to the bucket. An insert skips this, and waits
    // later for only the rows that it writes.
    const readsNewest = context.transaction === undefined && !context.hasSnapshot;
    if (!held.isEmpty && readsNewest && call.name !== "insert") {
      const rows = new DocumentReadWriteSet();
      const { start, end } = rowRangeOfPrefix(documentRowPrefix(bucket.id));
      rows.reads.deleteRange(start, end);
      if (!held.isFree(rows)) return held.whenFree(rows, () => this.#run(from, context, call));
    }
    if (call.mode === "snapshot") {
      const take = () => must(this.#host.partSnapshots).take(from, bucket.id, must(call.snapshot));
      // A snapshot contains only durable writes, so wait until the batch's earlier writes are
      // durable.
      return context.settled()?.then(take) ?? take();
    }
    this.#host.traffic.count(bucket.id);
    return runBucketCallOnLocalShard(
      this.#host,
      { context, bucket, address: call.transaction },
      call,
    );
  }

  async #read(from: number, id: number, count: number): Promise<RemoteCursorBatch> {
    const cursor = this.#cursors[from]?.get(id)?.cursor;
    if (cursor === undefined) throw cursorLost(this.#host.links.own);
    let isOpen = false;
    try {
      const documents = await this.#interruptible(from, id, () => cursor.next(count, BATCH_BYTES));
      isOpen = !cursor.isExhausted;
      return { documents, isOpen };
    } finally {
      // Close a finished or failed cursor only if `id` still refers to it, because a caller that
      // has restarted reuses its ids.
      if (!isOpen && this.#cursors[from]?.get(id)?.cursor === cursor) this.#close(from, id);
    }
  }

  #close(from: number, id: number): void {
    const open = this.#cursors[from]?.get(id);
    open?.cursor.close();
    open?.snapshot?.release();
    this.#cursors[from]?.delete(id);
  }
}

/** Works like currentBucketDefinition(), but throws if this shard's copy may be out of date. */
export function usableBucketDefinition(
  host: BucketShardDependencies,
  context: SessionCallContext,
  name: string,
): Bucket | undefined {
  const { isCurrent } = host.catalog;
  const bucket = currentBucketDefinition(host, context, name);
  if (isCurrent || host.catalog.isLeased(bucket)) return bucket;
  throw bucketMovedError(name);
}

/**
 * Returns the bucket's newest definition, or the definition that the transaction sees. Makes the
 * session's later reads consistent with that definition.
 */
export function currentBucketDefinition(
  { parts: { buckets }, shard }: DocumentShardDependencies,
  context: SessionCallContext,
  name: string,
): Bucket | undefined {
  const namespace = buckets.namespaceOf(context);
  if (namespace === undefined) return undefined;
  const seen = buckets.catalog.find(context.view(), namespace.id, name);
  if (!context.isAutocommit || context.hasSnapshot || !shard.pending) return seen;
  const newest = buckets.catalog.find(shard.tip, namespace.id, name);
  if (newest !== seen && (newest?.placement ?? seen?.placement)) context.seeNewest();
  return newest;
}

/**
 * Returns a promise that a read must await if change streams have reported writes that are not
 * visible yet. A client that has received a change expects to be able to read it.
 */
export function waitForStreamedWritesVisible(
  { traffic: { announced }, parts }: BucketShardDependencies,
  context: SessionCallContext,
  bucket: string,
): Promise<void> | undefined {
  if (announced === undefined || context.transaction !== undefined) return undefined;
  return (
    parts.changes.retainedHistory(encodeWatchedScope(context.namespaceName, bucket)) && announced
  );
}

function inExpectedNamespace(
  context: SessionCallContext,
  { namespace, namespaceId, transaction }: RoutedBucketCall,
): SessionCallContext {
  if (namespaceId === undefined) return context;
  // Only a transaction is bound to the namespace that had the name earlier.
  const { id } = context.namespace;
  if (transaction !== undefined && id !== namespaceId) throw namespaceReplacedError(namespace);
  return context.requiringNamespace();
}

function hasCursor({ name }: BucketShardCall): boolean {
  return name === "find" || name === "scan" || name === "aggregate";
}

function cursorLost(shard: number): CronosError {
  const text = `Cursor was lost with the connection to shard ${shard}: run the query again`;
  return mqlError("CursorKilled", text, { kind: "UNAVAILABLE" });
}
