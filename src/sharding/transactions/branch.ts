/**
 * A *branch* is one client's session on one shard, with that shard's part of the client's
 * transaction. coordinator.ts drives it.
 *
 *   idle ── begin() ──▶ open ── prepare(), commit() or rollback() ──▶ idle
 *
 * A transaction whose keys are known in advance, such as EXEC, takes its lock in begin() and never
 * conflicts. Any other transaction is optimistic: it takes its lock at the end, and is validated
 * then.
 */
import { assert, must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { lookUpNamespace } from "../../models/namespaces/namespaces.ts";
import type { Timer } from "../../ports/clock.ts";
import { runSlice } from "../../ports/run-slice.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { CommitPosition } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import { commitOrSlice } from "../../shard/sliced-operations.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { PreparedUsage } from "../../shard/write-usage.ts";
import { allKeysReadWriteSet, RETRY_PRIORITY_WAITS_MAX } from "../../shard/retry-priorities.ts";
import type { ReadWriteSet, StoredKeyRangeSet } from "../../shard/retry-priorities.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../../engine/common/session-namespace.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type {
  ArrivingElements,
  BranchBeginRequest,
  PrepareResult,
  BranchCommitRequest,
  CommitResult,
} from "./branch-messages.ts";
import { CommandAdmission } from "./command-admission.ts";
import type {
  CommandAdmissionDependencies,
  TransactionAdmissionState,
} from "./command-admission.ts";
import type { CommitDecisionStore } from "./decisions.ts";
import { InDoubtReadDetector } from "./in-doubt-reads.ts";
import type { QueuedRowLock } from "../locks/row-locks.ts";
import { allKeysLock, collectLockNames, lockCovers } from "../locks/key-locks.ts";
import type { KeyLock } from "../locks/key-locks.ts";
import { requiredKeyLocksInSteps, commitStampPriorities } from "../locks/lock-names.ts";
import { LONG_LOCK_MS_MAX } from "./long-commits.ts";
import {
  abortReasonAlreadyEnded,
  abortReasonKeysReserved,
  abortReasonNamespacesChanged,
  abortReasonSlotsMoved,
  transactionAbortedError,
  withoutQuotas,
} from "../links/local-shard.ts";
import type { PreparedTransactionStore } from "./prepared.ts";
import { findKeyLocks } from "./find-key-locks.ts";
import type { FoundKeyLocks } from "./find-key-locks.ts";
import { allDocumentRowsRange, DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import { whenLocksUnreserved } from "./reserved-locks.ts";
import { ResultPages } from "./result-pages.ts";

/**
 * How long a transaction keeps its key lock on this shard without a message from its coordinator.
 */
const LOCK_MS_MAX = 10_000;
/** How often a long call reports to the other shards. An idle priority expires after four times this. */
const PROLONG_MS = 250;
/**
 * The memory limit of a transaction that stands for one operation. It lets a shard accept as large a
 * part of an MSET or insertMany(), or as large a result of ZUNIONSTORE, as a single process accepts.
 */
const IMPLICIT_BYTES_MAX = 256 * 1024 * 1024;

export interface TransactionBranchDependencies extends CommandAdmissionDependencies {
  readonly prepared: PreparedTransactionStore;
  readonly decisions: CommitDecisionStore;
  /** This shard's parts (branches) of the transactions in progress, by transaction id. */
  readonly open: Map<string, TransactionBranch>;
  readonly storeAhead: (branch: TransactionBranch, elements: ArrivingElements) => Promise<void>;
  /** Makes all shards wait longer for the transaction with this id. See long-commits.ts. */
  readonly prolongEverywhere: (id: string) => void;
}

interface OpenTransaction extends Omit<BranchBeginRequest, "lock">, TransactionAdmissionState {
  /**
   * The documents and events that the transaction uses. The set is complete only at prepare or
   * commit. See row-locks.ts.
   */
  readonly rows: DocumentReadWriteSet;
  claim: QueuedRowLock | undefined;
  timer: Timer | undefined;
  inDoubtReads: InDoubtReadDetector | undefined;
  /** The transaction's commit stamp, if it was requested before the commit. */
  stamp: Uint8Array | undefined;
  isEnding: boolean;
  isLong: boolean;
}

const bySession = new WeakMap<Session, TransactionBranch>();

/** Returns the `TransactionBranch` that wraps a session whose command was routed to this shard. */
export function transactionBranchOf(session: Session): TransactionBranch {
  return must(bySession.get(session));
}

export class TransactionBranch {
  readonly session: Session;
  readonly admission: CommandAdmission;
  readonly resultPages = new ResultPages();
  /** The replies of the commands that run at commit, which commit() returns to the coordinator. */
  results: Buffer[] = [];
  /**
   * Resolves with true when the last prepare() has its locks and only waits for the disk, or with
   * false if it fails before that.
   */
  holdsLocks: Promise<boolean> | undefined;
  /** Called when the client has disconnected. */
  onClose: (() => void) | undefined;
  /**
   * Adds a shard to the client's transaction, for TransactionBranchCalls.enlist(). It is set only
   * in the coordinator's process.
   */
  onEnlist:
    | ((id: string, shard: number, isWrite: boolean) => Promise<void> | undefined)
    | undefined;
  readonly #host: TransactionBranchDependencies;
  readonly #coordinator: number;
  #open: OpenTransaction | undefined;
  /**
   * The document rows that the client's last transaction used, if it failed with a conflict. The
   * next transaction then counts as its retry, and has priority over other writers.
   */
  #failedRows: ReadWriteSet | undefined;

  constructor(host: TransactionBranchDependencies, session: Session, coordinator: number) {
    this.#host = host;
    this.session = session;
    this.#coordinator = coordinator;
    bySession.set(session, this);
    this.admission = new CommandAdmission(host, session);
  }

  get transactionId(): string | undefined {
    return this.#open?.id;
  }

  get requestOrigin(): string | undefined {
    return this.#open?.requestOrigin;
  }

  /**
   * Throws if a forwarded call belongs to a transaction that has ended here. A rollback can
   * overtake a waiting call, whose writes would then be committed outside of any transaction.
   */
  checkTransaction(id: string | undefined): void {
    if (id !== undefined && id !== this.#open?.id) throw ended();
  }

  /**
   * Begins the transaction. For an EXEC, it returns whether a key that the session watches has
   * changed.
   */
  async begin(request: BranchBeginRequest): Promise<boolean> {
    const { routes, locks, shard } = this.#host;
    const open = this.#start(request);
    await routes.whenVersion(open.version);
    this.#stillOpen(open);
    const wanted = request.isExclusive === true ? allKeysLock : request.lock;
    const collected = wanted?.names && this.#inSlices(open, collectLockNames(wanted.names));
    const nameSet = collected instanceof Promise ? await collected : collected;
    this.#stillOpen(open);
    if (
      request.respectsReservations === true &&
      whenLocksUnreserved(shard.reservations, wanted?.names, request.documentsOf) !== undefined
    )
      throw transactionAbortedError(abortReasonKeysReserved);
    open.lock = wanted && locks.take(wanted, nameSet);
    await open.lock?.granted;
    this.#stillOpen(open);
    // Lock the documents and events now, because locks must be taken from the highest shard down.
    // Waiting for them later, while holding locks on lower-numbered shards, could deadlock.
    if (open.claimsAll === true || open.isExclusive === true)
      await this.#claim(open, allKeysReadWriteSet);
    else if (open.names !== undefined) await this.#claim(open, open.rows);
    routes.check(open.version);
    open.placement = routes.map;
    this.keepAlive();
    if (request.lock === undefined || request.isExclusive === true) {
      await this.#beginInteractive(open);
    } else {
      // The lock's timer ends an idle transaction.
      const transaction = shard.begin({
        bytesMax: IMPLICIT_BYTES_MAX,
        idleTimeoutMs: 2 * LONG_LOCK_MS_MAX,
      });
      this.session.useTransaction(transaction);
      this.#prolongWhileBusy(open, transaction);
      const { namespace } = request;
      if (namespace) transaction.checkAtCommit((view) => checkNotReplaced(view, namespace));
      transaction.earlyStamp = () => (open.stamp ??= shard.stamps.next());
    }
    return open.purpose === "exec" && this.session.watchedChanged();
  }

  /** Works like begin() for an optimistic transaction without priority, and never waits. */
  join(request: BranchBeginRequest): void {
    const { routes } = this.#host;
    const { map } = routes;
    // A version that this shard has yet to receive counts as a change during the transaction.
    const open = this.#start({ ...request, version: Math.min(request.version, map.version) });
    try {
      if (!routes.hasSameKeys(open.version)) throw transactionAbortedError(abortReasonSlotsMoved);
      open.placement = map;
      this.#failedRows = undefined;
      this.#beforeSnapshot(open);
      const transaction = this.session.beginWithoutPriority();
      this.#prolongWhileBusy(open, transaction);
      transaction.checkAtCommit(() => this.admission.checkSlotMap(open.version, open));
    } catch (error) {
      this.rollback();
      throw error;
    }
  }

  /** Throws CONFLICT if a committed or prepared transaction has written what this one has read. */
  validate(): void {
    const { transaction } = this.session;
    const { prepared } = this.#host;
    if (this.#open === undefined || transaction === undefined) throw ended();
    this.admission.checkSlotMap(this.#open.version);
    this.session.checkReads(transaction);
    if (transaction.haveUncheckedReadsChanged)
      throw transactionAbortedError(
        "it uses several shards, and data that it has read has changed",
      );
    if (prepared.ids.length === 0) return;
    const rows = new DocumentReadWriteSet();
    finishSteps(requiredKeyLocksInSteps(transaction, rows));
    transaction.reportUncheckedReads(rows.reading);
    if (new InDoubtReadDetector(this.#host, prepared).affect(transaction, rows))
      throw transactionAbortedError("it has read data that another transaction is changing");
  }

  /** Whether a transaction is open that takes its locks only at its end. */
  get isOptimistic(): boolean {
    return this.#open !== undefined && this.#open.inDoubtReads !== undefined;
  }

  #start(request: BranchBeginRequest): OpenTransaction {
    this.rollback();
    if (request.isRetry === true) this.#host.shard.retryPriorities.noteRetry();
    this.session.assumedPaths.clear();
    this.session.transactionBytesMax = request.isImplicit === true ? IMPLICIT_BYTES_MAX : undefined;
    const open: OpenTransaction = {
      ...request,
      lock: undefined,
      rows: new DocumentReadWriteSet(request.names && { writes: request.names }),
      claim: undefined,
      timer: undefined,
      mayMiss: false,
      awaited: [],
      usedMaps: undefined,
      inDoubtReads: undefined,
      placement: undefined,
      stamp: undefined,
      isEnding: false,
      isLong: request.isLong === true,
    };
    // With two branches of one transaction on this shard, CommitDecisionStore could abort one while
    // the other still commits.
    assert(!this.#host.open.has(open.id), "A transaction must have one branch on a shard");
    this.#open = open;
    this.admission.setTransaction(open);
    this.#host.open.set(open.id, this);
    return open;
  }

  /** Notes what the snapshot that is taken next may lack. */
  #beforeSnapshot(open: OpenTransaction): void {
    open.mayMiss = this.#host.routes.map.sources.length > 0;
    open.awaited = this.#host.maps.awaited;
    open.inDoubtReads = new InDoubtReadDetector(this.#host, this.#host.prepared);
  }

  async #beginInteractive(open: OpenTransaction): Promise<void> {
    const { shard } = this.#host;
    this.#beforeSnapshot(open);
    if (open.isExclusive === true) this.#endRetries(open);
    await this.session.beginBranch(open.isExclusive, open.conflicts);
    const { transaction } = this.session;
    if (this.#open === undefined && transaction !== undefined) this.session.rollback(transaction);
    this.#stillOpen(open);
    if (transaction !== undefined) this.#prolongWhileBusy(open, transaction);
    transaction?.checkAtCommit(() => this.admission.checkSlotMap(open.version, open));
    if (shard.reservations.isHeldBy(transaction?.priority)) await this.#awaitKeyWriters(open);
    if (open.isExclusive !== true) return this.#awaitPredecessor(open);
    // An exclusive transaction that times out loses its lock, and continues optimistically.
    void shard.retryPriorities.exclusive?.ended.then(() => open.isEnding || this.#unlock(open));
  }

  /**
   * Earlier retries cannot commit while an exclusive transaction has all locks, so it must not wait
   * for them here. It ends their priorities, or aborts and waits without its locks for those that
   * reserve namespaces. Otherwise a series of exclusive transactions would starve them.
   */
  #endRetries({ respectsReservations }: OpenTransaction): void {
    const { retryPriorities } = this.#host.shard;
    if (respectsReservations === true && retryPriorities.whenNoneReservesNamespaces() !== undefined)
      throw transactionAbortedError(abortReasonKeysReserved);
    retryPriorities.endAll();
  }

  /** The other shards receive no message during a long call, and would consider the client idle. */
  #prolongWhileBusy({ id }: OpenTransaction, transaction: InteractiveTransaction): void {
    let prolongedAtAgeMs = 0;
    transaction.onProgress = () => {
      if (transaction.ageMs - prolongedAtAgeMs < PROLONG_MS) return;
      prolongedAtAgeMs = transaction.ageMs;
      this.#host.prolongEverywhere(id);
    };
  }

  /** A reservation holds back only later writers, so those that already have locks must end first. */
  async #awaitKeyWriters(open: OpenTransaction): Promise<void> {
    const lock = this.#host.locks.take({ names: undefined, isWrite: false });
    const { granted } = lock;
    await granted;
    lock.release();
    this.#stillOpen(open);
    if (granted !== undefined) this.renewSnapshot();
  }

  /**
   * If this transaction retries one that had a conflict, waits for prepared transactions on the
   * same rows, and then renews the snapshot. Retries take turns, but the one ahead ends its turn
   * when it prepares, before its writes are visible. A reserved namespace holds back only later
   * scripts and EXECs, so such a retry also waits for those that have claimed the documents.
   */
  async #awaitPredecessor(open: OpenTransaction): Promise<void> {
    const rows = this.#failedRows;
    const { held } = this.#host;
    this.#failedRows = undefined;
    const priority = this.session.transaction?.priority;
    const renew = () => this.#open === open && this.renewSnapshot();
    if (priority?.reservesNamespaces === true)
      await held.withClaim(rows ?? priority.footprint, renew);
    else if (rows === undefined || held.isFree(rows)) return;
    else await held.whenFree(rows, renew);
    this.#stillOpen(open);
  }

  /**
   * Replaces the snapshot with the current state (see consistent-snapshots.ts). Returns undefined
   * if the transaction has ended or has already used its snapshot.
   */
  renewSnapshot(): InteractiveTransaction | undefined {
    const open = this.#open;
    const { transaction } = this.session;
    if (open === undefined || transaction?.snapshot.renew() !== true) return undefined;
    open.inDoubtReads = new InDoubtReadDetector(this.#host, this.#host.prepared);
    return transaction;
  }

  /**
   * Adds a lock name, or the range from `name` to `end`, to the transaction's write set. Other
   * transactions that use it wait while this transaction is prepared.
   */
  hold(name: Key, end?: Key): void {
    if (end === undefined) this.#open?.rows.writes.put(name);
    else this.#open?.rows.writes.deleteRange(name, end);
  }

  /**
   * Tries to lock the names passed to hold(). It does not wait, because waiting while holding key
   * locks could deadlock. Returns the names if they are not free; the transaction must then restart
   * and lock them in begin().
   */
  tryClaim(): StoredKeyRangeSet | undefined {
    const open = must(this.#open);
    const { held } = this.#host;
    const queued = open.claim ? undefined : (open.claim = held.claim(open.rows)).granted;
    queued?.catch(() => {});
    const isFree = queued === undefined && held.isFree(open.rows) && !held.isClaimed(open.rows);
    return isFree ? undefined : open.rows.writes.toJSON();
  }

  /** Resets the idle timeouts, because the client is active, possibly on another shard. */
  keepAlive(): void {
    this.session.transaction?.keepAlive();
    const open = this.#open;
    if (open?.lock === undefined) return;
    open.timer?.cancel();
    open.timer = this.#host.clock.after(open.isLong ? LONG_LOCK_MS_MAX : LOCK_MS_MAX, () => {
      this.session.transaction?.end(transactionAbortedError("it held its keys for too long"));
      if (!open.isEnding) this.#unlock(open);
    });
  }

  /**
   * Waits longer for the coordinator from now on, because it runs a long script. If its process
   * hangs, it is killed or replaced, and the closed link ends the transaction.
   */
  prolong(): void {
    if (this.#open !== undefined) this.#open.isLong = true;
    this.keepAlive();
  }

  /** Asks all shards to wait longer, because the commit is about to run in time slices. */
  prolongEverywhere(): void {
    if (this.#open !== undefined) this.#host.prolongEverywhere(this.#open.id);
  }

  /** Runs operations outside of the transaction, on keys that the transaction has locked. */
  whileLocked<T>(run: () => T): T {
    const lock = this.#open?.lock;
    if (lock === undefined) throw transactionAbortedError("it held its keys for too long");
    this.keepAlive();
    return this.#host.locks.asHolder(lock, run);
  }

  /**
   * Prepares the transaction: this shard promises to commit if `commitPointShard` does. Rejects
   * with CONFLICT if validation fails. It lets retried transactions with priority go first only if
   * it has no locks on any shard (`holdsNothing`), because they may need those locks. With
   * `reportsUsage`, it leaves the check of quotas and full disks to `commitPointShard`.
   */
  prepare(
    commitPointShard: number,
    holdsNothing = false,
    reportsUsage = false,
  ): Promise<PrepareResult> {
    let report!: (holdsLocks: boolean) => void;
    this.holdsLocks = new Promise((resolve) => (report = resolve));
    return this.#prepare(commitPointShard, { holdsNothing, reportsUsage }, () =>
      report(true),
    ).finally(() => report(false));
  }

  async #prepare(
    commitPointShard: number,
    { holdsNothing, reportsUsage }: Readonly<Record<"holdsNothing" | "reportsUsage", boolean>>,
    onLocked: () => void,
  ): Promise<PrepareResult> {
    const { open: own, transaction } = this.#ending();
    for (let left = holdsNothing && !own.lock ? RETRY_PRIORITY_WAITS_MAX : 0; left > 0; left--) {
      const blockingRetry = transaction.blockingRetry;
      if (blockingRetry === undefined) break;
      await blockingRetry.ended;
      this.#stillOpen(own);
    }
    const found = this.#findLocks("prepare");
    const needed = found instanceof Promise ? await found : found;
    this.#stillOpen(own);
    const usage: PreparedUsage = { parts: [] };
    const { place, claim } = await this.#end({}, needed, (operation, open, lock) => {
      const { id, rows: footprint } = open;
      const promised = {
        id,
        decider: commitPointShard,
        coordinator: this.#coordinator,
        requestOrigin: open.requestOrigin,
        lock,
        footprint,
        encodedNames: needed.encodedNames,
        ...(open.isLong && { outcomeTimeoutMs: LONG_LOCK_MS_MAX }),
      };
      const durable = this.#host.prepared.add(
        promised,
        operation,
        reportsUsage ? usage : undefined,
      );
      open.lock = undefined;
      this.#unlock(open);
      onLocked();
      return durable;
    });
    const stamp =
      place && claim > commitStampPriorities.none ? { bytes: place.stamp, claim } : undefined;
    return usage.parts.length === 0 && usage.disk === undefined ? stamp : { stamp, usage };
  }

  async commit(request: BranchCommitRequest): Promise<CommitResult> {
    const { token, among } = request;
    const { shard, locks, held, links, decisions } = this.#host;
    const { open, transaction } = this.#ending();
    if (request.receipt !== undefined) this.session.keepWithToken(transaction, request.receipt);
    const found = this.#findLocks("commit");
    const needed = found instanceof Promise ? await found : found;
    this.#stillOpen(open);
    const { results } = this;
    const isAlone = among === undefined && open.lock === undefined;
    const isInDoubt = (): boolean => open.inDoubtReads?.affect(transaction, open.rows) === true;
    if (isAlone && (transaction.hasWrites || request.isAligned === true || !isInDoubt())) {
      // Make the commit wait for prepared transactions that have locked rows which this transaction
      // has read. The meta shard skips this, because no transaction is ever prepared there.
      if (transaction.hasWrites && links.own !== META_SHARD) {
        transaction.checkAtCommit(() => {
          locks.require(needed);
          held.require(open.rows);
        });
      }
      const committed = this.session.commit(transaction, token);
      return { place: await committed.finally(() => this.#close(open)), results };
    }
    if (among === "writers") {
      transaction.atCommit((tx) => {
        decisions.commit(tx, open.id);
        if (tx instanceof OperationTransaction) tx.preparedUsage = request.usage;
      });
    }
    const { hasWrites } = transaction;
    const { place } = await this.#end(request, needed, (operation, _open, lock) => {
      // Write no log record if the transaction only read on this shard, so that it succeeds even on
      // a full disk.
      if (hasWrites) locks.asHolder(lock, () => shard.run(operation));
      const durable = hasWrites
        ? shard.operationDone()
        : this.#host.prepared.validateReadOnly(operation);
      if (open.purpose === "move") {
        // Keep the lock until the write is durable. Readers would otherwise find a moved key
        // missing.
        open.lock = undefined;
        durable.then(lock.release, lock.release);
      }
      this.#unlock(open);
      return durable;
    });
    return { place: hasWrites ? place : undefined, results };
  }

  /** Rolls back the open transaction, if there is one. */
  rollback(): void {
    const { transaction } = this.session;
    if (transaction !== undefined) this.session.rollback(transaction);
    if (this.#open !== undefined) this.#close(this.#open);
  }

  /** Checks the transaction under its lock, and lets `store` run the operation that applies it. */
  async #end(
    { token, stamp: offered }: BranchCommitRequest,
    needed: FoundKeyLocks,
    store: (
      operation: (tx: Transaction) => void,
      open: OpenTransaction,
      lock: KeyLock,
    ) => Promise<void>,
  ): Promise<{ readonly place: CommitPosition | undefined; readonly claim: number }> {
    const { shard, locks, namespaces } = this.#host;
    const { assumedPaths } = this.session;
    const { open, transaction } = this.#ending();
    try {
      const isCovered = open.lock === undefined || open.lock === needed.coveredBy;
      const lock = (open.lock ??= locks.take(needed, needed.nameSet));
      if (!isCovered && !lockCovers(lock, needed))
        throw transactionAbortedError(abortReasonNamespacesChanged);
      await lock.granted;
      if (!open.rows.isEmpty) await this.#claim(open, open.rows);
      const waitsForCapacity = transaction.hasWrites && !transaction.holdsWrites;
      if (waitsForCapacity) await shard.backpressure();
      this.#stillOpen(open);
      const claim = needed.stampClaim;
      const stamp = offered !== undefined && offered.claim > claim ? offered.bytes : open.stamp;
      const position = await this.session.commit(transaction, token, async (operation) => {
        // An exclusive transaction may have begun while the writes were staged.
        if (waitsForCapacity && open.isLong) await shard.backpressure();
        const room = waitsForCapacity && open.purpose !== "move" ? this.#roomInCache() : undefined;
        if (room !== undefined) await room;
        let result: ReturnType<typeof operation> | undefined;
        const apply = (tx: Transaction): void => void (result = operation(tx));
        const stored = () => namespaces.assuming(assumedPaths, () => store(apply, open, lock));
        const run = () => shard.stamps.withStamp(stamp, stored);
        await commitOrSlice(() => {
          this.#stillOpen(open);
          assert(locks.isHeld(lock), "A branch must hold its lock when it prepares or commits");
          return open.purpose === "move" ? withoutQuotas(shard, run) : run();
        });
        return result as ReturnType<typeof operation>;
      });
      return { place: position, claim };
    } finally {
      this.#failedRows = transaction.failed && open.rows;
      if (this.#open === open) this.rollback();
    }
  }

  /** Waiting with locks cannot deadlock, because writers continue if only locked keys are left. */
  #roomInCache(): Promise<void> | undefined {
    const { shard } = this.#host;
    const { namespaceName } = this.session;
    return shard.cacheWriters?.isCache(namespaceName) ? shard.room(namespaceName) : undefined;
  }

  /**
   * Returns the key locks that the transaction needs, and collects its document rows to check them
   * against prepared transactions. The meta shard needs no document rows: it always decides a
   * two-phase commit, so nothing is prepared there.
   */
  #findLocks(next: "prepare" | "commit"): FoundKeyLocks | Promise<FoundKeyLocks> {
    const { links } = this.#host;
    const { open, transaction } = this.#ending();
    const rows = links.own === META_SHARD ? undefined : open.rows;
    if (open.claimsAll === true)
      rows?.reading.deleteRange(allDocumentRowsRange.start, allDocumentRowsRange.end);
    const start = () => findKeyLocks(transaction, { rows, held: open.lock, next });
    const found = this.#inSlices(open, start(), () => this.#ending());
    if (!(found instanceof Promise)) return found;
    const size = transaction.approximateSize;
    // A call that the client did not await may use more rows during a pause.
    return found.then((needed) =>
      transaction.approximateSize === size ? needed : finishSteps(start()),
    );
  }

  /** Returns a promise only if the steps pause. `check` is called after each pause. */
  #inSlices<T>(open: OpenTransaction, steps: Steps<T>, check?: () => void): T | Promise<T> {
    const step = runSlice(steps, this.#host.clock);
    return step.done === true ? step.value : this.#finishInSlices(open, steps, check);
  }

  async #finishInSlices<T>(open: OpenTransaction, steps: Steps<T>, check?: () => void): Promise<T> {
    const { clock, prolongEverywhere } = this.#host;
    const nextSlice = schedulerOf(clock).join();
    prolongEverywhere(open.id);
    for (;;) {
      await (this.session.transaction?.pause(nextSlice) ?? nextSlice());
      this.#stillOpen(open);
      check?.();
      const step = runSlice(steps, clock);
      if (step.done === true) return step.value;
    }
  }

  async #claim(open: OpenTransaction, footprint: ReadWriteSet): Promise<void> {
    this.#stillOpen(open);
    open.claim ??= this.#host.held.claim(footprint);
    await open.claim.granted;
    this.#stillOpen(open);
  }

  #ending(): { readonly open: OpenTransaction; readonly transaction: InteractiveTransaction } {
    const open = this.#open;
    const { transaction } = this.session;
    if (open === undefined || transaction === undefined) throw ended();
    const { endedBy } = transaction;
    if (endedBy !== undefined) {
      this.rollback();
      throw endedBy;
    }
    open.isEnding = true;
    transaction.requestOrigin = open.requestOrigin;
    return { open, transaction };
  }

  #stillOpen(open: OpenTransaction): void {
    if (this.#open !== open) throw ended();
  }

  #unlock(open: OpenTransaction): void {
    open.timer?.cancel();
    open.lock?.release();
    open.claim?.release();
    open.lock = open.claim = undefined;
  }

  #close(open: OpenTransaction): void {
    this.#unlock(open);
    this.#host.open.delete(open.id);
    if (this.#open !== open) return;
    this.#open = undefined;
    this.admission.setTransaction(undefined);
    this.results = [];
  }
}

function ended(): Error {
  return transactionAbortedError(abortReasonAlreadyEnded);
}

/** A missing namespace is no error here, because the transaction may not use it. */
function checkNotReplaced(view: ReadView, { name, id }: SessionNamespace): void {
  const current = lookUpNamespace(view, name);
  if (typeof current === "number" && current !== id)
    throw transactionAbortedError(abortReasonNamespacesChanged);
}
