/**
 * The state of one client, whatever its protocol: its namespace, its open transaction, and the keys
 * that it watches.
 *
 * Reads and writes go through a SessionCallContext. An asynchronous call takes `context` once, when
 * it starts. Synchronous calls can use the methods of the same names here, which delegate to it.
 */
import { must } from "../../base/assert.ts";
import type { WallTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import { descendantNamespacePaths } from "../../models/namespaces/namespaces.ts";
import { ZMapKeyspace } from "../../models/zmap/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { Random } from "../../ports/random.ts";
import type { PendingWrites } from "../../shard/batch.ts";
import type { CommitPosition, CommitRunner } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Shard } from "../../shard/shard.ts";
import type { OperationObserver, Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { requireLiveNamespace } from "../keys/expected-namespace.ts";
import type { ExpectedNamespaceResolution } from "../keys/expected-namespace.ts";
import type { KeyWaiterRegistry } from "../keys/key-waiter-registry.ts";
import type { SharedKeyspaceServices } from "../keys/shared-keyspace-services.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { WarningThrottle } from "../common/warning-throttle.ts";
import { SessionKeyContext } from "../keys/session-keys.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import { SessionCallContext } from "./call-context.ts";
import { CachedNamespaceResolver } from "./cached-namespace-resolver.ts";
import { SessionState } from "./session-state.ts";
import { SessionTransactionManager } from "./session-transactions.ts";
import { SessionWatchedKeys } from "./session-watches.ts";
import type { ZMapWatch, ZMapWatchRegistry } from "../keys/zmap-watch-registry.ts";
import type { SlicedKeyWriter } from "../keys/sliced-key-writer.ts";

const LOCAL_OWNER = "A session";

const FROZEN_TTL_ORIGIN_MS = 1_000;

/** The engine services that a session depends on. */
export interface SessionDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly keys: SharedKeyspaceServices;
  readonly namespaces: NamespacesService;
  readonly zmapWatches: ZMapWatchRegistry;
  readonly metrics: EngineMetrics;
  readonly warnings: WarningThrottle;
}

/** Begins and ends a session's transactions: the session itself, or a cross-shard coordinator. */
export type TransactionControl = Pick<Session, "begin" | "commit" | "rollback" | "outcomeOf">;

export class Session {
  readonly #state: SessionState;
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #keys: SessionKeyContext;
  /** The namespace service. Changes to the namespace tree must be made inside writeApart(). */
  readonly namespaces: NamespacesService;
  readonly #zmapWatches: ZMapWatchRegistry;
  readonly #metrics: EngineMetrics;
  /** A description of the session's client, for log messages. */
  owner = LOCAL_OWNER;
  /** Set with several shards. Throws unless the namespace's ordered map is on this shard. */
  checkMap: ((namespaceId: number) => void) | undefined;
  /** The memory limit of the transactions that begin from now on, instead of the default. */
  transactionBytesMax: number | undefined;
  #namespace: CachedNamespaceResolver;
  #context: SessionCallContext;
  #isClosed = false;
  #zmap = new ZMapKeyspace(globalNamespace.id);
  readonly #transactions: SessionTransactionManager;
  readonly #watches: SessionWatchedKeys;
  #random: Random | undefined;

  constructor(host: SessionDependencies) {
    const { shard, clock, keys, namespaces, zmapWatches, metrics } = host;
    this.#metrics = metrics;
    this.#zmapWatches = zmapWatches;
    this.#shard = shard;
    this.#watches = new SessionWatchedKeys(shard);
    this.#clock = clock;
    this.namespaces = namespaces;
    this.#keys = new SessionKeyContext(keys, globalNamespace);
    this.#state = new SessionState(shard, namespaces);
    this.#transactions = new SessionTransactionManager(host, this, this.#state);
    this.#namespace = new CachedNamespaceResolver(this.#state, globalNamespace.name);
    this.#context = this.#contextFor(undefined);
  }

  /** Whether the client is in another process. Only such clients are given a description. */
  get isRemote(): boolean {
    return this.owner !== LOCAL_OWNER;
  }

