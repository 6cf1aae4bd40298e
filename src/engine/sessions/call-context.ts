/**
 * Where one call reads and writes: a namespace, and either one transaction or autocommit. A
 * protocol takes the context from its session when the call starts. Code that can yield to the
 * event loop or wait for another shard receives the context and not the session.
 *
 * Invariant: a context never changes. If its transaction ends while the call is waiting, each
 * further step throws the reason. No step is committed alone, joins the session's next transaction,
 * or runs in the namespace that the session has entered since.
 */
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";
import type { PendingWrites } from "../../shard/batch.ts";
import type { InteractiveTransaction, MultiStepSavepoint } from "../../shard/interactive.ts";
import { isInternalError } from "../../shard/operation.ts";
import { writerKindOfRequest } from "../../shard/shard-storage.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../common/session-namespace.ts";
import type { NamespacesService } from "../keys/namespaces-service.ts";
import type { InterruptibleOperationTracker } from "./interruptions.ts";
import { CachedNamespaceResolver } from "./cached-namespace-resolver.ts";
import type { SessionState } from "./session-state.ts";

/** The error codes that can reveal data which the failed operation has read. */
const dataRevealingErrorCodes: ReadonlySet<ErrorCode> = new Set([
  "ALREADY_EXISTS",
  "NOT_FOUND",
  "INVALID_ARGUMENT",
  "OUT_OF_RANGE",
]);

export interface DurableSnapshot {
  readonly view: Snapshot;
  /** The last log record that the view contains. */
  readonly index: number;
}

export interface SessionCallContextOptions {
  readonly namespace: CachedNamespaceResolver;
  readonly transaction: InteractiveTransaction | undefined;
  readonly snapshot?: DurableSnapshot;
  /** The savepoint that covers all writes of the call. */
  readonly statement?: MultiStepSavepoint;
  /** See SessionCallContext.requiresNamespace. */
  readonly requiresNamespace?: boolean;
  /** The value of SessionState.resets when the call started. */
  readonly resets: number;
  /** The call started after its session was closed, so it must not write. */
  readonly isClosed: boolean;
}

export class SessionCallContext {
  /** The call's transaction, which may have ended. If undefined, each write commits by itself. */
  readonly transaction: InteractiveTransaction | undefined;
  /** The sequence whose calls on a bucket keep their order (documents/bucket-call-order.ts). */
  readonly sequence: string | undefined;
  readonly #state: SessionState;
  readonly #binding: SessionCallContextOptions;
  /** The last result of inNamespace(), so that a loop resolves its namespace only once. */
  #sibling: SessionCallContext | undefined;

  constructor(state: SessionState, binding: SessionCallContextOptions, sequence?: string) {
    this.sequence = sequence;
    this.transaction = binding.transaction;
    this.#state = state;
    this.#binding = binding;
  }

  /** Throws NOT_FOUND if the namespace does not exist, or was moved or removed. */
  get namespace(): SessionNamespace {
    return this.#binding.namespace.resolve(this.transaction);
  }

  /** The name of the namespace, whether or not it exists. */
  get namespaceName(): string {
    return this.#binding.namespace.name;
  }

