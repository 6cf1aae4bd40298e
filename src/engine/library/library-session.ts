/**
 * Exposes a session's interactive transaction through the library's operations, for async
 * transaction functions. Each operation has run by the time its call returns; the promise only
 * carries the result.
 *
 *   idle ── begin ──> open ── commit or rollback ──> idle
 *
 * Event operations are applied at commit, so their results are not known before then.
 */
import { must } from "../../base/assert.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { CronosError } from "../../base/errors.ts";
import { getOrCreate } from "../../base/maps.ts";
import type { Key } from "../../base/key.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { globalNamespace } from "../common/session-namespace.ts";
import type { DocumentService } from "../documents/document-service.ts";
import type { AnyEventInput } from "../events/events-api.ts";
import type { BucketCallExecutor } from "../documents/library/bucket-call-executor.ts";
import { BucketCallGuard } from "../documents/library/bucket-call-guard.ts";
import { LocalBucketCallExecutor } from "../documents/library/local-bucket-call-executor.ts";
import { isDocumentWriteCall } from "../operations/document-operations.ts";
import type { RemoteTransactionEvents } from "./async-transaction-api.ts";
import { createDeferredEventsApi } from "./deferred-events.ts";
import type { DeferredEventOperation, ReservedBatchOperation } from "./deferred-event-operation.ts";
import { hasDeferredSeries, writeSeriesAtCommit } from "./deferred-series.ts";
import type { SeriesWriteService, LineWriteRequest } from "../series/results/write-service.ts";
import type { KeyCallRunner } from "./key-call-runner.ts";
import { LocalEventChanges } from "./local-event-changes.ts";
import { createNamespaceKeysApi } from "./namespace-keys.ts";
import type { NamespaceKeysOptions } from "./namespace-keys.ts";
import { NamespacePins } from "./namespace-pins.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { Session, TransactionControl } from "../sessions/session.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import { createNamespaceZMapApi } from "./namespace-zmap.ts";
import type { NamespaceZMapOptions } from "./namespace-zmap.ts";
import { LibraryProtectedAttempt, noteRunStatusRead } from "./protected-attempt.ts";
import { RunReplyPredictor } from "./run-reply-predictor.ts";
import type { RunsApi } from "../events/runs-api.ts";
import { BatchReserver, localReservations } from "./reserved-batch.ts";
import type { ChildReservationCalls } from "./reserved-batch.ts";
import { checkIdFormat } from "../events/batch-queries.ts";
import type { BatchInput } from "../events/results-api.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { encodeChildNames } from "../../models/events/results/batches.ts";
import type { Clock } from "../../ports/clock.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { areStepsTimed, beginStep } from "../../ports/step-timer.ts";

/** A session whose keys and ordered maps are on several shards. */
export interface CrossShardSession {
  readonly transactions: TransactionControl;
  /** If this is false, the session cannot change catalogs or write points. */
  readonly isOnMetaShard?: boolean;
  /** Begins a transaction that is expected to use this namespace. */
  begin?(isExclusive: boolean, namespace: string): Promise<void>;
  /** Returns a promise that rejects if the reads so far are not from one state of the database. */
  validateReads?(): Promise<void> | undefined;
  keysOf(namespace: string): KeysApi;
  zmapOf(namespace: string): ZMapApi;
  /** Must be called before the transaction uses local data other than keys and ordered maps. */
  useOwn(): void;
  /** Makes the other shards wait for a commit that pauses here. It is absent on a follower. */
  readonly prolongCommit?: () => void;
  /** Queues a change to be applied at commit on the topic's shard. It is absent on a follower. */
  readonly changeEvents?: (
    namespaceId: number,
    change: DeferredEventOperation | ReservedBatchOperation,
  ) => void;
  readonly reservations?: ChildReservationCalls;
  close(): void;
}

export interface LibrarySessionDependencies {
  readonly session: Session;
  readonly spread?: CrossShardSession | undefined;
  readonly keys: NamespaceKeysOptions;
  readonly zmap: NamespaceZMapOptions;
  readonly documents: DocumentService;
  readonly series: SeriesWriteService;
  /** Throws INVALID_ARGUMENT unless the event can be published. */
  readonly checkEvent: (event: AnyEventInput) => void;
  readonly model: EventsModel;
  /** Returns the runs of a namespace, on whichever shard they are. */
  readonly runsIn: (namespace: string) => Pick<RunsApi, "getRunStatus">;
  readonly capabilities?: ClusterCapabilities | undefined;
  readonly now: () => number;
}

