/**
 * One conversation with the database, whatever the protocol: what it sees, where its writes go, and
 * what its answers must wait for.
 *
 * A session reads
 *   inside a transaction        the transaction: a snapshot plus its own writes
 *   with own writes in flight   the tip, which shows them; the answers then wait for the tip
 *   after a conflict            the same, until what was in the way is durable
 *   otherwise                   the durable state, which may be shown at once
 *
 * Invariant: whatever a session saw or wrote is durable once the promise of settled(), called after
 * it in the same turn, resolves. One promise serves any number of operations.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { WallTimeMs } from "../../base/ids.ts";
import type { Key } from "../../base/key.ts";
import { findOutcome, rememberDone, settleOutcome } from "../../models/commits/commit-tokens.ts";
import { TOKEN_ROWS_BYTES } from "../../models/commits/commit-tokens.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import { baseId, basePath } from "../../models/namespaces/databases.ts";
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
import { Interruptions } from "./interruptions.ts";
import { SessionWatches } from "./session-watches.ts";
import type { ZMapWatch, ZMapWatches } from "../keys/zmap-watches.ts";

/** How often WATCH waits for what others write to its keys before it takes them as they are. */
const WATCH_WAITS_MAX = 3;
/** A turn after a WATCH that failed ends after so long without a command: others wait for it. */
const WATCH_IDLE_MS_MAX = 100;

/** Errors of an operation that can depend on what it has read. */
const revealing: ReadonlySet<ErrorCode> = new Set([
  "ALREADY_EXISTS",
  "NOT_FOUND",
  "INVALID_ARGUMENT",
  "OUT_OF_RANGE",
]);

