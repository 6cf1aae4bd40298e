/**
 * Routes a call to the shards of its bucket, and waits while a move has paused the bucket's calls.
 * If a shard refuses the call, it is routed again, except in a transaction, where the refusal is a
 * conflict.
 */
import { must } from "../../base/assert.ts";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import { awaitAllWrites, movedError } from "../../base/outcome.ts";
import { shardDownError } from "../../cluster/shard-link-manager.ts";
import { lostResponseError } from "../../cluster/shard-link.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { andThen } from "../../engine/documents/maybe-promise.ts";
import { bucketsInPipeline } from "../../engine/operations/pipeline-resources.ts";
import { connectionClosedError } from "../../engine/sessions/call-context.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import {
  bucketMovedError,
  isBucketMovedError,
  isBlockedByMove,
  isOnlyOnShard,
  placementOf,
} from "../../models/documents/placement.ts";
import { bucketDefinitionKey } from "../../models/documents/rows.ts";
import { awaitWithTimeout, sleep } from "../../ports/sleep.ts";
import {
  abortReasonBucketMoved,
  convertUnknownOutcomeToAbort,
  abortedByShardDownError,
  transactionAbortedError,
} from "../links/local-shard.ts";
import {
  invokeDocumentCall,
  isWriteCall,
  openNamespaceContext,
} from "./document-shard-dependencies.ts";
import type { DocumentCallName, DocumentResultOf } from "./document-shard-dependencies.ts";
import { REPEAT_MS, repeatCall } from "../routing/repeat-call.ts";
import type { TransactionBranch } from "../transactions/branch.ts";
import { runBucketCallOnLocalShard } from "./bucket-shard-call.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import {
  currentBucketDefinition,
  BucketShardServer,
  usableBucketDefinition,
  waitForStreamedWritesVisible,
} from "./bucket-shard-server.ts";
import type { RoutedBucketCall, BucketShardDependencies } from "./bucket-shard-server.ts";
import type { StatementPart } from "./statement-savepoints.ts";

/**
 * The longest time that a transaction waits for a bucket move to end before it reports the conflict
 * that the move caused. Without the wait, the client would use up its retries during the move.
 */
const CONFLICT_MS_MAX = 250;

/** A call's context, with the bucket's definition at the time the call was routed. */
export interface RoutedBucketContext {
  readonly context: SessionCallContext;
  readonly namespace: string;
  readonly bucket: Bucket;
}

export class BucketCallRouter {
  readonly host: BucketShardDependencies;
  readonly #server: BucketShardServer;
  /**
   * The number of successful write calls to shards, per transaction. abortIfPartial() compares it
   * to detect work that was only partly applied.
   */
  readonly #writes = new WeakMap<object, number>();

  constructor(host: BucketShardDependencies) {
    this.host = host;
    this.#server = new BucketShardServer(host);
  }