export class LibrarySession {
  readonly #deps: LibrarySessionDependencies;
  readonly #transactions: TransactionControl;
  readonly #reservers: BatchReserver[] = [];
  readonly #pins = new NamespacePins();
  readonly #eventChanges = new WeakMap<InteractiveTransaction, LocalEventChanges>();
  /** The transactions for which markCommit() was called. */
  readonly #marked = new WeakSet<InteractiveTransaction>();
  readonly #predictors = new WeakMap<InteractiveTransaction, Map<number, RunReplyPredictor>>();

  constructor(deps: LibrarySessionDependencies) {
    this.#deps = deps;
    this.#transactions = deps.spread?.transactions ?? deps.session;
  }

  /** The transaction that the caller has begun and not ended, even if it has been aborted since. */
  get transaction(): InteractiveTransaction | undefined {
    return this.#deps.session.transaction;
  }

  /** Sets the owner's name for log messages. */
  setOwner(owner: string): void {
    this.#deps.session.owner = owner;
  }

  /**
   * Begins a transaction. An exclusive transaction blocks all other writes; see Session.begin().
   * `isProtected` announces a call of protect().
   */
  async begin(
    isExclusive = false,
    namespace: string = globalNamespace.name,
    { isProtected = false } = {},
  ): Promise<void> {
    const { session, spread } = this.#deps;
    if (session.transaction !== undefined) this.#transactions.rollback(session.transaction);
    void this.#releaseBatches();
    // An exclusive transaction goes ahead of delayed writers.
    const turn = session.pauses.turn(isProtected && !isExclusive && spread === undefined);
    if (turn !== undefined) {
      const { context } = session;
      await turn;
      // The transaction of a client that has disconnected would stay open.
      if (context.isAbandoned) return;
    }
    await (spread?.begin?.(isExclusive, namespace) ?? this.#transactions.begin(isExclusive));
    if (areStepsTimed()) timeCommit(this.transaction);
  }

  /** Returns undefined with several shards, whose writers one process cannot delay. */
  protect(mayRetry: boolean): LibraryProtectedAttempt | undefined {
    const { session, spread } = this.#deps;
    if (spread !== undefined || session.transaction === undefined) return undefined;
    return new LibraryProtectedAttempt(session.pauses, session.transaction, mayRetry);
  }

  /** See CrossShardSession.isOnMetaShard. */
  get isOnMetaShard(): boolean {
    return this.#deps.spread?.isOnMetaShard !== false;
  }

  /**
   * Withholds the result or error of a call until it is known to fit the transaction's earlier
   * reads, so that the user's function never acts on half of another transaction.
   */
  consistent<T>(call: Promise<T>): Promise<T> {
    const validateReads = this.#deps.spread?.validateReads;
    return validateReads === undefined ? call : call.finally(validateReads);
  }

  get sliceClock(): Clock {
    return this.#deps.session.sliceClock;
  }

  /** Resolves when the log has room and no other request is in the middle of its work. */
  async turnAlone(): Promise<void> {
    const turn = schedulerOf(this.sliceClock).joinAlone();
    const room = this.#deps.session.context.room();
    if (room !== undefined) await room;
    return turn();
  }

  /**
   * Calls `mark` in the commit, between the changes that are deferred before and after this call.
   * With several shards it does nothing, because the changes are applied elsewhere.
   */
  markCommit(mark: () => void): void {
    const { transaction } = this;
    if (this.#deps.spread !== undefined || transaction === undefined) return;
    transaction.atCommit(mark, 0);
    this.#marked.add(transaction);
  }

  /**
   * Commits the open transaction, and stores `receipt` with the token. If none is open, looks up the
   * outcome for `token` instead, like outcomeOf().
   */
  async commit(token?: Key, receipt?: Uint8Array): Promise<void> {
    const { transaction } = this;
    if (transaction === undefined) return void (await this.outcomeOf(must(token)));
    const hasPoints = hasDeferredSeries(transaction);
    try {
      if (receipt !== undefined) this.#deps.session.keepWithToken(transaction, receipt);
      await this.#transactions.commit(transaction, token);
    } catch (error) {
      void this.#releaseBatches();
      throw error;
    }
    this.#pins.clear();
    if (this.#reservers.length > 0) await this.#releaseBatches();
    if (hasPoints) await this.#deps.series.catchUp();
  }

  /**
   * Returns the receipt of the commit with this token, if it has one. Throws CONFLICT if the
   * transaction was not applied and never will be.
   */
  async outcomeOf(token: Key): Promise<Uint8Array | undefined> {
    const { stamp, receipt } = await this.#transactions.outcomeOf(token);
    if (stamp !== undefined) {
      this.#pins.clear();
      return receipt;
    }
    const state = "was not applied, and never will be";
    throw new CronosError("CONFLICT", `Transaction with this token ${state}`);
  }

  async rollback(): Promise<void> {
    const { session } = this.#deps;
    if (session.transaction !== undefined) this.#transactions.rollback(session.transaction);
    void this.#releaseBatches();
    await session.settled();
  }

  /** Declares that the next transaction is not a retry, and so may use names in their new meaning. */
  forgetNamespaces(): void {
    this.#pins.clear();
  }

  /** Returns the ids of the namespaces that the transaction has begun to use since the last call. */
  takeNewPins(): Readonly<Record<string, number>> | undefined {
    return this.#pins.takeNew();
  }

  /** Declares that the next transaction is a retry of one that has used these namespaces. */
  pinNamespaces(ids: Readonly<Record<string, number>>): void {
    this.#pins.replace(ids);
  }

  /** Closes the session and rolls back any open transaction. */
  close(): void {
    this.#deps.spread?.close();
    this.#deps.session.close();
    void this.#releaseBatches();
  }

  /** Returns a function that waits for the next time slice, and throws if the transaction has ended. */
  slices(): () => Promise<void> {
    const { transaction } = this;
    const nextSlice = schedulerOf(this.#deps.session.sliceClock).join();
    return async () => {
      await (transaction?.pause(nextSlice) ?? nextSlice());
      this.#checkCurrent(transaction);
      // The transaction is not idle.
      this.#deps.spread?.useOwn();
      transaction?.savepoint(() => {});
    };
  }

  namespace(name: string): { readonly keys: KeysApi; readonly zmap: ZMapApi } {
    const { keys, zmap, session, spread } = this.#deps;
    if (spread !== undefined) {
      this.#checkBegun();
      this.#pins.check(session.namespaces, name);
      return { keys: spread.keysOf(name), zmap: spread.zmapOf(name) };
    }
    const runner: KeyCallRunner = {
      execute: async (operation) => this.#sessionIn(name).write(operation),
      inSession: async (run) => run(this.#sessionIn(name)),
    };
    return {
      keys: createNamespaceKeysApi({ ...keys, runner, namespace: name }),
      zmap: createNamespaceZMapApi({ ...zmap, runner, namespace: name }),
    };
  }

  /** Returns a namespace's documents, bound to the currently open transaction. */
  documentsIn(name: string): BucketCallExecutor {
    const { context } = this.#sessionIn(name);
    const { documents } = this.#deps;
    const use = new BucketCallGuard();
    return new LocalBucketCallExecutor({ documents, context, use, writes: isDocumentWriteCall });
  }

  /** Returns a namespace's event operations. Each call must resolve before the commit. */
  eventsIn(name: string): RemoteTransactionEvents {
    const { checkEvent, spread } = this.#deps;
    return createDeferredEventsApi({
      checkEvent,
      atCommit: (change, heldBytes) => this.#queueEventChange(name, change, heldBytes),
      predictReply: async (command, heldBytes) => {
        const { transaction } = this;
        if (transaction !== undefined) noteRunStatusRead(transaction);
        return this.#predictorOf(this.#sessionIn(name).namespace.id).apply(command, {
          read: (request) => this.#deps.runsIn(name).getRunStatus(request),
          queue: (queued) => {
            this.#checkCurrent(transaction);
            this.#queueEventChange(name, { kind: "run", command: queued }, heldBytes);
          },
        });
      },
      startLargeBatch: (batch) => {
        const calls = spread ? spread.reservations : localReservations(this.#deps.model);
        // An earlier release would not publish the children if it became the leader.
        if (calls === undefined || this.#deps.capabilities?.supports("largeBatches") === false)
          return undefined;
        return this.#startLargeBatch(name, batch, calls);
      },
    });
  }

  #queueEventChange(namespace: string, change: DeferredEventOperation, heldBytes: number): void {
    const { spread } = this.#deps;
    const session = this.#sessionIn(namespace);
    const { id } = session.namespace;
    if (spread?.changeEvents === undefined) this.#localEvents().add(id, change, heldBytes);
    else {
      session.writeAtCommit(() => {}, heldBytes);
      spread.changeEvents(id, change);
    }
    this.#predictorOf(id).note(change);
  }

  #predictorOf(namespaceId: number): RunReplyPredictor {
    const transaction = must(this.transaction);
    const predictors = this.#predictors.get(transaction) ?? new Map<number, RunReplyPredictor>();
    this.#predictors.set(transaction, predictors);
    return getOrCreate(predictors, namespaceId, () => new RunReplyPredictor());
  }

  #localEvents(): LocalEventChanges {
    const { model, session } = this.#deps;
    const transaction = must(this.transaction);
    const namesFailedCall = this.#marked.has(transaction);
    const changes =
      this.#eventChanges.get(transaction) ??
      new LocalEventChanges({ model, clock: session.sliceClock, namesFailedCall }, transaction);
    this.#eventChanges.set(transaction, changes);
    return changes;
  }

  async #startLargeBatch(name: string, given: BatchInput, calls: ChildReservationCalls) {
    const { spread, now, session } = this.#deps;
    const { id, join, onFailure } = given;
    checkIdFormat("Batch id", id);
    const { transaction } = this;
    const namespaceId = this.#sessionIn(name).namespace.id;
    const reserver = new BatchReserver({ calls, now, pause: this.slices() });
    let operation: ReservedBatchOperation | undefined;
    const events = [...given.children];
    try {
      const { reserved, bytes } = await reserver.reserve(namespaceId, events);
      const batch = { namespaceId, id, join, cancelsRest: onFailure === "cancel-rest", reserved };
      const names = spread
        ? undefined
        : await runInSlices(encodeChildNames(events), session.sliceClock);
      this.#checkCurrent(transaction);
      const inNamespace = this.#sessionIn(name);
      if (names === undefined) {
        const children = events.map((child) => ({ topic: child.topic, id: child.id }));
        operation = { kind: "reservedBatch", batch: { ...batch, children } };
        inNamespace.writeAtCommit(() => {}, bytes);
      } else this.#localEvents().addLargeBatch({ ...batch, names }, bytes);
    } catch (error) {
      void reserver.release();
      throw error;
    }
    this.#reservers.push(reserver);
    this.#predictorOf(namespaceId).note({ kind: "batch", batch: { ...given, children: events } });
    if (operation !== undefined) spread?.changeEvents?.(namespaceId, operation);
  }

  async #releaseBatches(): Promise<void> {
    await Promise.all(this.#reservers.splice(0).map((reserver) => reserver.release()));
  }

  #checkCurrent(transaction: InteractiveTransaction | undefined): void {
    this.#checkBegun();
    if (this.transaction !== transaction) throw new CronosError("CLOSED", "Transaction has ended");
  }

