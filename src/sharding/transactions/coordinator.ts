/**
 * Gives one client access to all shards. The coordinator sends the client's operations to its
 * branch on each shard (branch.ts), and begins and ends its transactions, one at a time.
 * cross-shard-transaction.ts has the commit protocol.
 */
import { hashSlotOfLatin1 } from "../../base/crc16.ts";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import type { Steps } from "../../base/steps.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import type { CommitPosition } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { StoredKeyRangeSet } from "../../shard/retry-priorities.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type { ExpectedNamespaceResolution } from "../../engine/keys/expected-namespace.ts";
import { runSlice } from "../../ports/run-slice.ts";
import type { Session, TransactionControl } from "../../engine/sessions/session.ts";
import type { TransactionBranch } from "./branch.ts";
import type {
  ArrivingElements,
  BranchBeginRequest,
  CommitResult,
  ReservationWaiter,
} from "./branch-messages.ts";
import type { TransactionBranchCalls, TransactionBranchServer } from "./branches.ts";
import type { CrossShardSnapshotService } from "./consistent-snapshots.ts";
import type { CommitOutcomeService } from "./commit-outcomes.ts";
import { ConflictHistory } from "./conflict-history.ts";
import { CrossShardTransaction } from "./cross-shard-transaction.ts";
import type { BranchBeginOptions, ChangesDeferredToCommit } from "./cross-shard-transaction.ts";
import type { KeyLockRequest } from "../locks/key-locks.ts";
import type {
  KeyOperationArguments,
  KeyOperationName,
  KeyOperationResult,
} from "./key-operations.ts";
import type { OrderedMapEntryKeys } from "../locks/lock-names.ts";
import {
  abortReasonBucketMoved,
  abortReasonLocksNeeded,
  convertUnknownOutcomeToAbort,
  convertAbortToNotRunError,
  abortReasonSlotsMoved,
  abortedByShardDownError,
  transactionAbortedError,
  abortReasonAlreadyEnded,
} from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";
import type { TransactionPauser } from "../placement/transaction-pauser.ts";
import { DryRunExecutor } from "./prepared-writes.ts";
import { respectingReservations } from "./reserved-locks.ts";
import { fetchPagedResult, isPagedResult } from "./result-pages.ts";

const trials = new DryRunExecutor();

export interface CoordinatorDependencies extends LocalShardServices {
  readonly branches: TransactionBranchServer;
  readonly snapshots: CrossShardSnapshotService;
  readonly transactionPauser: TransactionPauser;
  readonly outcomes: CommitOutcomeService;
  /** Returns the shards that have documents of the namespace, as far as this process knows. */
  documentShardsOf(namespaceId: number): ReadonlySet<number>;
  /** Returns a transaction id that no process has used before. */
  newId(): string;
  newClient(): number;
}

/** The shard, keys and ordered map entries that an operation uses. */
export interface ShardKeyUsage {
  readonly shard: number;
  readonly namespace: string;
  /** The keys, or undefined for all keys of the shard. */
  readonly keys: readonly Key[] | undefined;
  readonly entries?: OrderedMapEntryKeys;
  readonly further?: readonly Key[];
  readonly isWrite: boolean;
}

export interface LockOptions extends Pick<BranchBeginRequest, "purpose"> {
  readonly map: ShardPlacement;
  /**
   * Whether to block all other writes on the meta shard and the `claimed` shards, as BEGIN
   * EXCLUSIVE does.
   */
  readonly holdsMeta?: boolean;
  /**
   * The shards on which the transaction uses documents or events. Each needs a lock request, which
   * may be empty.
   */
  readonly claimed?: readonly number[];
  /**
   * The lock names of events and documents to wait for on each shard. See BranchBeginRequest.names.
   */
  readonly names?: ReadonlyMap<number, StoredKeyRangeSet>;
}

interface SnapshotShards {
  readonly shards: readonly number[];
  /** Whether to add the meta shard unless it is absent. It may have buckets that only it knows. */
  readonly prefersMeta?: boolean;
}

/**
 * The shards of which an interactive transaction needs one snapshot from the start: all, none, some, or
 * those with the documents of a namespace, and the `router` that reads their definitions.
 */
export type SnapshotScope =
  | "all"
  | "none"
  | SnapshotShards
  | { readonly namespace: string; readonly router: number };