  /**
   * Runs a call on the bucket's shard, or passes it to `divided` if the bucket has several shards.
   */
  route<Name extends DocumentCallName>(
    context: SessionCallContext,
    call: BucketShardCall<Name>,
    divided: (target: RoutedBucketContext) => MaybePromise<DocumentResultOf<Name>>,
  ): MaybePromise<DocumentResultOf<Name>> {
    const { links, traffic, calls } = this.host;
    const name = call.request.bucket;
    return this.retrying(context, name, () => {
      if (this.#readsMissingBucket(context, call)) return invokeDocumentCall(calls, context, call);
      const target = this.find(context, name);
      if (target === undefined && links.own !== META_SHARD) return this.onMeta(context, call);
      let result: MaybePromise<DocumentResultOf<Name>>;
      if (target === undefined) result = invokeDocumentCall(calls, context, call);
      else {
        const { shards } = placementOf(target.bucket);
        result =
          shards.length > 1 ? divided(target) : this.runOn(target, shards[0] as number, call);
      }
      return isWriteCall(call.name) || call.mode ? traffic.trackWrite(name, result) : result;
    });
  }

  /**
   * Looks up the bucket. Returns undefined if it does not exist or only the meta shard knows it.
   * Throws bucketMovedError() if the call cannot be routed now.
   */
  find(context: SessionCallContext, name: string): RoutedBucketContext | undefined {
    const bucket = usableBucketDefinition(this.host, context, name);
    // A call that is routed again may have lost its namespace.
    if (bucket === undefined && context.requiresNamespace) void context.namespace;
    if (bucket !== undefined && isBlockedByMove(bucket)) throw bucketMovedError(name);
    if (context.isAtomic && !isOnlyOnShard(bucket ?? {}, this.host.links.own))
      throw bucketMovedError(name);
    if (bucket && !context.isAutocommit) this.host.traffic.transacted(bucket.id);
    return bucket && { context, namespace: context.namespaceName, bucket };
  }

  /** Repeats an attempt while it throws bucketMovedError(). */
  retrying<T>(
    context: SessionCallContext,
    name: string,
    attempt: () => MaybePromise<T>,
  ): MaybePromise<T> {
    if (context.isAtomic) return attempt();
    const { transaction } = context;
    const unsynced = this.host.batches.unsynced(context);
    if (unsynced !== undefined) return unsynced.then(() => this.retrying(context, name, attempt));
    const again = (error: unknown): Promise<T> => {
      if (!isBucketMovedError(error)) throw error;
      return transaction ? this.#conflict(context, name) : this.#repeat(context, name, attempt);
    };
    try {
      const result = attempt();
      return result instanceof Promise ? result.catch(again) : result;
    } catch (error) {
      return again(error);
    }
  }

  onMeta<Name extends DocumentCallName>(
    context: SessionCallContext,
    call: BucketShardCall<Name>,
  ): Promise<DocumentResultOf<Name>> {
    const { branches, links } = this.host;
    const namespaceId = context.requiresNamespace ? context.namespace.id : undefined;
    const forwarded = { ...call, namespace: context.namespaceName, namespaceId };
    if (context.transaction === undefined) return this.#server.call(META_SHARD, forwarded, context);
    const mayJoin = branches.coordinatedHere(context)?.isOptimistic === true;
    if (!mayJoin || !links.supports("lazyTransactions"))
      throw bucketMovedError(call.request.bucket);
    return this.#inTransaction(context, META_SHARD, forwarded);
  }

  /**
   * Like send(), but runs the call synchronously if the target shard is the local one. Must be
   * called in the same tick as the find() that returned `target`.
   */
  runOn<Name extends DocumentCallName>(
    target: RoutedBucketContext,
    shard: number,
    call: BucketShardCall<Name>,
  ): MaybePromise<DocumentResultOf<Name>> {
    const { links, held, traffic } = this.host;
    const { context, bucket } = target;
    if (context.transaction !== undefined && shard !== META_SHARD && !call.mode) {
      const branch =
        isOnlyOnShard(bucket, links.own) && this.host.branches.coordinatedHere(context);
      if (branch && branch.isOptimistic) return this.#runOnCoordinator(target, branch, call);
    }
    const isDirect =
      context.transaction === undefined ? held.isEmpty : isOnlyOnShard(bucket, META_SHARD);
    if (shard !== links.own || !isDirect || call.mode) return this.send(target, shard, call);
    if (this.host.batches.of(context)?.links.size) return this.send(target, shard, call);
    if (waitForStreamedWritesVisible(this.host, context, bucket.name) !== undefined)
      context.seeNewest();
    traffic.count(bucket.id);
    const part = { context, bucket, address: undefined };
    return runBucketCallOnLocalShard(this.host, part, call) as MaybePromise<DocumentResultOf<Name>>;
  }

  /** Runs a call of a transaction that has begun on the shard of its bucket. */
  #runOnCoordinator<Name extends DocumentCallName>(
    { context, bucket }: RoutedBucketContext,
    branch: TransactionBranch,
    call: BucketShardCall<Name>,
  ): MaybePromise<DocumentResultOf<Name>> {
    const { links, traffic, calls } = this.host;
    const isWrite = isWriteCall(call.name);
    void must(branch.onEnlist)(must(branch.transactionId), links.own, isWrite);
    traffic.count(bucket.id);
    const { statements } = this.#server;
    const part = isWrite ? statements.add(context, links.own, call) : undefined;
    return andThen(invokeDocumentCall(calls, statements.join(context, part), call), (result) => {
      if (isWrite) this.#countWrite(context, part);
      return result;
    });
  }

  #countWrite(context: SessionCallContext, part: StatementPart | undefined): void {
    const transaction = must(context.transaction);
    if (part !== undefined) must(this.#server.statements.of(context)).writes++;
    this.#writes.set(transaction, (this.#writes.get(transaction) ?? 0) + 1);
  }

