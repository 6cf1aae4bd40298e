/**
 * The state of one client, whatever its protocol: its namespace, its open transaction, and the keys
 * that it watches.
 *
 * Reads and writes go through a CallContext. A call that can pause takes `context` once, when it
 * starts. Synchronous calls can use the methods of the same names here, which delegate to it.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { WallTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import {
  findOutcome,
  rememberDone,
  settleOutcome,
  TOKEN_ROWS_BYTES,
} from "../../models/commits/commit-tokens.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import { namespacesBelow } from "../../models/namespaces/namespaces.ts";
import { ZSpace } from "../../models/zmap/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import type { Pending } from "../../shard/batch.ts";
import type { CommitPlace, CommitRunner } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { everything } from "../../shard/turns.ts";
import type { Footprint, Turn } from "../../shard/turns.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { liveNamespace } from "../keys/assumed-namespace.ts";
import type { AssumedNamespace } from "../keys/assumed-namespace.ts";
import type { KeyWaiters } from "../keys/key-waiters.ts";
import type { KeysShared } from "../keys/keys-shared.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { RareWarnings } from "../common/rare-warnings.ts";
import { rowName } from "../common/row-name.ts";
import { SessionKeys } from "../keys/session-keys.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import { CallContext } from "./call-context.ts";
import { NamespaceLookup } from "./namespace-lookup.ts";
import { SessionState } from "./session-state.ts";
import { SessionWatches } from "./session-watches.ts";
import type { ZMapWatch, ZMapWatches } from "../keys/zmap-watches.ts";

/** How often WATCH waits for what others write to its keys before it takes them as they are. */
const WATCH_WAITS_MAX = 3;
/** A turn after a WATCH that failed ends after so long without a command: others wait for it. */
const WATCH_IDLE_MS_MAX = 100;

/** What a session needs from the engine. */
export interface SessionHost {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly keys: KeysShared;
  readonly namespaces: NamespacesService;
  readonly zmapWatches: ZMapWatches;
  readonly metrics: EngineMetrics;
  readonly warnings: RareWarnings;
}

/** What begins and ends the transactions of a session: itself, or with several shards another. */
export type Transactions = Pick<Session, "begin" | "commit" | "rollback" | "outcomeOf">;

export class Session {
  readonly #state: SessionState;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #keys: SessionKeys;
  /** What changes the tree of namespaces; to be called in writeApart(). */
  readonly namespaces: NamespacesService;
  readonly #zmapWatches: ZMapWatches;
  readonly #metrics: EngineMetrics;
  readonly #warnings: RareWarnings;
  /** Whose session it is, for the log. */
  owner = "A session";
  /** With several shards: throws unless the ordered map of the namespace can be used here. */
  checkMap: ((namespaceId: number) => void) | undefined;
  #namespace: NamespaceLookup;
  #context: CallContext;
  #isClosed = false;
  #zmap = new ZSpace(globalNamespace.id);
  /** What the last transaction read and wrote, if it failed because of others. */
  #failed: Footprint | undefined;
  /** The last EXEC did nothing because of others. */
  #watchFailed = false;
  #watchTurn: Turn | undefined;
  readonly #watches: SessionWatches;
  #random: Random | undefined;

  constructor(host: SessionHost) {
    const { shard, clock, keys, namespaces, zmapWatches, metrics } = host;
    this.#metrics = metrics;
    this.#warnings = host.warnings;
    this.#zmapWatches = zmapWatches;
    this.#shard = shard;
    this.#watches = new SessionWatches(shard);
    this.#clock = clock;
    this.namespaces = namespaces;
    this.#keys = new SessionKeys(keys, globalNamespace);
    this.#state = new SessionState(shard, namespaces);
    this.#namespace = new NamespaceLookup(this.#state, globalNamespace.name);
    this.#context = this.#contextFor(undefined);
  }

  /** The context for a call that starts now. */
  get context(): CallContext {
    return this.#context;
  }

  /**
   * The transaction that the client has begun. If it ends for another reason than the client's
   * commit or rollback, it stays set, so that the client's remaining commands fail.
   */
  get transaction(): InteractiveTransaction | undefined {
    return this.#context.transaction;
  }