  /** The context for a part of the call that uses another namespace, which need not exist. */
  inNamespace(name: string): SessionCallContext {
    if (name === this.namespaceName) return this;
    if (this.#sibling?.namespaceName === name) return this.#sibling;
    const namespace = new CachedNamespaceResolver(this.#state, name);
    const binding = { ...this.#binding, namespace, requiresNamespace: false };
    return (this.#sibling = new SessionCallContext(this.#state, binding));
  }

  /**
   * Whether the call fails with NOT_FOUND without its namespace, as the library's calls do. Otherwise
   * a write of documents creates the namespace, as in MongoDB.
   */
  get requiresNamespace(): boolean {
    return this.#binding.requiresNamespace === true;
  }

  requiringNamespace(requiresNamespace = true): SessionCallContext {
    if (requiresNamespace === this.requiresNamespace) return this;
    return new SessionCallContext(this.#state, { ...this.#binding, requiresNamespace });
  }

  /** The context for a call that another process has forwarded as a part of this transaction. */
  inTransaction(transaction: InteractiveTransaction): SessionCallContext {
    return new SessionCallContext(this.#state, { ...this.#binding, transaction });
  }

  /** A new context for one call of a sequence. Contexts derived from it have no sequence. */
  inSequence(sequence: string): SessionCallContext {
    return new SessionCallContext(this.#state, this.#binding, sequence);
  }

  /** The context for a read of an earlier durable state. The caller releases the snapshot. */
  atSnapshot(snapshot: DurableSnapshot): SessionCallContext {
    return new SessionCallContext(this.#state, { ...this.#binding, snapshot });
  }

  /** Whether view() always returns the snapshot that was given to atSnapshot(). */
  get hasSnapshot(): boolean {
    return this.#binding.snapshot !== undefined;
  }

  /** Releases the snapshot of atSnapshot() early, when the call has read all that it needs. */
  releaseSnapshot(): void {
    this.#binding.snapshot?.view.release();
  }

  /** Whether the call reads a snapshot that lacks this log record. */
  readsBefore(index: number): boolean {
    return (this.#binding.snapshot?.index ?? index) < index;
  }

  /** The namespace service. Changes to the namespace tree must be made inside writeApart(). */
  get namespaces(): NamespacesService {
    return this.#state.namespaces;
  }

  get interruptions(): InterruptibleOperationTracker {
    return this.#state.interruptions;
  }

  /** The same object for all calls of a session, for use as a map key. */
  get sessionKey(): object {
    return this.#state;
  }

  /** Whether the client has disconnected or reset its session since the call started. */
  get isAbandoned(): boolean {
    return this.#binding.resets !== this.#state.resets;
  }

  /** Whether atomically() is running, in which case the call must not yield to the event loop. */
  get isAtomic(): boolean {
    return this.#state.operation !== undefined;
  }

  /** Whether a long read may continue in later time slices. */
  get mayPauseReads(): boolean {
    return (!this.isAtomic || this.#state.readsReplica) && !this.hasSnapshot;
  }

  /** Whether each write is committed by itself. */
  get isAutocommit(): boolean {
    return this.transaction === undefined && this.#state.operation === undefined;
  }

  /**
   * If the call's transaction has ended, throws the error that says why. Reads and writes already
   * check this.
   */
  throwIfEnded(): void {
    const reason = this.transaction?.endedBy;
    if (reason !== undefined) throw reason;
  }

  /** The state that the call sees. It is valid only in this tick of the event loop. */
  view(): ReadView {
    const { operation, visibility } = this.#state;
    return operation ?? this.transaction ?? this.#binding.snapshot?.view ?? visibility.view();
  }

  /** Returns a snapshot of what view() returns in autocommit. The caller releases it. */
  snapshotOfView(): Snapshot {
    const { readsReplica, shard, visibility } = this.#state;
    return readsReplica ? shard.snapshot(true) : visibility.snapshot();
  }

  /** Throws if the shard has closed or may have another leader, so that a long read must end. */
  throwIfNotReadable(): void {
    if (!this.#state.readsReplica) void this.#state.shard.current;
  }

  /**
   * Runs an operation in the transaction, or at once as a transaction of its own. If it throws, it
   * is undone, and the rest of the transaction is kept. Throws READ_ONLY, DISK_FULL, OVERLOADED or
   * TOO_LARGE as Shard.run() does.
   */
  write<T>(operation: (tx: Transaction) => T): T {
    this.completePausedReads();
    const transaction = this.#state.operation ?? this.transaction;
    if (transaction === undefined) return this.#commitAlone(operation);
    const { statement } = this.#binding;
    const run = (): T => operation(transaction);
    return statement
      ? statement.write(() => transaction.savepoint(run))
      : transaction.savepoint(run);
  }

  /**
   * Runs calls of the transaction that may pause, and undoes all their writes on this shard if `work`
   * fails. The transaction's later calls must wait for it.
   */
  async asOneStatement<T>(work: (context: SessionCallContext) => T | Promise<T>): Promise<T> {
    const transaction = must(this.transaction);
    const savepoint = this.longSavepoint();
    try {
      return await work(this.inStatement(savepoint));
    } catch (error) {
      if (isInternalError(error)) transaction.end(toCronosError(error));
      savepoint.undo(error);
      throw error;
    }
  }

  /** The context for calls whose writes are steps of this savepoint. */
  inStatement(statement: MultiStepSavepoint): SessionCallContext {
    return new SessionCallContext(this.#state, { ...this.#binding, statement });
  }

  longSavepoint(): MultiStepSavepoint {
    return this.#binding.statement?.nested() ?? must(this.transaction).longSavepoint();
  }

  completePausedReads(): void {
    const { pausedReads } = this.#state;
    if (pausedReads !== undefined) for (const complete of pausedReads) complete();
  }

  /** Calls `complete` before each write() of the session, until the returned function is called. */
  beforeWrite(complete: () => void): () => void {
    const reads = (this.#state.pausedReads ??= new Set());
    reads.add(complete);
    return () => void reads.delete(complete);
  }

  /** Writes data that interactive transactions do not cover, such as the namespace tree. */
  writeApart<T>(operation: (tx: Transaction) => T): T {
    return this.isAtomic ? this.write(operation) : this.#commitAlone(operation);
  }

  /**
   * Runs an operation whose result the transaction does not need. In a transaction it runs at
   * commit, where it causes no conflict, and undefined is returned. `heldBytes` estimates its size.
   */
  writeAtCommit<T>(operation: (tx: Transaction) => T, heldBytes?: number): T | undefined {
    if (this.transaction === undefined) return this.write(operation);
    this.transaction.atCommit((tx) => void operation(tx), heldBytes);
    return undefined;
  }

  /** Makes everything that `run` reads and writes through the session one operation. */
  atomically<T>(run: () => T): T {
    return this.write((tx) => this.within(tx, run));
  }

  /** Like atomically(), in an operation that is already running, such as db.transact(). */
  within<T>(tx: Transaction, run: () => T): T {
    const state = this.#state;
    const outer = state.operation;
    state.operation = tx;
    try {
      return run();
    } finally {
      state.operation = outer;
    }
  }

  /** Works like within() for a stale read. `tx` reads the durable state, and is never applied. */
  withinReplica<T>(tx: Transaction, read: () => T): T {
    this.#state.readsReplica = true;
    return this.within(tx, read);
  }

  /** Returns a promise to await before the next write() if the shard is applying backpressure. */
  room(keysNamespace?: string): Promise<void> | undefined {
    return this.transaction === undefined ? this.#state.shard.room(keysNamespace) : undefined;
  }

  /**
   * Works like room() for a request of this size. Other writers overtake a large one while storage
   * is behind, so the caller must delay the later requests of its own client.
   */
  roomForRequest(bytes: number, keysNamespace?: string): Promise<void> | undefined {
    const isBulk = writerKindOfRequest(bytes) === "bulk" && this.transaction === undefined;
    const bulk = isBulk ? this.#state.shard.backpressure("bulk") : undefined;
    return bulk?.then(() => this.room(keysNamespace)) ?? this.room(keysNamespace);
  }

  /** Returns a promise to await before a write that does not declare its rows (row-reservations.ts). */
  whenNamespaceFree(): Promise<void> | undefined {
    const { reservations } = this.#state.shard;
    return this.isAutocommit ? reservations.whenNamespaceFree(this.namespace.id) : undefined;
  }

  /** Like room(), for a write of events, which does not wait for the expiry of other data. */
  roomForEvents(): Promise<void> | undefined {
    return this.transaction === undefined ? this.#state.shard.backpressure() : undefined;
  }

  /**
   * True if the reply must wait until the session's reads and writes are durable; see settled().
   */
  get pending(): boolean {
    return this.#state.visibility.pending;
  }

  /** The log record that settled() would wait for. */
  get awaited(): PendingWrites | undefined {
    return this.#state.visibility.awaited;
  }

  /** Makes all writes so far visible to the session. See ReplyDurabilityTracker.seeNewest(). */
  seeNewest(): void {
    this.#state.visibility.seeNewest();
  }

  /**
   * Waits until the session's reads and writes are durable. See ReplyDurabilityTracker.settled().
   */
  settled(): Promise<void> | undefined {
    return this.#state.visibility.settled();
  }

  #commitAlone<T>(operation: (tx: Transaction) => T): T {
    if (this.#binding.isClosed) throw connectionClosedError();
    const { shard, visibility, scriptTime } = this.#state;
    try {
      const result = shard.run(operation, { mayRead: scriptTime !== undefined });
      visibility.wrote();
      return result;
    } catch (error) {
      // Switch to the newest state: an error such as "duplicate key" reveals another client's
      // write, which the next read must find.
      if (isCronosError(error) && dataRevealingErrorCodes.has(error.code)) visibility.seeNewest();
      throw error;
    }
  }
}

export function connectionClosedError(): CronosError {
  return new CronosError("CLOSED", "The connection was closed");
}
