/**
 * The coordinator's state of one transaction, and the two-phase commit that ends it.
 *
 *   1. All of the transaction's shards but the lowest *prepare*: they lock its keys, validate its
 *      reads, and store its writes.
 *   2. The lowest shard, the *commit-point shard*, commits its own part together with a decision
 *      row and the commit token. From then on the transaction is committed, whichever process crashes.
 *   3. The other shards *finish* by applying the writes. The client then gets its reply.
 *
 * The coordinator stores nothing: a shard that gets no outcome from it asks the commit-point shard.
 * Points and namespaces are never prepared, because they are written on the meta shard, which is
 * the lowest.
 *
 * A transaction that has used one shard commits there directly. A read-only transaction is
 * validated on each shard, unless it has a consistent snapshot (consistent-snapshots.ts).
 */
import { assert } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { shardDownError } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { isInternalError } from "../../shard/operation.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { UsageByShard } from "../../shard/write-usage.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type {
  BranchBeginRequest,
  BranchCommitRequest,
  PrioritizedCommitStamp,
  CommitResult,
} from "./branch-messages.ts";
import type { TransactionBranchCalls, TransactionBranchServer } from "./branches.ts";
import {
  convertUnknownOutcomeToAbort,
  abortedByShardDownError,
  transactionAbortedError,
  abortReasonAlreadyEnded,
} from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";
import { LONG_LOCK_MS_MAX } from "./long-commits.ts";

/** The minimum interval between keep-alive messages to the shards of an active transaction. */
const KEEP_ALIVE_MS = 250;
/** The interval of keep-alive messages while the coordinator waits for a shard. */
const WAITING_KEEP_ALIVE_MS = 1_000;
/** No coordinator has this number, so a keep-alive message for it only shows that a shard replies. */
const NO_CLIENT = -1;
/**
 * A validation visits all reads so far. So that the total is not quadratic, one may be skipped until
 * the number of calls has grown by this factor. The first 256 calls are all validated.
 */
const VALIDATION_GROWTH = 1 + 1 / 256;

type TokenAndReceipt = Pick<BranchCommitRequest, "token" | "receipt">;

export type BranchBeginOptions = Omit<BranchBeginRequest, "id" | "version">;

/** Changes that go to their shards only when the transaction commits. */
export interface ChangesDeferredToCommit {
  committing(commit: () => Promise<CommitResult>): Promise<CommitResult>;
}

type Host = Pick<LocalShardServices, "links" | "clock"> & {
  readonly branches: TransactionBranchServer;
};

interface TransactionOptions extends Pick<CrossShardTransaction, "id" | "map" | "isLocked"> {
  /** The coordinator's id within this process. */
  readonly client: number;
  /** The set to which the transaction adds each shard that reports a conflict. */
  readonly conflictShards: Set<number>;
}

export class CrossShardTransaction {
  readonly id: string;
  readonly map: ShardPlacement;
  /** Whether the transaction took its locks when it began. */
  readonly isLocked: boolean;
  /** See BranchBeginRequest.isRetry. */
  isRetry: true | undefined;
  isImplicit: true | undefined;
  /**
   * The shards on which the transaction is in progress, each with a token for the connection on
   * which it began there. A different token later reveals a reconnect.
   */
  readonly links = new Map<number, object>();
  /** The shards that take part in the commit. */
  readonly used = new Set<number>();
  /** The shards on which the transaction locks all keys. */
  readonly whollyLocked = new Set<number>();
  /** Whether further shards may join on first use. */
  isLazy = false;
  /** Whether the meta shard was absent when the transaction would have begun there. */
  avoidsMeta = false;
  /** The shards on which the transaction has begun, or has tried to. */
  readonly wanted = new Set<number>();
  /** The shards of which the transaction has one consistent snapshot. */
  aligned: readonly number[] = [];
  hasWrites = false;
  hasWriteLocks = false;
  /** The error that has aborted the transaction, if any. */
  failure: unknown;
  /** The callbacks to run after a successful commit. */
  readonly hooks: (() => void)[] = [];
  deferred: ChangesDeferredToCommit | undefined;
  readonly #requestOrigin: string | undefined;
  readonly #host: Host;
  readonly #service: ShardRpcClient<TransactionBranchCalls>;
  readonly #client: number;
  readonly #conflictShards: Set<number>;
  readonly #joins = new Map<number, Promise<void>>();
  #keptAliveAt: number;
  #calls = 0;
  #validatedCalls = 0;
  #isAbandoned = false;
  #isLong = false;