  /** Calls that start from now on belong to this transaction, or to none. */
  useTransaction(transaction: InteractiveTransaction | undefined): void {
    this.#context = this.#contextFor(transaction);
  }

  #contextFor(transaction: InteractiveTransaction | undefined): CallContext {
    return new CallContext(this.#state, {
      namespace: this.#namespace,
      transaction,
      resets: this.#state.resets,
      isClosed: this.#isClosed,
    });
  }

  /** See SessionState.assumed. */
  get assumed(): AssumedNamespace | undefined {
    return this.#state.assumed;
  }

  set assumed(namespace: AssumedNamespace | undefined) {
    this.#state.assumed = namespace;
  }

  get assumedPaths(): Map<number, string> {
    return this.#state.assumedPaths;
  }

  get namespace(): SessionNamespace {
    return this.#context.namespace;
  }

  /** The name of the namespace that is used, even if it no longer exists. */
  get namespaceName(): string {
    return this.#namespace.name;
  }

  /** Works in this namespace from now on. Throws NOT_FOUND and INVALID_ARGUMENT. */
  useNamespace(name: string): void {
    this.#namespace = NamespaceLookup.existing(this.#state, name);
    this.#context = this.#contextFor(this.transaction);
  }

  /** Throws as useNamespace() does. */
  findNamespace(name: string): SessionNamespace {
    if (this.assumed?.name === name) return liveNamespace(this.assumed);
    return this.namespaces.find(this.#shard.tip, name);
  }

  /** As useNamespace(), but it is looked up when it is needed: it may be made later. */
  enterNamespace(name: string): void {
    this.#namespace = new NamespaceLookup(this.#state, name);
    this.#context = this.#contextFor(this.transaction);
  }

  /** Full names of the namespaces below one, as they are now. */
  namespacesBelow(path: string): Iterable<string> {
    return namespacesBelow(this.#state.newestView(), path);
  }

  /** Rows of the ordered map of the namespace. */
  get zmap(): ZSpace {
    const { id } = this.namespace;
    this.checkMap?.(id);
    if (this.#zmap.namespaceId !== id) this.#zmap = new ZSpace(id);
    return this.#zmap;
  }

  /** The keys of the session's namespace, with the present time. Valid until the next call. */
  keys(): SessionKeys {
    this.#keys.move(this.namespace, this.now);
    return this.#keys;
  }

  get waiters(): KeyWaiters {
    return this.#keys.watcher.waiters;
  }

  /** What keys() returns, to recognise its operations by. */
  get keysContext(): object {
    return this.#keys;
  }

  /** Wall-clock Unix ms: what expiry is compared with. */
  get now(): WallTimeMs {
    return this.#state.scriptTime ?? this.#clock.now();
  }

  get random(): Random {
    return this.#random ?? this.#keys.watcher.random;
  }

  view(): ReadView {
    return this.#context.view();
  }

  get pending(): boolean {
    return this.#state.visibility.pending;
  }

  get awaited(): Pending | undefined {
    return this.#state.visibility.awaited;
  }

  seeNewest(): void {
    this.#state.visibility.seeNewest();
  }

  /** Runs an operation that only reads. */
  read<T>(operation: (view: ReadView) => T): T {
    return operation(this.view());
  }

  write<T>(operation: (tx: Transaction) => T): T {
    return this.#context.write(operation);
  }

  /** Reads data that interactive transactions do not cover, such as the namespace tree. */
  readApart<T>(operation: (view: ReadView) => T): T {
    return operation(this.#state.operation ?? this.#state.visibility.view());
  }

  writeApart<T>(operation: (tx: Transaction) => T): T {
    return this.#context.writeApart(operation);
  }

  writeAtCommit<T>(operation: (tx: Transaction) => T, heldBytes?: number): T | undefined {
    return this.#context.writeAtCommit(operation, heldBytes);
  }

  get isAtomic(): boolean {
    return this.#state.operation !== undefined;
  }

  get isInScript(): boolean {
    return this.#state.scriptTime !== undefined;
  }

  atomically<T>(run: () => T): T {
    return this.#context.atomically(run);
  }

  within<T>(tx: Transaction, run: () => T): T {
    return this.#context.within(tx, run);
  }

  /**
   * Like atomically(), but no key expires meanwhile, the namespace is restored afterwards, and it
   * also runs on a read-only shard until it writes.
   */
  asScript<T>(run: () => T): T {
    const { name } = this.#namespace;
    this.#state.scriptTime = this.#clock.now();
    try {
      return this.atomically(run);
    } finally {
      this.#state.scriptTime = undefined;
      if (this.#namespace.name !== name) this.enterNamespace(name);
    }
  }

  /** Like within(), for a run that can be repeated: nothing of it reaches the open transaction. */
  asTrial<T>(tx: Transaction, fixed: Pick<Session, "now" | "random">, run: () => T): T {
    const { transaction } = this;
    this.useTransaction(undefined);
    this.#state.scriptTime = fixed.now;
    this.#random = fixed.random;
    try {
      return this.within(tx, run);
    } finally {
      this.useTransaction(transaction);
      this.#state.scriptTime = undefined;
      this.#random = undefined;
    }
  }

  /**
   * Watches a key of the ordered map from now on. What the session has read must be durable: see
   * settled().
   */
  watchZMap(key: Key): ZMapWatch {
    return this.#zmapWatches.watch(this.zmap.row(key));
  }

  /**
   * Starts a transaction on the newest state, in the place of one that has ended automatically. If
   * the last one failed because of others, this one goes first: wait for what is returned. While it
   * is exclusive, no other session writes.
   */
  begin(isExclusive = false): Promise<void> | undefined {
    this.#state.namespaceNames.clear();
    const failed = isExclusive ? everything : this.#failed;
    this.#failed = undefined;
    const turn = failed === undefined ? undefined : this.#shard.turns.take(failed);
    if (isExclusive && turn !== undefined) turn.onOverdue = (ms) => this.#heldTooLong(ms);
    if (turn !== undefined) return this.#beginInTurn(turn);
    if (isExclusive) {
      throw new CronosError("OVERLOADED", "Transaction cannot be exclusive: too many are waiting");
    }
    this.useTransaction(this.#shard.begin({ onTimeout: this.#tellTimeout }));
    return undefined;
  }

  readonly #tellTimeout = (timeoutMs: number): void => {
    this.#metrics.count("transactionTimeouts");
    const time = `${timeoutMs / 1_000} s`;
    this.#warnings.tell("timeout", `Transaction was rolled back: it was idle for ${time}`);
  };

  #heldTooLong(ms: number): void {
    const what = `${this.owner} blocked all other writes for ${(ms / 1000).toFixed(1)} s`;
    this.#warnings.tell("exclusive", `Exclusive transaction exceeded its time limit: ${what}`);
  }

  async #beginInTurn(turn: Turn): Promise<void> {
    const { context } = this;
    await turn.begun;
    // Writers that waited for space come first.
    await new Promise<void>((resolve) => this.#clock.soon(resolve));
    try {
      // Otherwise the transaction of a client that has gone would stay open.
      if (context.isAbandoned) turn.end();
      else this.useTransaction(this.#shard.begin({ turn, onTimeout: this.#tellTimeout }));
    } catch (error) {
      turn.end();
      throw error;
    }
  }

  /**
   * Ends the transaction: see InteractiveTransaction.commit(). The message of a CONFLICT names what
   * was changed as users know it. With a token, outcomeOf() knows later that it was done, if it
   * wrote something.
   */
  async commit(
    transaction: InteractiveTransaction,
    token?: Key,
    through?: CommitRunner,
  ): Promise<CommitPlace | undefined> {
    this.useTransaction(undefined);
    try {
      if (token !== undefined && transaction.hasWrites) {
        transaction.atCommit((tx) => void rememberDone(tx, token), TOKEN_ROWS_BYTES);
      }
      return await transaction.commit(through);
    } catch (error) {
      transaction.rollback();
      if (!isCronosError(error, "CONFLICT")) throw error;
      this.#metrics.count("transactionConflicts");
      this.#failed = transaction.failed;
      this.#state.visibility.reveal();
      const { key } = error.details;
      if (typeof key !== "string") throw error;
      const { namespaceNames } = this.#state;
      const name = rowName(key, (id) => namespaceNames.get(id) ?? this.namespaces.pathOf(id));
      throw new CronosError("CONFLICT", `Modified by another transaction: ${name}`, {
        cause: error,
        details: { ...error.details, name, isOnlyRead: transaction.hasReadConflict },
      });
    }
  }

  /**
   * What became of the transaction with this token. One that was not done never will be from now
   * on, even if its COMMIT is still on its way.
   */
  async outcomeOf(token: Key): Promise<CommitOutcome> {
    const shard = this.#shard;
    // Reading first: this also works when nothing can be written.
    const known = findOutcome(shard.current, token, shard.now);
    return known ?? (await shard.execute((tx) => settleOutcome(tx, token)));
  }

  /** Ends the transaction without a trace. What it has read is answered when it is durable. */
  rollback(transaction: InteractiveTransaction): void {
    this.useTransaction(undefined);
    if (transaction.pending?.state === "pending") this.seeNewest();
    transaction.rollback();
  }

  /** Index of the newest record that the transaction, or a read outside of one, sees. */
  get readIndex(): number {
    return this.transaction?.readVersion ?? this.#shard.durableIndex;
  }

  /** The same as stamps have it. */
  get readVersion(): number {
    return this.#shard.stamps.versionOf(this.readIndex);
  }

  /** Whether reads of the transaction are left out of what commit() checks. */
  set snapshotReads(isOn: boolean) {
    if (this.transaction !== undefined) this.transaction.snapshotReads = isOn;
  }

  /**
   * What to wait for before watch(). What was written to the keys must be durable, so that reads
   * show it: otherwise EXEC would change what the client has not seen. After an EXEC that did
   * nothing because of others this one goes first.
   */
  watchable(keys: readonly Key[]): Promise<void> | undefined {
    if (!this.#watchFailed && !this.#watches.isInFlight(this.keys(), keys)) return undefined;
    return this.#keysSettled(keys);
  }

  async #keysSettled(keys: readonly Key[]): Promise<void> {
    if (this.#watchFailed) {
      this.#watchFailed = false;
      const turn = this.#shard.turns.take(
        this.#watches.footprint(this.keys(), keys),
        WATCH_IDLE_MS_MAX,
      );
      const { context } = this;
      await turn?.begun;
      if (context.isAbandoned) return turn?.end();
      this.#watchTurn = turn;
    }
    for (let n = 0; n < WATCH_WAITS_MAX && this.#watches.isInFlight(this.keys(), keys); n++) {
      await this.#shard.tipDurable().catch(() => {});
    }
  }

  /** Watches keys from now on. */
  watch(keys: readonly Key[]): void {
    // With a write of these keys in flight, the reply and all reads before it wait for the tip.
    if (this.#watches.isInFlight(this.keys(), keys)) this.seeNewest();
    this.#watches.add(this.keys(), keys);
  }

  /** How many keys are watched. */
  get watchedCount(): number {
    return this.#watches.size;
  }

  /** Something watched was written since. */
  watchedChanged(): boolean {
    // The session's namespace may be gone, and need not be theirs.
    const at = { now: this.#clock.now(), watcher: this.#keys.watcher };
    const hasChanged = this.#watches.size > 0 && this.#watches.haveChanged(at);
    if (hasChanged) this.#metrics.count("watchConflicts");
    this.#watchFailed = hasChanged;
    return hasChanged;
  }

  unwatch(): void {
    this.#watches.clear();
    this.#watchTurn?.end();
    this.#watchTurn = undefined;
  }

  room(): Promise<void> | undefined {
    return this.#context.room();
  }

  settled(): Promise<void> | undefined {
    return this.#state.visibility.settled();
  }

  /** Rolls back the transaction and leaves the namespace. The session can be used again. */
  reset(): void {
    this.#state.resets++;
    this.#failed = undefined;
    this.#watchFailed = false;
    this.transaction?.rollback();
    this.unwatch();
    this.assumed = undefined;
    this.#namespace = new NamespaceLookup(this.#state, globalNamespace.name);
    this.useTransaction(undefined);
  }

  /**
   * Resets the session for good. A command that was still waiting to start can no longer write,
   * because it would do so outside of its transaction and namespace.
   */
  close(): void {
    this.#isClosed = true;
    this.reset();
  }
}
