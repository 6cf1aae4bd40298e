/**
 * Keeps the transactions that this shard has prepared, that is, promised to commit if their
 * commit-point shard does. Each is stored in a row, and holds its lock until its outcome is
 * durable, even across restarts.
 *
 *   add() ─▶ prepared ── the outcome is known ─▶ finishing ─▶ removed
 *
 * The coordinator normally sends the outcome. This shard asks the commit-point shard instead after
 * a restart, after a timeout, and when the coordinator is down or does not know. The transaction
 * is then *overdue*, as it is after a failed finish: its client may get the reply before it finishes.
 */
import { assert, must } from "../../base/assert.ts";
import type { Timer } from "../../ports/clock.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { commitOrSlice } from "../../shard/sliced-operations.ts";
import { STAGED_WRITES_MIN } from "../../shard/staged-commits.ts";
import { stageWrites } from "../../shard/staged-writes.ts";
import type { CommitPreparation } from "../../shard/commit-preparation.ts";
import { OperationTransaction } from "../../shard/operation.ts";
import type { PreparedCommitHandlers } from "../../shard/cross-shard-hooks.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { CommitDecisionStore } from "./decisions.ts";
import { LONG_LOCK_MS_MAX } from "./long-commits.ts";
import type { RowLock } from "../locks/row-locks.ts";
import type { KeyLock } from "../locks/key-locks.ts";
import { withoutQuotas } from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import {
  applyPreparedWrites,
  decodePreparedWrites,
  encodePreparedWrites,
  readPreparedCalls,
  readPreparedTransactionHeader,
  DryRunExecutor,
} from "./prepared-writes.ts";
import type { EncodedLockNames, PreparedEffects, StagedPreparedWrites } from "./prepared-writes.ts";
import { DocumentReadWriteSet } from "../locks/document-read-write-set.ts";
import { preparedTransactionPrefix, rowsWithPrefix } from "../../engine/layout/rows.ts";
import type { PreparedUsage, WriteOutcomeListener } from "../../shard/write-usage.ts";
import { historyBytesOfCalls } from "../../models/documents/change-log.ts";

const OUTCOME_TIMEOUT_MS = 5_000;
/** A smaller row has too few writes to be staged. */
const RESTAGED_BYTES_MIN = 8 * STAGED_WRITES_MIN;

export interface PreparedTransaction {
  readonly id: string;
  readonly decider: number;
  /** The process that will send the outcome. It is undefined after a restart. */
  readonly coordinator: number | undefined;
  /** The granted key lock, which `PreparedTransactionStore` takes over and later releases. */
  readonly lock: KeyLock;
  readonly encodedNames?: EncodedLockNames | undefined;
  /** The document rows to lock. No other transaction may have locked them. */
  readonly footprint: DocumentReadWriteSet;
  /** How long to wait for the outcome. Asking for it aborts a transaction that is undecided. */
  readonly outcomeTimeoutMs?: number;
  /** For the report of a long commit. It is not stored. */
  readonly requestOrigin?: string | undefined;
}

/**
 * The callbacks with which the models complete a prepared transaction, in addition to its
 * mutations.
 */
export interface PreparedTransactionCallbacks {
  readonly finishers: PreparedCommitHandlers;
  /**
   * Called when a transaction that had locked document rows and was prepared before a restart
   * commits. It replaces the transaction's commit callbacks, which the restart has lost.
   */
  readonly onRecovered: () => void;
}

interface Entry extends PreparedTransaction {
  /** The notifications to send on commit. A restart loses them, as it does for any write. */
  readonly hooks: readonly (() => void)[];
  readonly hold: RowLock | undefined;
  outcomeTimeoutMs: number;
  timer: Timer;
  /**
   * The version of the namespaces when the transaction was prepared and counted against quotas. If
   * it differs at the end, quota usage is measured again.
   */
  readonly version: number;
  /** Corrects the quota usage, which includes the writes since they were prepared. */
  onOutcome?: WriteOutcomeListener | undefined;
  /** The writes as the prepare has staged them. Only the first attempt to finish can use them. */
  staged?: StagedPreparedWrites | undefined;
  effects?: PreparedEffects;
  /** See Transaction.prepareFinish(). It is undefined after a restart. */
  preparations?: readonly CommitPreparation[];
  isAsking: boolean;
  /**
   * Whether the transaction has committed or aborted, or undefined until this shard learns the
   * outcome.
   */
  isCommitted: boolean | undefined;
  finishing: Promise<void> | undefined;
}