export class CrossShardCoordinator implements TransactionControl {
  /** The coordinator's id within this process. */
  readonly client: number;
  /** The client's session and transaction state on the local shard. */
  readonly branch: TransactionBranch;
  /** See BranchBeginRequest.isImplicit. */
  isImplicit = false;
  readonly #host: CoordinatorDependencies;
  readonly #service: ShardRpcClient<TransactionBranchCalls>;
  /** The shards that may keep a session for this client, which close() must notify. */
  readonly #reached = new Set<number>();
  #open: CrossShardTransaction | undefined;
  /**
   * The shards on which the last transaction had a conflict. The next transaction counts as its
   * retry, and begins on them first, waiting for its turn to have priority over other writers.
   */
  readonly #conflicts: ConflictHistory;
  #isClosed = false;
  /** The shards on which the latest lock() has claimed the documents. */
  #claimed: readonly number[] = [];

  constructor(host: CoordinatorDependencies, session: Session, conflicts = new ConflictHistory()) {
    this.#host = host;
    this.#conflicts = conflicts;
    this.#service = host.branches.service;
    this.client = host.newClient();
    this.branch = host.branches.of(host.links.own, this.client, session);
    this.#reached.add(host.links.own);
    this.branch.onEnlist = (id, shard, isWrite) => this.#enlist(id, shard, isWrite);
  }