  constructor(host: Host, { id, map, isLocked, client, conflictShards }: TransactionOptions) {
    this.id = id;
    this.map = map;
    this.isLocked = isLocked;
    this.#host = host;
    this.#service = host.branches.service;
    this.#client = client;
    this.#requestOrigin = schedulerOf(host.clock).requestOrigin;
    this.#conflictShards = conflictShards;
    this.#keptAliveAt = host.clock.monotonic();
  }

  get isAligned(): boolean {
    const { aligned } = this;
    return aligned.length > 0 && [...this.used].every((shard) => aligned.includes(shard));
  }

  /** Whether a retry with one snapshot would avoid validations that this transaction has needed. */
  get needsOneSnapshot(): boolean {
    return this.isLazy && this.used.size > 1 && (!this.hasWrites || this.#calls > 0);
  }

  mayJoin(shard: number): boolean {
    return this.isLazy && !this.wanted.has(shard) && !this.#isAbandoned;
  }

  /**
   * Begins the transaction on a further shard, unless that is down. Calls from this process may
   * follow at once, and fail if the shard has refused.
   */
  join(shard: number): void {
    this.wanted.add(shard);
    const link = this.#host.links.linkToken(shard);
    if (link === undefined) return;
    this.links.set(shard, link);
    const request = this.#beginRequest();
    const joined = this.#service.call(shard, "join", this.#client, request);
    joined.catch((error: unknown) => (this.failure ??= convertUnknownOutcomeToAbort(error)));
    this.#joins.set(shard, joined);
  }

  whenJoined(shard: number): Promise<void> | undefined {
    return this.#joins.get(shard);
  }

  /**
   * Every snapshot is from before this call. So if each shard finds its reads unchanged, they were
   * all current at the moment of the call. `isLast` only makes up for skipped validations.
   */
  validateReads(isLast = false): Promise<void> | undefined {
    if (!this.isLazy || this.used.size < 2 || this.isAligned) return undefined;
    if (isLast && this.#calls === this.#validatedCalls) {
      // All reads were current at one moment, so a read-only commit need not check them again.
      if (this.#calls > 0) this.aligned = [...this.used];
      return undefined;
    }
    if (!isLast && ++this.#calls < this.#validatedCalls * VALIDATION_GROWTH) return undefined;
    this.#validatedCalls = this.#calls;
    const checks = Array.from(this.used, async (shard) => {
      if (!this.isIntact(shard)) throw abortedByShardDownError(shard);
      await this.#service.call(shard, "validate", this.#client);
    });
    return Promise.all(checks).then(() => {});
  }

  /** Whether prolong() was called. */
  get isLong(): boolean {
    return this.#isLong;
  }

  /**
   * Begins the transaction on one shard. For an EXEC, it returns whether a watched key has changed.
   */
  beginOn(shard: number, how: BranchBeginOptions): Promise<boolean> {
    const link = this.#host.links.linkToken(shard);
    if (link === undefined) throw shardDownError(shard);
    this.wanted.add(shard);
    this.links.set(shard, link);
    if (how.lock !== undefined && how.lock.names === undefined) this.whollyLocked.add(shard);
    const request = { ...how, ...this.#beginRequest() };
    return this.#service.call(shard, "begin", this.#client, request);
  }

  #beginRequest(): BranchBeginRequest {
    const { id, map, isRetry, isImplicit } = this;
    const requestOrigin = this.#requestOrigin;
    return { id, version: map.version, isLong: this.#isLong, isRetry, isImplicit, requestOrigin };
  }

  /**
   * Returns whether the transaction is in progress on the shard, and the link to the shard has
   * stayed up since it began there.
   */
  isIntact(shard: number): boolean {
    const link = this.links.get(shard);
    return link !== undefined && link === this.#host.links.linkToken(shard);
  }

  /** Resets the transaction's idle timeout on all its shards, unless that was done recently. */
  keepAlive(): void {
    const { links, clock } = this.#host;
    const now = clock.monotonic();
    if (now - this.#keptAliveAt < KEEP_ALIVE_MS) return;
    this.#keptAliveAt = now;
    for (const each of this.links.keys()) {
      if (links.linkToken(each) !== undefined)
        this.#service.notify(each, "keepAlive", this.#client);
    }
  }

  /**
   * Keeps the transaction's locks and prepared parts until `wait` settles. In a burst, the wait for
   * one shard's locks or storage can exceed the time that the shards allow a silent coordinator.
   *
   * Each round of messages needs the replies to the previous one. So if this process or one of the
   * shards hangs, the others still give up after their usual time. That includes the shards that
   * the transaction has `yetToLock`, because those ahead of it in a queue may be waiting for them.
   */
  async keepAliveDuring<T>(wait: Promise<T>, yetToLock: readonly number[] = []): Promise<T> {
    const { clock } = this.#host;
    const end = clock.monotonic() + LONG_LOCK_MS_MAX;
    let isWaiting = true;
    const round = async (): Promise<void> => {
      if (this.#isAbandoned || clock.monotonic() > end) return;
      const areAllUp = await this.#keepAliveEverywhere(yetToLock);
      if (areAllUp && isWaiting) timer = clock.after(WAITING_KEEP_ALIVE_MS, () => void round());
    };
    let timer = clock.after(WAITING_KEEP_ALIVE_MS, () => void round());
    try {
      return await wait;
    } finally {
      isWaiting = false;
      timer.cancel();
    }
  }

  /** Returns whether all shards have replied. */
  async #keepAliveEverywhere(yetToLock: readonly number[]): Promise<boolean> {
    const shards = new Set([...this.used, ...this.links.keys(), ...yetToLock]);
    const calls = Array.from(shards, (shard) => {
      // The message would start the timeout of a lock that begin() is still waiting for.
      const client = this.used.has(shard) ? this.#client : NO_CLIENT;
      return this.#service.call(shard, "keepAlive", client, false, this.id);
    });
    return (await Promise.allSettled(calls)).every(({ status }) => status === "fulfilled");
  }

  /** Makes all shards wait longer for this process. A shard that fails is noticed at its next use. */
  async prolong(): Promise<void> {
    this.#isLong = true;
    const call = (shard: number) => this.#service.call(shard, "keepAlive", this.#client, true);
    await Promise.allSettled(Array.from(this.links.keys(), call));
  }

  /** Validates and ends the transaction on a shard where it has only read. */
  releaseReader(shard: number): Promise<CommitResult> {
    this.used.delete(shard);
    const call = this.#service.call(shard, "commit", this.#client, { among: "readers" });
    return this.#endBranch(shard, call);
  }

  /** Makes a two-phase commit that is still in its prepare phase abort instead of committing. */
  abandon(): void {
    this.#isAbandoned = true;
  }

  rollback(): void {
    this.abandon();
    for (const shard of this.links.keys()) this.#rollBackBranch(shard);
  }

  /**
   * Commits on the shards that the transaction has used, and rolls back on those where it has only
   * begun.
   */
  commit(token: TokenAndReceipt): Promise<CommitResult> {
    const shards = [...this.used].sort((a, b) => b - a);
    const lost = shards.find((shard) => !this.isIntact(shard));
    if (lost !== undefined) throw abortedByShardDownError(lost);
    for (const shard of this.links.keys()) if (!this.used.has(shard)) this.#rollBackBranch(shard);
    const takesLocks = this.isLocked || (this.hasWrites && shards.length > 1);
    const committed = this.#commitOn(shards, token);
    return takesLocks ? this.keepAliveDuring(committed) : committed;
  }

  /**
   * Commits on `shards`, which must be in descending order. It uses two phases if there are several
   * shards and the transaction has writes.
   */
  async #commitOn(shards: number[], token: TokenAndReceipt): Promise<CommitResult> {
    const commit = (
      shard: number,
      among?: "writers" | "readers",
      prepared?: Pick<BranchCommitRequest, "stamp" | "usage">,
    ) => {
      const request = { ...(among !== "readers" && token), among, ...prepared };
      return this.#endBranch(shard, this.#service.call(shard, "commit", this.#client, request));
    };
    if (!this.hasWrites && this.isAligned) return this.#endReading(shards);
    const commitPointShard = shards.pop();
    if (commitPointShard === undefined) return { place: undefined, results: [] };
    if (shards.length === 0) return commit(commitPointShard);
    if (!this.hasWrites) {
      const checks = [...shards, commitPointShard].map((shard) => commit(shard, "readers"));
      await Promise.all(checks).catch((error: unknown) =>
        Promise.reject(convertUnknownOutcomeToAbort(error)),
      );
      return { place: undefined, results: [] };
    }
    const finish = (isCommitted: boolean | undefined) => this.#finish(shards, isCommitted);
    const prepared = await this.#prepare(shards, commitPointShard).catch(async (error: unknown) => {
      await finish(false);
      throw convertUnknownOutcomeToAbort(error);
    });
    const committed = await commit(commitPointShard, "writers", prepared).catch(
      async (error: unknown) => {
        await finish(undefined);
        throw error;
      },
    );
    await finish(true);
    return committed;
  }

  /**
   * Ends a read-only transaction with a consistent snapshot. It only waits until the data that it
   * has read is durable.
   */
  async #endReading(shards: readonly number[]): Promise<CommitResult> {
    const ends = shards.map((shard) => {
      const call = this.#service.call(shard, "commit", this.#client, { isAligned: true });
      return this.#endBranch(shard, call);
    });
    await Promise.all(ends).catch((error: unknown) =>
      Promise.reject(convertUnknownOutcomeToAbort(error)),
    );
    return { place: undefined, results: [] };
  }

  /**
   * Sends the outcome to the prepared shards. Errors other than failed assertions are ignored,
   * because a shard that misses the outcome asks the deciding shard for it.
   */
  async #finish(shards: readonly number[], isCommitted: boolean | undefined) {
    const calls = shards.map((shard) => this.#service.call(shard, "finish", this.id, isCommitted));
    for (const outcome of await Promise.allSettled(calls)) {
      if (outcome.status === "rejected" && isInternalError(outcome.reason)) throw outcome.reason;
    }
  }

  /**
   * Prepares the shards, in order if they still have to take their locks. Returns the commit stamp
   * with the highest priority, and what the shards add to quotas.
   */
  async #prepare(shards: readonly number[], commitPointShard: number) {
    const stamps: (PrioritizedCommitStamp | undefined)[] = [];
    const usage: UsageByShard[number][] = [];
    // A commit-point shard of an earlier release would ignore the usage.
    const reportsUsage = this.#host.links.supports("usageAtCommit");
    let preparedCount = 0;
    const prepare = async (shard: number): Promise<void> => {
      // The shard whose commit decides the outcome locks last, so it must have the lowest number:
      // locks are taken from the highest shard down to avoid deadlocks.
      assert(shard > commitPointShard, "The lowest shard of a transaction must decide");
      const holdsNothing = !this.isLocked && shard === shards[0];
      const call = this.#service.call(
        shard,
        "prepare",
        this.#client,
        commitPointShard,
        holdsNothing,
        reportsUsage,
      );
      const result = await this.#endBranch(shard, call);
      const hasUsage = result !== undefined && "usage" in result;
      stamps[shard] = hasUsage ? result.stamp : result;
      if (hasUsage) usage.push([shard, result.usage]);
      preparedCount++;
    };
    const prepares: Promise<void>[] = [];
    for (const shard of shards) {
      const prepared = prepare(shard);
      prepares.push(prepared);
      const needsNoWait = this.isLocked || shard === shards.at(-1);
      if (!needsNoWait && !(await this.#holdsLocks(shard, prepared))) break;
    }
    await allSettledOrThrow(prepares);
    if (this.#isAbandoned) throw transactionAbortedError(abortReasonAlreadyEnded);
    if (!this.isIntact(commitPointShard)) throw abortedByShardDownError(commitPointShard);
    assert(preparedCount === shards.length, "All shards must be prepared before the decision");
    const [stamp] = stamps.flatMap((each) => each ?? []).sort((a, b) => b.claim - a.claim);
    return usage.length === 0 ? { stamp } : { stamp, usage };
  }

  /**
   * Waits until a preparing shard has its locks, without waiting for its writes to be durable.
   * Returns false if the prepare has failed.
   */
  async #holdsLocks(shard: number, prepared: Promise<void>): Promise<boolean> {
    const isPrepared = prepared.then(
      () => true,
      () => false,
    );
    if (!this.#host.links.supports("lockQueries")) return isPrepared;
    const reply = this.#service.call(shard, "holdsLocks", this.#client);
    return (await reply.catch(() => false)) || isPrepared;
  }

  /**
   * Awaits a prepare or commit call, and records a conflict if it reports one. Either way, the
   * transaction then no longer counts as open on that shard.
   */
  async #endBranch<T>(shard: number, call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      if (isCronosError(error, "CONFLICT")) this.#conflictShards.add(shard);
      throw error;
    } finally {
      this.links.delete(shard);
    }
  }

  #rollBackBranch(shard: number): void {
    this.links.delete(shard);
    this.#service.notify(shard, "rollback", this.#client);
  }
}