  /**
   * Runs a call on the bucket's documents on one shard. Rejects with bucketMovedError() if the
   * bucket definition in `target` is out of date.
   */
  async send<Name extends DocumentCallName>(
    target: RoutedBucketContext,
    shard: number,
    { name, request, mode, snapshot, staysOnShard, locksNewest }: BucketShardCall<Name>,
  ): Promise<DocumentResultOf<Name>> {
    const { links, clock, batches } = this.host;
    const { context, namespace, bucket } = target;
    const batch = batches.of(context);
    const call = {
      name,
      request,
      mode,
      snapshot,
      staysOnShard,
      locksNewest,
      namespace,
      bucketId: bucket.id,
      batch: batch?.id,
    };
    if (context.transaction !== undefined) return this.#inTransaction(context, shard, call);
    // Wait until the session's pending writes are durable, so that the target shard sees them and
    // the bucket definition that the session saw.
    if (context.pending) await context.settled();
    if (batch !== undefined) await batches.switchTo(batch, shard);
    const attempt = async (): Promise<DocumentResultOf<Name>> => {
      const starting = links.whenUp(shard);
      if (starting !== undefined) await starting;
      if (batch !== undefined) batches.use(batch, shard);
      return this.#server.call(shard, call, context);
    };
    return repeatCall<DocumentResultOf<Name>>(this.host, attempt, {
      isRead: !isWriteCall(name) && mode === undefined,
      // If this process has the current definition, the shard has yet to receive it.
      afterMove: () => this.#isCurrent(target) && sleep(clock, REPEAT_MS).then(() => true),
    });
  }

  /**
   * Runs writes on several shards of a bucket and returns their results. If one fails, the others
   * may still have been applied.
   */
  async writeToParts<T>(
    { context }: RoutedBucketContext,
    writes: () => Promise<T>[],
  ): Promise<T[]> {
    if (context.transaction !== undefined)
      return this.abortIfPartial(context, () => allSettledOrThrow(writes()));
    return awaitAllWrites(writes()).catch((error: unknown) => {
      throw isCronosError(error, "UNAVAILABLE") ? lostResponseError() : error;
    });
  }

  /**
   * Runs `work`, and aborts the call's transaction if `work` fails after some of its writes
   * succeeded.
   */
  async abortIfPartial<T>(context: SessionCallContext, work: () => MaybePromise<T>): Promise<T> {
    const transaction = must(context.transaction);
    const before = this.#writes.get(transaction);
    try {
      return await work();
    } catch (error) {
      if (this.#writes.get(transaction) !== before) transaction.end(toCronosError(error));
      throw error;
    }
  }

  /**
   * Works like abortIfPartial(), but keeps the transaction if the writes can be undone. If
   * statements are nested, the outer one must fail with the inner one.
   */
  async asOneStatement<T>(
    context: SessionCallContext,
    work: (context: SessionCallContext) => MaybePromise<T>,
  ): Promise<T> {
    const { statements } = this.#server;
    if (statements.of(context) !== undefined) return work(context);
    const transaction = must(context.transaction);
    const before = this.#writes.get(transaction) ?? 0;
    const statement = statements.begin(context);
    try {
      return await work(statement.context);
    } catch (error) {
      const writes = (this.#writes.get(transaction) ?? 0) - before;
      if (writes === 0) throw error;
      const isUndone = writes === statement.writes && (await statements.undo(statement, error));
      if (!isUndone) transaction.end(toCronosError(error));
      throw error;
    }
  }

  async #inTransaction<Name extends DocumentCallName>(
    context: SessionCallContext,
    shard: number,
    call: RoutedBucketCall<Name>,
  ): Promise<DocumentResultOf<Name>> {
    const { branches, parts } = this.host;
    const own = must(context.transaction);
    const address = branches.addressOf(context);
    // Fail a transaction that has no coordinator. It began when all buckets were on the meta shard,
    // and cannot reach other shards.
    if (address === undefined) throw bucketMovedError(call.request.bucket);
    const isWrite = mayWrite(call);
    try {
      await branches.service.call(address.process, "enlist", address, shard, isWrite);
      // Wait for this process's own link to the shard. After a change of leader, it may still be
      // down although the coordinator's process has already reconnected.
      if (this.host.links.linkToken(shard) === undefined) await this.host.links.whenUp(shard);
      const transaction = { ...address, isIsolated: parts.buckets.locks.isIsolated(own) };
      // The meta shard may pass a call without a bucket id on to shards that have no savepoint.
      const statement =
        isWrite && call.bucketId !== undefined
          ? this.#server.statements.add(context, shard, call)
          : undefined;
      const result = await this.#server.call(shard, { ...call, transaction, statement }, context);
      if (isWrite) this.#countWrite(context, statement);
      return result;
    } catch (thrown) {
      // If this process has lost its link to the shard, abort the transaction explicitly. The
      // coordinator may still reach the shard, and would otherwise commit without this call.
      const isDown = this.host.links.linkToken(shard) === undefined;
      const error = isDown ? abortedByShardDownError(shard) : convertUnknownOutcomeToAbort(thrown);
      if (isCronosError(error, "CONFLICT")) own.end(error);
      throw error;
    }
  }

  /** Waits at the gate, or briefly if this process does not know why the call was refused. */
  #awaitMove(context: SessionCallContext, name: string): Promise<void> {
    const { clock, parts, traffic } = this.host;
    const namespace = parts.buckets.namespaceOf(context);
    const held = namespace && traffic.gate.held("bucket", bucketDefinitionKey(namespace.id, name));
    return held ? awaitWithTimeout(clock, CONFLICT_MS_MAX, held) : sleep(clock, REPEAT_MS);
  }