  /** The caller may be another process, whose calls must not reach the shard before the join. */
  #enlist(id: string, shard: number, isWrite: boolean): Promise<void> | undefined {
    if (this.#open?.id !== id) throw transactionAbortedError(abortReasonAlreadyEnded);
    if (this.#open.isLocked && shard !== META_SHARD && !this.#claimed.includes(shard))
      this.fail(transactionAbortedError(abortReasonBucketMoved));
    const starting = this.whenUsable(shard);
    if (starting !== undefined) return starting.then(() => this.#enlist(id, shard, isWrite));
    this.use(shard, isWrite);
    return this.#open.whenJoined(shard);
  }

  /** The slot map with which the open transaction began, or else the current slot map. */
  get map(): ShardPlacement {
    return this.#open?.map ?? this.#host.routes.map;
  }

  /** The shards that have buckets of the session's namespace, as far as this process knows. */
  get documentShards(): ReadonlySet<number> {
    const id = this.namespaceIdOf(this.branch.session.namespaceName);
    return id === undefined ? new Set() : this.#host.documentShardsOf(id);
  }

  get transactionId(): string | undefined {
    return this.#open?.id;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Whether the open transaction took its locks when it began. */
  get isLocked(): boolean {
    return this.#open?.isLocked === true;
  }

  /** Whether the open transaction locks all keys of these shards, by default of all shards. */
  locksAllKeys(shards = this.map.shards): boolean {
    return shards.every((shard) => this.#open?.whollyLocked.has(shard));
  }

  /** Keeps the open transaction's locks while this process is blocked for a long time. */
  async prolong(): Promise<void> {
    await this.#open?.prolong();
  }

  /**
   * Waits for the next time slice. The open transaction keeps its locks meanwhile, and this throws
   * if it has ended.
   */
  async pause(): Promise<void> {
    const open = this.#open;
    const { transaction } = this.branch.session;
    const next = () => nextSlice(this.#host.clock);
    if (open?.isLong === false) void open.prolong();
    await (transaction?.pause(next) ?? next());
    if (this.#isClosed || this.#open !== open)
      throw transactionAbortedError(abortReasonAlreadyEnded);
    if (this.failure !== undefined) throw this.failure;
    open?.keepAlive();
  }

  /** Runs steps that do not read the store. Returns a promise only if they need a pause(). */
  inSlices<T>(steps: Steps<T>): T | Promise<T> {
    const step = runSlice(steps, this.#host.clock);
    return step.done === true ? step.value : this.#continueSteps(steps);
  }

  async #continueSteps<T>(steps: Steps<T>): Promise<T> {
    for (;;) {
      await this.pause();
      const step = runSlice(steps, this.#host.clock);
      if (step.done === true) return step.value;
    }
  }

  /** Whether the open transaction has one snapshot of all shards that it has used. */
  get isAligned(): boolean {
    return this.#open?.isAligned === true;
  }

  /** Whether the open transaction began while the meta shard was absent, and has not needed it. */
  get avoidsMeta(): boolean {
    return this.#open?.avoidsMeta === true && !this.#open.wanted.has(META_SHARD);
  }

  get usedShards(): Iterable<number> {
    return this.#open?.used ?? [];
  }

  /** The error that has aborted the open transaction, if any. */
  get failure(): unknown {
    return this.#open && (this.#open.failure ?? this.branch.session.transaction?.endedBy);
  }

  /** The changes that the open transaction sends at commit. */
  get deferred(): ChangesDeferredToCommit | undefined {
    return this.#open?.deferred;
  }

  defer(changes: ChangesDeferredToCommit): void {
    if (this.#open === undefined) throw transactionAbortedError(abortReasonAlreadyEnded);
    this.#open.deferred = changes;
  }

  afterCommit(hooks: readonly (() => void)[]): void {
    for (const hook of hooks) this.#open?.hooks.push(hook);
  }

  ownerOf(key: Key): number {
    return this.map.ownerOf(hashSlotOfLatin1(key));
  }

  /**
   * Returns the shard of a namespace's ordered map. An unknown namespace maps to the local shard,
   * which reports the error.
   */
  ownerOfMap(namespace: string): number {
    const id = this.namespaceIdOf(namespace);
    return id === undefined ? this.#host.links.own : this.map.ownerOfMap(id);
  }

  /** Returns a namespace's id, or undefined if it does not exist. */
  namespaceIdOf(namespace: string): number | undefined {
    return tryOrUndefined(() => this.branch.session.findNamespace(namespace).id);
  }

  /**
   * Records that close() must close the client's session on `shard`. Must be called before anything
   * is sent to that session.
   */
  reach(shard: number): void {
    if (this.#isClosed) throw transactionAbortedError(abortReasonAlreadyEnded);
    this.#reached.add(shard);
  }

  /** Returns a promise if the shard is starting, unless the open transaction cannot wait for it. */
  whenUsable(shard: number): Promise<void> | undefined {
    return this.#open?.mayJoin(shard) === false ? undefined : this.#host.links.whenUp(shard);
  }

  /** Works like reach(), and makes the session on that shard a part of the open transaction. */
  visit(shard: number): void {
    this.reach(shard);
    if (this.#open?.mayJoin(shard) === true) this.#open.join(shard);
  }

  /**
   * Returns a promise if the reads so far might not fit together, because they are from separate
   * snapshots. It rejects with CONFLICT unless they are all still current.
   */
  validateReads(isLast = false): Promise<void> | undefined {
    const open = this.#open;
    if (open === undefined || this.failure !== undefined) return undefined;
    return open.validateReads(isLast)?.catch((error: unknown) => {
      const abort = convertUnknownOutcomeToAbort(error);
      return this.#open === open ? this.fail(abort) : Promise.reject(abort);
    });
  }

  /**
   * Adds a shard to the open transaction, if there is one. Throws if the transaction has been
   * aborted.
   */
  use(shard: number, isWrite: boolean): void {
    this.visit(shard);
    const open = this.#open;
    if (open === undefined) return;
    const { routes } = this.#host;
    if (this.failure !== undefined) throw this.failure;
    if (!open.isIntact(shard)) this.fail(abortedByShardDownError(shard));
    if (!open.isLocked && !routes.hasSameKeys(open.map.version))
      this.fail(transactionAbortedError(abortReasonSlotsMoved));
    // Like a shard that joins, this one needs no snapshot from before its first use.
    const isLate = shard === this.#host.links.own && open.used.size > 0 && !open.used.has(shard);
    if (isLate && open.isLazy && open.aligned.length === 0) this.branch.renewSnapshot();
    open.used.add(shard);
    open.hasWrites ||= isWrite;
    open.keepAlive();
    if (!open.isLocked) this.#host.shard.retryPriorities.noteRemoteCall();
  }

  /** Aborts the transaction with `error`, and throws the error. */
  fail(error: unknown): never {
    if (this.#open !== undefined) this.#open.failure ??= error;
    this.branch.session.transaction?.end(toCronosError(error));
    throw error;
  }

  async operate<Name extends KeyOperationName>(
    { shard, ...use }: ShardKeyUsage,
    name: Name,
    ...args: KeyOperationArguments<Name>
  ): Promise<KeyOperationResult<Name>> {
    // The caller chose the shard with this version, and the map can change during the wait.
    const { version } = this.map;
    const open = this.#open;
    const starting = this.whenUsable(shard);
    if (starting !== undefined) await starting;
    if (open !== undefined && this.#open !== open)
      throw transactionAbortedError(abortReasonAlreadyEnded);
    this.use(shard, use.isWrite);
    const { assumed } = this.branch.session;
    const transaction = this.transactionId;
    // A lost page must not hide that a write has happened.
    const acceptsPages = !use.isWrite && shard !== this.#host.links.own;
    const request = { ...use, assumed, transaction, version, name, args, acceptsPages };
    const result = await this.#service.call(shard, "operate", this.client, request);
    if (!isPagedResult(result)) return result as KeyOperationResult<Name>;
    const fetchPage = (id: number, from: number) =>
      this.#service.call(shard, "resultPage", this.client, id, from);
    return (await fetchPagedResult(result, fetchPage)) as KeyOperationResult<Name>;
  }

  /**
   * Begins an interactive transaction on this shard and those of `scope`. Others join on first use.
   *
   * One snapshot of several shards costs a round trip, but spares a read-only transaction the
   * validation at commit. Document queries need that, because they read too much to pass validation
   * while others write.
   */
  begin(wantsExclusive = false, scope?: SnapshotScope): Promise<void> {
    const isNamed = typeof scope === "object" && "namespace" in scope;
    const path = isNamed ? scope.namespace : this.branch.session.namespaceName;
    const begin = () => this.beginAdmitted(wantsExclusive, scope);
    return this.#host.transactionPauser.admit(this, wantsExclusive ? undefined : path, begin);
  }

  /** Works like begin(), for a caller that is inside of TransactionPauser.admit(). */
  beginAdmitted(wantsExclusive: boolean, scope: SnapshotScope | undefined): Promise<void> {
    if (!wantsExclusive) return this.#begin(false, scope, false);
    return respectingReservations(
      (mayWait) => this.#begin(true, scope, mayWait),
      () =>
        this.map.shards.map((shard) =>
          this.#whenUnreserved(shard, undefined, { isExclusive: true }),
        ),
    );
  }

  #begin(
    wantsExclusive: boolean,
    scope: SnapshotScope | undefined,
    mayWait: boolean,
  ): Promise<void> {
    const { links, routes, snapshots, feed } = this.#host;
    return routes.runRouted(async () => {
      this.rollback();
      const retry = this.#conflicts.nextAttempt();
      const isLazy = !wantsExclusive && scope !== "all" && links.supports("lazyTransactions");
      const { shards: expected, prefersMeta = false } = this.#shardsIn(scope);
      const wanted = new Set([...expected, ...retry.wanted, ...retry.shards]);
      const avoidsMeta = isLazy && prefersMeta && (await feed.isSourceAbsent());
      if (prefersMeta && !avoidsMeta) wanted.add(META_SHARD);
      const isWanted = (shard: number): boolean => !isLazy || wanted.has(shard);
      for (const shard of routes.map.shards) if (isWanted(shard)) await links.whenUp(shard);
      const open = this.#start(routes.map, false);
      open.isLazy = isLazy;
      if (this.isImplicit) open.isImplicit = true;
      if (retry.conflicts > 0) open.isRetry = true;
      open.avoidsMeta = avoidsMeta;
      const all = new Set([...open.map.shards.filter(isWanted), links.own].sort((a, b) => b - a));
      const shards = [...all].filter((shard) => links.linkToken(shard) !== undefined);
      // Do not lock exclusively while hash slots move, because that would block fetching keys from
      // their former shards.
      const isExclusive = wantsExclusive && !open.map.isMoving;
      const first = isExclusive ? shards : shards.filter((shard) => retry.shards.has(shard));
      const { conflicts } = retry;
      const how = { isExclusive, conflicts, respectsReservations: isExclusive && mayWait };
      await this.#orRollBack(open, async () => {
        for (const shard of first) await this.#beginOn(open, shard, how);
        const others = shards.filter((shard) => !first.includes(shard));
        await Promise.all(others.map((shard) => this.#beginOn(open, shard, {})));
        if (isExclusive || (expected.length === 0 && !retry.needsOneSnapshot)) return;
        open.aligned = await snapshots.align(open.id, shards, isLazy);
      });
    });
  }

  /** Returns no shards if one suffices. */
  #shardsIn(scope: SnapshotScope | undefined): SnapshotShards {
    if (typeof scope === "string")
      return { shards: scope === "all" ? this.#host.routes.map.shards : [] };
    if (scope !== undefined && "shards" in scope) return scope;
    const { namespace = this.branch.session.namespaceName, router = META_SHARD } = scope ?? {};
    const id = this.namespaceIdOf(namespace);
    const shards = id === undefined ? [] : [...this.#host.documentShardsOf(id)];
    if (shards.every((shard) => shard === router)) return { shards: [] };
    return { shards, prefersMeta: router === META_SHARD };
  }

  /**
   * Begins a transaction whose keys are known, and locks them shard by shard. For an EXEC, it
   * returns whether a watched key has changed. Keys of moving hash slots must already have been
   * fetched.
   *
   * It waits for a reservation without its locks, which the reserving transaction may need.
   */
  lock(locks: ReadonlyMap<number, KeyLockRequest>, options: LockOptions): Promise<boolean> {
    if (options.purpose === "move") return this.#lock(locks, options, false);
    return respectingReservations(
      (mayWait) => this.#lock(locks, options, mayWait),
      () =>
        Array.from(locks, ([shard, { names }]) =>
          this.#whenUnreserved(shard, names, this.#waiterOn(shard, options)),
        ),
    );
  }

  #whenUnreserved(
    shard: number,
    names: KeyLockRequest["names"],
    waiter: ReservationWaiter,
  ): Promise<void> {
    return this.#service.call(shard, "whenUnreserved", names ?? [], names === undefined, waiter);
  }

  #waiterOn(shard: number, { holdsMeta = false, claimed = [] }: LockOptions): ReservationWaiter {
    if (!claimed.includes(shard)) return { isExclusive: holdsMeta && shard === META_SHARD };
    const documentsOf = this.namespaceIdOf(this.branch.session.namespaceName);
    return { isExclusive: holdsMeta, documentsOf };
  }

  async #lock(
    locks: ReadonlyMap<number, KeyLockRequest>,
    options: LockOptions,
    mayWait: boolean,
  ): Promise<boolean> {
    const { map, purpose, claimed = [], names } = options;
    const open = this.#start(map, true);
    this.#claimed = claimed;
    open.hasWriteLocks = [...locks.values()].some(({ isWrite }) => isWrite);
    const shards = [...locks.keys()].sort((a, b) => b - a);
    const { session } = this.branch;
    const namespace = tryOrUndefined(() => session.findNamespace(session.namespaceName));
    let hasChanged = false;
    const lockAll = async (): Promise<void> => {
      for (const shard of shards) {
        const claimsAll = shard !== META_SHARD && claimed.includes(shard);
        const waiter = this.#waiterOn(shard, options);
        const how = { lock: locks.get(shard), purpose, ...waiter, names: names?.get(shard) };
        const respectsReservations =
          mayWait && (waiter.isExclusive === true || how.lock?.isWrite === true);
        hasChanged ||= await this.#beginOn(open, shard, {
          ...how,
          claimsAll,
          ...(how.lock?.names === undefined && { namespace }),
          respectsReservations,
        });
        if (hasChanged) return;
        open.used.add(shard);
      }
    };
    await this.#orRollBack(open, async () => {
      for (const shard of shards) await this.#host.links.whenUp(shard);
      await open.keepAliveDuring(lockAll(), shards);
    });
    return hasChanged;
  }

  /** Adds a shard, with an empty lock, to a transaction that began with lock(). */
  async join(shard: number): Promise<void> {
    const open = this.#open;
    const { links, routes } = this.#host;
    if (open?.isLocked !== true || open.links.has(shard)) return;
    // Restart the transaction if the shard is not up or the slot map has changed. It must not wait
    // for a shard while it holds locks.
    if (links.whenUp(shard) !== undefined || open.map !== routes.map)
      throw transactionAbortedError(abortReasonLocksNeeded);
    await this.#beginOn(open, shard, { lock: { names: [], isWrite: open.hasWriteLocks } });
  }

  /**
   * Validates the transaction's reads and ends it on all shards except `writers`. This is
   * serializable once the transaction holds all its locks, and lets a single writing shard commit
   * without a two-phase commit.
   */
  async releaseReaders(writers: Pick<ReadonlySet<number>, "has">): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    const end = async (shard: number): Promise<void> => {
      this.use(shard, false);
      await open.releaseReader(shard);
    };
    await allSettledOrThrow([...open.used].filter((shard) => !writers.has(shard)).map(end));
  }

  /** The newest state of the shard of this process. */
  get tip(): ReadView {
    return this.#host.shard.tip;
  }

  /** Runs an operation on the local shard, and discards its writes. */
  dryRun(change: (tx: Transaction) => void): void {
    const { now, tip } = this.#host.shard;
    trials.run(now, tip, change);
  }

  /**
   * Makes the commit fail unless the namespaces have the ids that the transaction has used for
   * them. See TransactionBranchCalls.assume().
   */
  async assume(namespaces: readonly ExpectedNamespaceResolution[]): Promise<void> {
    this.use(META_SHARD, true);
    await this.#service.call(META_SHARD, "assume", this.client, namespaces);
  }

  /** Whether all shards accept sendAhead(). */
  get canSendAhead(): boolean {
    return this.#host.links.supports("largeRenames");
  }

  /** Stores rows of a key that the open transaction has locked, ahead of the key's header. */
  async sendAhead(shard: number, elements: ArrivingElements): Promise<void> {
    this.use(shard, true);
    await this.#service.call(shard, "sendAhead", this.client, elements);
  }

  /** Makes `shard` fetch those of the keys that are still on their former shards. */
  async fetch(shard: number, namespaceId: number, keys: readonly Key[]): Promise<void> {
    await this.#host.links.whenUp(shard);
    await this.#service.call(shard, "fetch", namespaceId, keys, this.map.version);
  }

  /** Makes `shard` fetch the namespace's ordered map if it is still on its former shard. */
  async fetchMap(shard: number, namespaceId: number): Promise<void> {
    await this.#host.links.whenUp(shard);
    await this.#service.call(shard, "fetchMap", namespaceId, this.map.version);
  }

  /** Resolves when an entry of an ordered map has changed, or after close(). */
  async watch(shard: number, about: { readonly namespace: string; readonly key: Key }) {
    const request = { ...about, version: this.map.version };
    await this.#host.links.whenUp(shard);
    this.reach(shard);
    await this.#service.call(shard, "watch", this.client, request);
  }

  async commit(_own: InteractiveTransaction, token?: Key): Promise<CommitPosition | undefined> {
    return (await this.end(token)).place;
  }

  /**
   * Commits, and also returns the replies of commands that ran at commit. If the outcome is
   * unknown, the error has the detail `isAnswerLost`.
   */
  end(token?: Key): Promise<CommitResult> {
    return this.deferred?.committing(() => this.#end(token)) ?? this.#end(token);
  }

  async #end(token: Key | undefined): Promise<CommitResult> {
    const open = this.#open;
    if (open === undefined) throw transactionAbortedError(abortReasonAlreadyEnded);
    try {
      const { own } = this.#host.links;
      const { transaction } = this.branch.session;
      if (this.failure !== undefined) throw this.failure;
      if (transaction?.hasWrites === true) this.use(own, true);
      if (token !== undefined && open.hasWrites && this.#host.outcomes.isStoredOnMeta(token))
        this.use(META_SHARD, true);
      const receipt = transaction && this.branch.session.receiptOf(transaction);
      const committed = await open.commit({ token, receipt });
      for (const hook of open.hooks) hook();
      // Wait for the session's pending writes outside of the transaction, and ignore their failure.
      // Left pending, such a failure would turn the commit's reply into an error, although the
      // transaction is committed.
      if (open.hasWrites) await this.branch.session.settled()?.catch(() => {});
      return committed;
    } catch (error) {
      open.failure ??= error;
      throw open.isLocked ? convertAbortToNotRunError(error) : error;
    } finally {
      if (this.#open === open) this.rollback();
    }
  }

  rollback(): void {
    const open = this.#open;
    if (open?.isLocked === false && isCronosError(this.failure, "CONFLICT"))
      this.#conflicts.aborted(open.wanted, open.needsOneSnapshot);
    this.#open = undefined;
    open?.rollback();
  }

  outcomeOf(token: Key): Promise<CommitOutcome> {
    return this.#host.outcomes.find(token);
  }

  /**
   * Closes the client's state on all shards that it has used, which rolls back any open
   * transaction.
   */
  close(): void {
    this.#isClosed = true;
    this.#open?.abandon();
    this.#open = undefined;
    for (const shard of this.#reached) this.#service.notify(shard, "close", this.client);
    this.#reached.clear();
  }

  #start(map: ShardPlacement, isLocked: boolean): CrossShardTransaction {
    this.rollback();
    this.#open = new CrossShardTransaction(this.#host, {
      id: this.#host.newId(),
      map,
      isLocked,
      client: this.client,
      conflictShards: this.#conflicts.latest,
    });
    return this.#open;
  }

  async #beginOn(
    open: CrossShardTransaction,
    shard: number,
    how: BranchBeginOptions,
  ): Promise<boolean> {
    this.reach(shard);
    return open.beginOn(shard, how);
  }

  async #orRollBack(open: CrossShardTransaction, begin: () => Promise<void>): Promise<void> {
    try {
      await begin();
    } catch (error) {
      if (this.#open === open) this.rollback();
      throw convertUnknownOutcomeToAbort(error);
    }
  }
}