/** Of a namespace that was not looked up yet. */
const UNKNOWN_ID = -1;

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
  readonly interruptions = new Interruptions();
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
  /** With several shards: counts in the place of the tree. */
  assumed: AssumedNamespace | undefined;
  /** Of those that the transaction has worked in, by id. */
  readonly assumedPaths = new Map<number, string>();
  #namespace: SessionNamespace = globalNamespace;
  /** What was known about namespaces, and the transaction, when it was last looked up. */
  #namespaceVersion = 0;
  #namespaceCheckedIn: InteractiveTransaction | undefined;
  /** Names of those that the transaction has worked in. */
  readonly #namespaceNames = new Map<number, string>();
  #zmap = new ZSpace(globalNamespace.id);
  /**
   * While it is set, reads and writes go there, also when it has ended automatically: they throw
   * why, so that nothing which was meant to be part of it happens alone.
   */
  transaction: InteractiveTransaction | undefined;
  /** What the last transaction read and wrote, if it failed because of others. */
  #failed: Footprint | undefined;
  /** The last EXEC did nothing because of others. */
  #watchFailed = false;
  #watchTurn: Turn | undefined;
  #resets = 0;
  readonly #watches: SessionWatches;
  #inside: Transaction | undefined;
  #frozenTime: WallTimeMs | undefined;
  #random: Random | undefined;
  #waiting: Pending | undefined;
  /** settled() has returned the promise of `#waiting`: it reports a loss. */
  #told = false;
  /** What a transaction that failed has shown: later reads must not show less. */
  #shown: Pending | undefined;

  constructor(host: SessionHost) {
    const { shard, clock, keys, namespaces, zmapWatches, metrics } = host;
    this.#metrics = metrics;
    this.#warnings = host.warnings;
    this.#zmapWatches = zmapWatches;
    this.#shard = shard;
    this.#watches = new SessionWatches(shard);
    this.#clock = clock;
    this.namespaces = namespaces;
    this.#keys = new SessionKeys(keys, this.#namespace);
  }

  /**
   * Where the session works now. Throws NOT_FOUND when the namespace was moved or removed
   * meanwhile.
   */
  get namespace(): SessionNamespace {
    if (this.#namespace === globalNamespace) return globalNamespace;
    if (this.assumed?.name === this.#namespace.name) {
      const live = liveNamespace(this.assumed);
      this.assumedPaths.set(baseId(live.id), basePath(live.name));
      return live;
    }
    this.#checkNamespace();
    return this.#namespace;
  }

  /** The name of the namespace that is used, even if it no longer exists. */
  get namespaceName(): string {
    return this.#namespace.name;
  }

  /** Works in this namespace from now on. Throws NOT_FOUND and INVALID_ARGUMENT. */
  useNamespace(name: string): void {
    this.#namespace = this.namespaces.find(this.#newestView(), name);
    this.#namespaceVersion = this.#knownVersion;
    this.#namespaceCheckedIn = undefined;
  }

  /** Throws as useNamespace() does. */
  findNamespace(name: string): SessionNamespace {
    if (this.assumed?.name === name) return liveNamespace(this.assumed);
    return this.namespaces.find(this.#shard.tip, name);
  }

  /** As useNamespace(), but it is looked up when it is needed: it may be made later. */
  enterNamespace(name: string): void {
    if (name === globalNamespace.name) this.#namespace = globalNamespace;
    else this.#namespace = { id: UNKNOWN_ID, name };
    this.#namespaceVersion = 0;
    this.#namespaceCheckedIn = undefined;
  }

  /** Full names of the namespaces below one, as they are now. */
  namespacesBelow(path: string): Iterable<string> {
    return namespacesBelow(this.#newestView(), path);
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
    return this.#frozenTime ?? this.#clock.now();
  }

  get random(): Random {
    return this.#random ?? this.#keys.watcher.random;
  }

  /** The state that the session sees now. Read it within this turn of the event loop. */
  view(): ReadView {
    return this.#inside ?? this.transaction ?? this.#viewApart();
  }

  #viewApart(): ReadView {
    const seesTip = this.#waiting?.state === "pending" || this.#shown?.state === "pending";
    if (!seesTip) return this.#shard.current;
    this.#waitForTip();
    return this.#shard.tip;
  }

  /**
   * The newest state, with the writes of all sessions: what follows from it waits until it is
   * durable.
   */
  #newestView(): ReadView {
    if (this.#inside !== undefined) return this.#inside;
    this.#waitForTip();
    return this.#shard.tip;
  }

  /** Something that the session saw or wrote is not durable yet, or was lost and not reported. */
  get pending(): boolean {
    const waiting = this.#waiting;
    if (waiting === undefined) return false;
    return waiting.state === "pending" || (waiting.state === "lost" && !this.#told);
  }

  /** What others have written until now is seen from now on, and answers wait for it. */
  seeNewest(): void {
    this.#waitForTip();
  }

  /** Runs an operation that only reads. */
  read<T>(operation: (view: ReadView) => T): T {
    return operation(this.view());
  }

  /**
   * Runs an operation in the transaction, or at once as a transaction of its own. A throw undoes
   * it, and nothing else of the transaction.
   * Throws READ_ONLY, DISK_FULL, OVERLOADED or TOO_LARGE as Shard.run() does.
   */
  write<T>(operation: (tx: Transaction) => T): T {
    const transaction = this.#inside ?? this.transaction;
    if (transaction !== undefined) return transaction.savepoint(() => operation(transaction));
    return this.#run(operation);
  }

  #run<T>(operation: (tx: Transaction) => T): T {
    try {
      const result = this.#shard.run(operation, { mayRead: this.#frozenTime !== undefined });
      this.#waitForTip();
      return result;
    } catch (error) {
      // "Duplicate key" reveals another's write: the client's next read must find it.
      if (isCronosError(error) && revealing.has(error.code)) this.#waitForTip();
      throw error;
    }
  }

  /** Reads what is not part of an open transaction, such as the tree of namespaces. */
  readApart<T>(operation: (view: ReadView) => T): T {
    return operation(this.#inside ?? this.#viewApart());
  }

  /** Writes it: at once, unless atomically() is running, whatever transaction is open. */
  writeApart<T>(operation: (tx: Transaction) => T): T {
    const inside = this.#inside;
    if (inside !== undefined) return inside.savepoint(() => operation(inside));
    return this.#run(operation);
  }

  /** Whether atomically() is running. */
  get isAtomic(): boolean {
    return this.#inside !== undefined;
  }

  get isInScript(): boolean {
    return this.#frozenTime !== undefined;
  }

  /** Everything that `run` reads and writes through this session is one operation. */
  atomically<T>(run: () => T): T {
    return this.write((tx) => this.within(tx, run));
  }

  /** The same, but no key expires, the namespace is restored, and a read-only shard can read. */
  asScript<T>(run: () => T): T {
    const { name } = this.#namespace;
    this.#frozenTime = this.#clock.now();
    try {
      return this.atomically(run);
    } finally {
      this.#frozenTime = undefined;
      if (this.#namespace.name !== name) this.enterNamespace(name);
    }
  }

  /** The same in an operation that is running already, such as the function of db.transact(). */
  within<T>(tx: Transaction, run: () => T): T {
    const outer = this.#inside;
    this.#inside = tx;
    try {
      return run();
    } finally {
      this.#inside = outer;
    }
  }

  /** As within(), for a run that can be repeated: nothing of it reaches the open transaction. */
  asTrial<T>(tx: Transaction, fixed: Pick<Session, "now" | "random">, run: () => T): T {
    const { transaction } = this;
    [this.transaction, this.#frozenTime, this.#random] = [undefined, fixed.now, fixed.random];
    try {
      return this.within(tx, run);
    } finally {
      [this.transaction, this.#frozenTime, this.#random] = [transaction, undefined, undefined];
    }
  }

  /**
   * Runs an operation that needs nothing of what it changes to be read in the transaction: at
   * commit, where it causes no conflict, and undefined is returned; without a transaction at once.
   * `heldBytes` is about what it will write.
   */
  blindly<T>(operation: (tx: Transaction) => T, heldBytes?: number): T | undefined {
    const { transaction } = this;
    if (transaction === undefined) return this.write(operation);
    transaction.atCommit((tx) => void operation(tx), heldBytes);
    return undefined;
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
    this.#namespaceNames.clear();
    const failed = isExclusive ? everything : this.#failed;
    this.#failed = undefined;
    const turn = failed === undefined ? undefined : this.#shard.turns.take(failed);
    if (isExclusive && turn !== undefined) turn.onOverdue = (ms) => this.#heldTooLong(ms);
    if (turn !== undefined) return this.#beginInTurn(turn);
    if (isExclusive) {
      throw new CronosError("OVERLOADED", "Transaction cannot be exclusive: too many are waiting");
    }
    this.transaction = this.#shard.begin({ onTimeout: this.#tellTimeout });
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
    const resets = this.#resets;
    await turn.begun;
    // Writers that waited for space come first.
    await new Promise<void>((resolve) => this.#clock.soon(resolve));
    try {
      // Otherwise the transaction of a client that has gone would stay open.
      if (resets !== this.#resets) turn.end();
      else this.transaction = this.#shard.begin({ turn, onTimeout: this.#tellTimeout });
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
    this.transaction = undefined;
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
      this.#keepShowing(this.#shard.pending);
      const { key } = error.details;
      if (typeof key !== "string") throw error;
      const name = rowName(key, (id) => this.#namespaceNames.get(id) ?? this.namespaces.pathOf(id));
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
    this.transaction = undefined;
    if (transaction.pending?.state === "pending") this.#waitForTip();
    transaction.rollback();
  }

  #keepShowing(pending: Pending | undefined): void {
    this.#shown = pending;
    const forget = (): void => {
      if (this.#shown === pending) this.#shown = undefined;
    };
    pending?.settled.then(forget, forget);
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
      const resets = this.#resets;
      await turn?.begun;
      if (resets !== this.#resets) return turn?.end();
      this.#watchTurn = turn;
    }
    for (let n = 0; n < WATCH_WAITS_MAX && this.#watches.isInFlight(this.keys(), keys); n++) {
      await this.#shard.tipDurable().catch(() => {});
    }
  }

  /** Watches keys from now on. */
  watch(keys: readonly Key[]): void {
    // With a write of these keys in flight, the reply and all reads before it wait for the tip.
    if (this.#watches.isInFlight(this.keys(), keys)) this.#waitForTip();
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

  /** What to wait for before the next write() when the log or the tree cannot keep up. */
  room(): Promise<void> | undefined {
    return this.transaction === undefined ? this.#shard.room() : undefined;
  }

  /**
   * What answers given now must wait for: resolves when all that the session saw and wrote is
   * durable, rejects when some of it was lost. Undefined: nothing is in flight.
   */
  settled(): Promise<void> | undefined {
    const waiting = this.#waiting;
    if (waiting === undefined) return undefined;
    if (!this.pending) {
      this.#waiting = undefined;
      return undefined;
    }
    this.#told = true;
    return waiting.settled;
  }

  /** How often it was reset: what was begun before is not wanted any more. */
  get resets(): number {
    return this.#resets;
  }

  /** Rolls back what is open and forgets the namespace. The session can be used again. */
  reset(): void {
    this.#resets++;
    this.#failed = undefined;
    this.#watchFailed = false;
    this.transaction?.rollback();
    this.transaction = undefined;
    this.unwatch();
    this.assumed = undefined;
    this.#namespace = globalNamespace;
  }

  /** What is looked up in atomically() may be undone with it: it is looked up again later. */
  get #knownVersion(): number {
    return this.#inside === undefined ? this.namespaces.version : 0;
  }

  /** Looks it up again if namespaces have changed, and once for each transaction. */
  #checkNamespace(): void {
    const { version } = this.namespaces;
    if (version !== this.#namespaceVersion) {
      const found = this.namespaces.find(this.#newestView(), this.#namespace.name);
      if (found.id !== this.#namespace.id) this.#namespace = found;
      this.#namespaceVersion = this.#knownVersion;
    }
    const { transaction } = this;
    if (transaction === undefined || transaction === this.#namespaceCheckedIn) return;
    const { id, name } = this.#namespace;
    this.#namespaceNames.set(id, name);
    // Otherwise the write could come after a purge, and its rows would be orphaned.
    transaction.checkAtCommit((view) => this.namespaces.check(view, { id, name }));
    this.#namespaceCheckedIn = transaction;
  }

  #waitForTip(): void {
    const newest = this.#shard.pending;
    // A loss that was not reported stays: later answers depend on what was lost.
    if (newest === this.#waiting || this.#untoldLoss) return;
    this.#waiting = newest;
    this.#told = false;
  }

  get #untoldLoss(): boolean {
    return this.#waiting?.state === "lost" && !this.#told;
  }
}