export class PreparedTransactionStore {
  /** The number of transactions that this process has prepared or recovered. */
  count = 0;
  readonly finishers: PreparedCommitHandlers;
  /** For each kind of call, replaces the Transaction.prepareFinish() that a restart has lost. */
  readonly preparers: Record<string, (argument: Buffer) => CommitPreparation> = {};
  /** The locked rows of the overdue transactions. */
  readonly overdue = new Set<DocumentReadWriteSet>();
  onOverdueEnded: (() => void) | undefined;
  readonly #own: LocalShardServices;
  readonly #decisions: CommitDecisionStore;
  readonly #entries = new Map<string, Entry>();
  readonly #dryRuns = new DryRunExecutor(() => this.#own.shard.stamps.next());

  constructor(
    own: LocalShardServices,
    decisions: CommitDecisionStore,
    { finishers, onRecovered }: PreparedTransactionCallbacks,
  ) {
    this.finishers = { ...finishers };
    this.#own = own;
    this.#decisions = decisions;
    for (const [id, row] of rowsWithPrefix(own.shard.tip, preparedTransactionPrefix)) {
      const { decider, lock, held } = readPreparedTransactionHeader(row);
      const locked = { lock: own.locks.take(lock), footprint: new DocumentReadWriteSet(held) };
      this.#remember({ id, decider, coordinator: undefined, ...locked }, held ? [onRecovered] : []);
      this.overdue.add(locked.footprint);
    }
    own.links.onUp((shard) =>
      this.#resolveAll(({ decider, coordinator }) => {
        return decider === shard && coordinator === undefined;
      }),
    );
    own.links.onDown((shard) => this.#resolveAll(({ coordinator }) => coordinator === shard));
  }

  get ids(): readonly string[] {
    return [...this.#entries.keys()];
  }

  get deciders(): readonly (readonly [id: string, decider: number])[] {
    return Array.from(this.#entries.values(), ({ id, decider }) => [id, decider]);
  }

  get writeLocks(): readonly KeyLock[] {
    return [...this.#entries.values()].flatMap(({ lock }) => (lock.isWrite ? lock : []));
  }

  /**
   * Runs the commit operation without applying its writes, and stores them in a row for later. The
   * transaction is prepared when the result resolves. If this throws synchronously, the caller
   * still owns the lock. If `usage` is given, it is filled for the commit-point shard to check.
   */
  add(
    promised: PreparedTransaction,
    operation: (tx: Transaction) => void,
    usage?: PreparedUsage,
  ): Promise<void> {
    const { shard } = this.#own;
    assert(!this.#entries.has(promised.id), "A transaction must be prepared only once");
    const trial = this.#dryRuns.run(shard.now, shard.tip, operation);
    // The footprint has the staged writes already.
    trial.operation.peekUnstaged(promised.footprint.writing);
    promised.footprint.reads.removeKeysOf(promised.footprint.writes);
    this.#own.held.require(promised.footprint);
    const { parts, effects } = encodePreparedWrites(promised, trial, shard.tip);
    if (usage !== undefined) usage.disk = shard.diskPartOf(trial.operation);
    const onOutcome =
      shard.guard?.(trial.operation, {
        historyBytes: historyBytesOfCalls(trial.operation.calls),
        parts: usage?.parts,
      }) ?? undefined;
    try {
      shard.run((tx) => {
        if (
          shard.cause !== undefined &&
          (usage !== undefined || shard.fitsFullDisk(trial.operation))
        )
          tx.useReserve();
        const bytes = parts.reduce((sum, part) => sum + part.length, 0);
        // The names of the locks belong to the removals of their keys.
        const { exemptBytes } = trial.operation.allowance;
        if (exemptBytes > 0) tx.exempt(exemptBytes + bytes - trial.operation.writtenBytes);
        const row = tx.reserve(preparedTransactionPrefix + promised.id, bytes);
        let at = 0;
        for (const part of parts) {
          row.set(part, at);
          at += part.length;
        }
      });
    } catch (error) {
      onOutcome?.(false);
      throw error;
    }
    const entry = this.#remember(promised, hooksOf(trial.operation));
    entry.onOutcome = onOutcome;
    entry.effects = effects;
    entry.staged = trial.operation.reusable;
    entry.preparations = trial.operation.preparations;
    return shard.tipDurable().catch((error: unknown) => {
      this.#forget(entry);
      throw error;
    });
  }

  /** Waits longer for the outcome, because another shard is still working on the commit. */
  prolong(id: string): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.outcomeTimeoutMs = LONG_LOCK_MS_MAX;
    this.keepAlive(id);
  }

  /** Restarts the wait for the outcome, because the coordinator still waits for another shard. */
  keepAlive(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    entry.timer.cancel();
    entry.timer = this.#own.clock.after(entry.outcomeTimeoutMs, () => this.resolve(id));
  }

  /**
   * Runs the commit operation of a read-only transaction. It writes nothing, so it works on a full
   * disk.
   */
  async validateReadOnly(operation: (tx: Transaction) => void): Promise<void> {
    const { shard } = this.#own;
    const trial = this.#dryRuns.run(shard.now, shard.tip, operation).operation;
    await shard.tipDurable();
    for (const hook of hooksOf(trial)) hook();
  }

  /**
   * Commits or aborts a prepared transaction, and resolves when that is durable. If the write
   * fails, this resolves anyway and retries in the background, while readers wait for the lock.
   */
  finish(id: string, isCommitted: boolean): Promise<void> | undefined {
    const entry = this.#entries.get(id);
    if (entry === undefined) return undefined;
    // Keep the first report of the outcome. Both the coordinator and the shard that decides the
    // transaction may send one.
    entry.isCommitted ??= isCommitted;
    assert(entry.isCommitted === isCommitted, () => `The decision on ${id} must not change`);
    assert(this.#own.locks.isHeld(entry.lock), "A prepared transaction must hold its lock");
    entry.finishing ??= this.#prepareAndFinish(entry, isCommitted).catch(() => {
      if (isCommitted && this.#entries.has(id)) this.overdue.add(entry.footprint);
      void this.#own.tasks.retryUntilDone("Finishing a prepared transaction", () =>
        this.#finish(entry, isCommitted),
      );
    });
    return entry.finishing;
  }

  /**
   * Asks the shard that decides the transaction for the outcome until it replies, and then commits
   * or aborts the transaction here.
   */
  resolve(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined || entry.isAsking) return;
    entry.isAsking = true;
    if (entry.isCommitted !== false) this.overdue.add(entry.footprint);
    void this.#ask(entry);
  }

  async #ask(entry: Entry): Promise<void> {
    const { id, decider } = entry;
    let isCommitted: boolean | undefined;
    await this.#own.tasks.retryUntilDone("Asking for the outcome of a transaction", async () => {
      if (entry.finishing !== undefined || !this.#entries.has(id)) return;
      isCommitted = await this.#decisions.outcomeOf(id, decider);
    });
    if (isCommitted !== undefined) await this.finish(id, isCommitted);
  }

  async #prepareAndFinish(entry: Entry, isCommitted: boolean): Promise<void> {
    const needed = isCommitted ? this.#preparationsOf(entry).filter((it) => it.isNeeded) : [];
    try {
      for (const preparation of needed) await preparation.prepare();
      await this.#finish(entry, isCommitted);
    } finally {
      for (const preparation of needed) preparation.release();
    }
  }

  #preparationsOf({ id, preparations }: Entry): readonly CommitPreparation[] {
    if (preparations !== undefined) return preparations;
    const row = must(this.#own.shard.tip.get(preparedTransactionPrefix + id));
    return readPreparedCalls(row, readPreparedTransactionHeader(row)).flatMap(([kind, args]) => {
      const preparer = this.preparers[kind];
      return preparer === undefined ? [] : args.map((argument) => preparer(argument));
    });
  }

  async #finish(entry: Entry, isCommitted: boolean): Promise<void> {
    const { shard, locks, held, keys, namespaces } = this.#own;
    const key = preparedTransactionPrefix + entry.id;
    let staged = isCommitted ? entry.staged : undefined;
    entry.staged = undefined;
    const stored = isCommitted && staged === undefined ? shard.tip.get(key) : undefined;
    if (stored !== undefined && stored.length >= RESTAGED_BYTES_MIN)
      staged = await this.#stageAgain(Buffer.from(stored));
    if (staged !== undefined) await shard.stager.whenStackable();
    const finish = (tx: Transaction): void => {
      tx.useReserve();
      const row = isCommitted ? must(tx.get(key)) : undefined;
      tx.delete(key);
      if (row === undefined) return;
      if (row.length > shard.operationBytesMax && tx instanceof OperationTransaction) {
        tx.exempt(row.length);
        tx.allowance.isPromised = true;
      }
      const calls = applyPreparedWrites(tx, { row, staged, effects: entry.effects }, keys);
      for (const [kind, args] of calls) must(this.finishers[kind])(tx, args);
      for (const hook of entry.hooks) tx.onDurable(hook);
    };
    schedulerOf(this.#own.clock).nameIfUnnamed("commit", entry.requestOrigin);
    await commitOrSlice(() => {
      withoutQuotas(shard, () => {
        locks.asHolder(entry.lock, () => held.unchecked(() => shard.run(finish)));
      });
      entry.onOutcome?.(isCommitted);
      entry.onOutcome = undefined;
      // Measure quota usage again if it was measured while this transaction was prepared, because
      // that missed its rows.
      if (namespaces.version !== entry.version) namespaces.touch();
      return shard.tipDurable();
    });
    this.#forget(entry);
  }

  /** Replaces the staged writes that a restart or a failed append has lost, if there are many. */
  async #stageAgain(row: Buffer): Promise<StagedPreparedWrites | undefined> {
    const { shard, clock } = this.#own;
    const { list, ...part } = await runInSlices(decodePreparedWrites(row), clock);
    if (list.size < STAGED_WRITES_MIN) return undefined;
    return shard.stager.run(stageWrites(list), async (writes) => ({ ...part, writes }));
  }

  #remember(promised: PreparedTransaction, hooks: Entry["hooks"]): Entry {
    const { id, outcomeTimeoutMs = OUTCOME_TIMEOUT_MS } = promised;
    const timer = this.#own.clock.after(outcomeTimeoutMs, () => this.resolve(id));
    const { version } = this.#own.namespaces;
    const state = { isAsking: false, isCommitted: undefined, finishing: undefined };
    const hold = promised.footprint.isEmpty ? undefined : this.#own.held.hold(promised.footprint);
    const entry = { ...promised, ...state, hooks, hold, outcomeTimeoutMs, timer, version };
    this.#entries.set(id, entry);
    this.count++;
    return entry;
  }

  #forget({ id, timer, lock, hold, footprint }: Entry): void {
    timer.cancel();
    this.#entries.delete(id);
    lock.release();
    hold?.release();
    if (this.overdue.delete(footprint)) this.onOverdueEnded?.();
  }

  #resolveAll(isMeant: (entry: Entry) => boolean): void {
    for (const entry of this.#entries.values()) if (isMeant(entry)) this.resolve(entry.id);
  }
}

function hooksOf(operation: OperationTransaction): readonly (() => void)[] {
  return [...operation.takeAppliedHooks(), ...operation.takeDurableHooks()];
}