  /** The context for a call that starts now. */
  get context(): SessionCallContext {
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

  #contextFor(transaction: InteractiveTransaction | undefined): SessionCallContext {
    return new SessionCallContext(this.#state, {
      namespace: this.#namespace,
      transaction,
      resets: this.#state.resets,
      isClosed: this.#isClosed,
    });
  }

  /** The namespace to use instead of a local lookup. See SessionState.assumed. */
  get assumed(): ExpectedNamespaceResolution | undefined {
    return this.#state.assumed;
  }

  set assumed(namespace: ExpectedNamespaceResolution | undefined) {
    this.#state.assumed = namespace;
  }

  get assumedPaths(): Map<number, string> {
    return this.#state.assumedPaths;
  }

  get namespace(): SessionNamespace {
    return this.#context.namespace;
  }

  /** The name of the current namespace, even if it no longer exists. */
  get namespaceName(): string {
    return this.#namespace.name;
  }

  /** Switches to a namespace. Throws NOT_FOUND, or INVALID_ARGUMENT for a malformed name. */
  useNamespace(name: string): void {
    this.#namespace = CachedNamespaceResolver.existing(this.#state, name);
    this.#context = this.#contextFor(this.transaction);
  }

  /** Looks up a namespace without switching to it. Throws the same errors as useNamespace(). */
  findNamespace(name: string): SessionNamespace {
    if (this.assumed?.name === name) return requireLiveNamespace(this.assumed);
    return this.namespaces.find(this.#shard.tip, name);
  }

  /** Like useNamespace(), but resolves the name lazily, so the namespace need not exist yet. */
  enterNamespace(name: string): void {
    this.#namespace = new CachedNamespaceResolver(this.#state, name);
    this.#context = this.#contextFor(this.transaction);
  }

  /** Returns the full names of a namespace's descendants, in the newest state. */
  namespacesBelow(path: string): Iterable<string> {
    return descendantNamespacePaths(this.#state.newestView(), path);
  }

  /** The row range of the current namespace's ordered map. */
  get zmap(): ZMapKeyspace {
    const { id } = this.namespace;
    this.checkMap?.(id);
    if (this.#zmap.namespaceId !== id) this.#zmap = new ZMapKeyspace(id);
    return this.#zmap;
  }

  /**
   * Returns the key context for the current namespace and time. It is valid until the next call.
   */
  keys(): SessionKeyContext {
    this.#keys.move(this.namespace, this.now);
    return this.#keys;
  }

  get waiters(): KeyWaiterRegistry {
    return this.#keys.watcher.waiters;
  }

  get slicedWriter(): SlicedKeyWriter {
    return this.#keys.watcher.slicedWriter;
  }

  get sliceClock(): Clock {
    return this.#keys.watcher.sliceClock;
  }

  /** The identity of the object that keys() returns, used to recognize this session's writes. */
  get keysContext(): object {
    return this.#keys;
  }

  /** The wall-clock time that expiry is compared with. It is frozen while a script runs. */
  get now(): WallTimeMs {
    return this.#state.scriptTime ?? this.#clock.now();
  }

  /**
   * Returns the time from which a TTL counts, given the command's `now`. In a long script it is the
   * real time, as in Redis 7.0: a lock that the script takes would otherwise have expired already.
   */
  ttlOrigin(now: number): number {
    const actual = this.isInScript ? this.#clock.now() : now;
    return actual - now < FROZEN_TTL_ORIGIN_MS ? now : actual;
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

  get awaited(): PendingWrites | undefined {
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
   * Like atomically(), but freezes the time so that no key expires, and restores the namespace
   * afterwards. It also works on a read-only shard, as long as it does not write.
   */
  asScript<T>(run: () => T, observer: OperationObserver): T {
    const { name } = this.#namespace;
    this.#state.scriptTime = this.#clock.now();
    try {
      return this.write((tx) => {
        const atomic = (): T => this.within(tx, run);
        return tx.observed === undefined ? atomic() : tx.observed(observer, atomic);
      });
    } finally {
      this.#state.scriptTime = undefined;
      if (this.#namespace.name !== name) this.enterNamespace(name);
    }
  }

  /**
   * Runs `run` inside `tx` with a fixed time and random source, so that it can be repeated. The
   * session's open transaction is not affected.
   */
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
   * Starts watching an ordered-map key. The session's reads must already be durable; see settled().
   */
  watchZMap(key: Key): ZMapWatch {
    const watch = this.#zmapWatches.watch(this.zmap.row(key));
    return this.namespaces.bindWatch(this.#namespace.name, watch);
  }

  /**
   * Begins a transaction. A returned promise must be awaited; see
   * SessionTransactionManager.begin().
   */
  begin(isExclusive = false): Promise<void> | undefined {
    return this.#transactions.begin(isExclusive);
  }

  /** Like begin(), for one shard's part of a transaction, with its conflicts on all shards. */
  beginBranch(isExclusive = false, conflicts?: number): Promise<void> | undefined {
    return this.#transactions.begin(isExclusive, conflicts);
  }

  beginWithoutPriority(): InteractiveTransaction {
    this.#transactions.forgetConflict();
    void this.#transactions.begin(false);
    return must(this.transaction);
  }

  /** See SessionTransactionManager.checkReads(). */
  checkReads(transaction: InteractiveTransaction): void {
    this.#transactions.checkReads(transaction);
  }

  /** See Shard.memoryRetryTurn(). */
  memoryRetryTurn(): Promise<void> {
    return this.#shard.memoryRetryTurn();
  }

  commit(
    transaction: InteractiveTransaction,
    token?: Key,
    through?: CommitRunner,
  ): Promise<CommitPosition | undefined> {
    return this.#transactions.commit(transaction, token, through);
  }

  /** See SessionTransactionManager.keepWithToken(). */
  keepWithToken(transaction: InteractiveTransaction, receipt: Uint8Array): void {
    this.#transactions.keepWithToken(transaction, receipt);
  }

  receiptOf(transaction: InteractiveTransaction): Uint8Array | undefined {
    return this.#transactions.receiptOf(transaction);
  }

  outcomeOf(token: Key): Promise<CommitOutcome> {
    return this.#transactions.outcomeOf(token);
  }

  rollback(transaction: InteractiveTransaction): void {
    this.#transactions.rollback(transaction);
  }

  /** Index of the newest record that the transaction, or a read outside of one, sees. */
  get readIndex(): number {
    return this.transaction?.readVersion ?? this.#shard.durableIndex;
  }

  /** `readIndex`, converted to the version number used in commit stamps. */
  get readVersion(): number {
    return this.#shard.stamps.versionOf(this.readIndex);
  }

  /** If true, the transaction's reads are excluded from the conflict check at commit. */
  set snapshotReads(isOn: boolean) {
    if (this.transaction !== undefined) this.transaction.snapshotReads = isOn;
  }

  /** Returns a promise to await before watch(), if needed. See SessionWatchedKeys.prepare(). */
  watchable(keys: readonly Key[]): Promise<void> | undefined {
    return this.#watches.prepare(this, keys);
  }

  /** Starts watching the keys. */
  watch(keys: readonly Key[]): void {
    // If a write to these keys is in flight, read the newest state and delay the reply until it is
    // durable.
    if (this.#watches.isInFlight(this.keys(), keys)) this.seeNewest();
    this.#watches.add(this.keys(), keys);
  }

  /** Replaces watchable() and watch() for many keys. */
  watchInSlices(keys: readonly Key[]): Promise<void> {
    return this.#watches.addInSlices(this, keys, schedulerOf(this.#clock).join());
  }

  /** How many keys are watched. */
  get watchedCount(): number {
    return this.#watches.size;
  }

  /** Returns true if a watched key has changed, and records the conflict. */
  watchedChanged(): boolean {
    // keys() is avoided: the current namespace may be removed, or differ from the watched keys'.
    const at = { now: this.#clock.now(), watcher: this.#keys.watcher };
    const hasChanged = this.#watches.checkConflict(at);
    if (hasChanged) this.#metrics.count("watchConflicts");
    return hasChanged;
  }

  unwatch(): void {
    this.#watches.clear();
  }

  get pauses(): Shard["pauses"] {
    return this.#shard.pauses;
  }

  /** Returns a promise to await before a write of keys. See Shard.room(). */
  room(namespace = this.namespaceName): Promise<void> | undefined {
    return this.#context.room(namespace);
  }

  settled(): Promise<void> | undefined {
    return this.#state.visibility.settled();
  }

  /** Rolls back the transaction and leaves the namespace. The session can be used again. */
  reset(): void {
    this.#state.resets++;
    this.#transactions.forgetConflict();
    this.transaction?.rollback();
    this.#watches.reset();
    this.assumed = undefined;
    this.#namespace = new CachedNamespaceResolver(this.#state, globalNamespace.name);
    this.useTransaction(undefined);
  }

  /**
   * Closes the session. A command that was still waiting to start can no longer write, because it
   * would do so outside of its transaction and namespace.
   */
  close(): void {
    this.#isClosed = true;
    this.reset();
  }
}