  async #repeat<T>(
    context: SessionCallContext,
    name: string,
    attempt: () => MaybePromise<T>,
  ): Promise<T> {
    const afterMove = async (): Promise<boolean> => {
      await this.#awaitMove(context, name);
      if (context.isAbandoned) throw connectionClosedError();
      return true;
    };
    await afterMove();
    return repeatCall(this.host, attempt, {
      afterMove: (error) => isBucketMovedError(error) && afterMove(),
    }).catch((error: unknown) => {
      if (!isBucketMovedError(error) || !this.#lacksMetaShard) throw error;
      throw movedError(shardDownError(META_SHARD).message, toCronosError(error).details);
    });
  }

  /** Without the meta shard, no definition is confirmed and no move ends, so refusals persist. */
  get #lacksMetaShard(): boolean {
    return this.host.links.linkToken(META_SHARD) === undefined;
  }

  async #conflict(context: SessionCallContext, name: string): Promise<never> {
    const error = this.#lacksMetaShard
      ? abortedByShardDownError(META_SHARD)
      : transactionAbortedError(abortReasonBucketMoved);
    const outside = openNamespaceContext(this.host, context.namespaceName);
    context.transaction?.end(error);
    const { clock } = this.host;
    for (const since = clock.monotonic(); clock.monotonic() - since < CONFLICT_MS_MAX;) {
      await this.#awaitMove(outside, name);
      if (
        this.host.links.isClosed ||
        !isBlockedByMove(currentBucketDefinition(this.host, outside, name) ?? {})
      )
        break;
    }
    throw error;
  }

  /** Returns whether this shard can answer for the meta shard. See workflow-bucket-list.ts. */
  #readsMissingBucket(context: SessionCallContext, { name, request }: BucketShardCall): boolean {
    const { links, catalog, parts } = this.host;
    if (name !== "find" || links.own === META_SHARD || !context.isAutocommit) return false;
    const namespace = parts.buckets.namespaceOf(context);
    if (!namespace || !catalog.workflowBuckets.lacks(namespace.id, request.bucket)) return false;
    return currentBucketDefinition(this.host, context, request.bucket) === undefined;
  }

  #isCurrent({ context, bucket }: RoutedBucketContext): boolean {
    if (!this.host.catalog.isCurrent) return true;
    const { id, namespaceId, name, placement } = bucket;
    // The shards refuse the call for as long as its namespace has another name.
    if (this.host.parts.buckets.namespaceOf(context)?.id !== namespaceId) return false;
    const now = this.host.parts.buckets.catalog.find(this.host.shard.tip, namespaceId, name);
    return now?.id === id && String(now.placement?.shards) === String(placement?.shards);
  }
}

function mayWrite({ name, mode, request }: BucketShardCall): boolean {
  if ("pipeline" in request)
    return bucketsInPipeline(request.pipeline).some(({ isWritten }) => isWritten);
  return isWriteCall(name) && mode !== "trial" && mode !== "receipt";
}