  /** Writes points at commit. Throws NOT_FOUND for an unknown database or policy. */
  writeSeries(request: LineWriteRequest): void {
    const { session, spread, series } = this.#deps;
    this.#checkBegun();
    spread?.useOwn();
    writeSeriesAtCommit(session, { series, beforeDraft: spread?.prolongCommit }, request);
  }

  #checkBegun(): void {
    if (this.transaction !== undefined) return;
    throw new CronosError("INVALID_ARGUMENT", "Transaction must begin before it is used");
  }

  #sessionIn(namespace: string): Session {
    const { session, spread } = this.#deps;
    this.#checkBegun();
    this.#pins.check(session.namespaces, namespace);
    spread?.useOwn();
    // Selecting the namespace makes the session recheck it at commit and name it in conflicts.
    if (session.namespaceName !== namespace) session.useNamespace(namespace);
    void session.namespace;
    return session;
  }
}

/** Times the operation that applies the transaction. Both hooks run in that operation. */
function timeCommit(transaction: InteractiveTransaction | undefined): void {
  if (transaction === undefined || transaction.endedBy !== undefined) return;
  let end: (() => void) | undefined;
  transaction.checkAtCommit(() => void (end = beginStep("The commit of a transaction")));
  transaction.onApplied(() => end?.());
}
