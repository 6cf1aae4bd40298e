/**
 * Writes the events of a topic to a bucket, in order. See events/binding-runner.ts.
 *
 *   delivered ──> queued ──┬──> written and acknowledged in one operation
 *                          ├──> written in a transaction, if it is large or needs a long scan
 *                          ├──> batched in a transaction, if the bucket is on other shards
 *                          └──> failed, with nothing written
 */
import { CronosError, isCronosError, toCronosError } from "../../../base/errors.ts";
import { Fifo } from "../../../base/fifo.ts";
import { isBucketMovedError } from "../../../models/documents/placement.ts";
import type { Delivery } from "../../../models/events/groups/group.ts";
import { decodeEvent } from "../../../models/events/messages/stored-event.ts";
import { mongoCodeOf, mongoErrorCodes } from "../../../mql/mql-error.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { WarningThrottle } from "../../common/warning-throttle.ts";
import { BindingGroupConsumer } from "../../events/binding-runner.ts";
import type { BindingGroupConsumerOptions } from "../../events/binding-runner.ts";
import type { SessionCallContext } from "../../sessions/call-context.ts";
import type { Session } from "../../sessions/session.ts";
import type { DocumentService } from "../document-service.ts";
import { OWN_TRANSACTION_ATTEMPTS_MAX } from "../own-transaction.ts";
import { redactedFailureText } from "./failure-text.ts";
import type { EventToBucketWriter } from "./write-event.ts";
import { nextUpkeepSlice, TIME_SLICE_MS } from "../../../ports/scheduler.ts";

/** The maximum number of events that are delivered but not written yet. */
const CREDITS = 1000;
/** The maximum number of attempts for a transaction that conflicts. */
const TRIES_MAX = 20;
/** A cross-shard transaction accepts events until it reaches this count or the time limit below. */
const BATCH_EVENTS_MAX = 200;
const BATCH_MS_MAX = 100;
/** The time limit for all attempts to write one event. */
const TRANSACTION_MS_MAX = 60_000;
/** The retry delay after a failure that the event did not cause, such as a full disk. */
const PAUSE_MS = 1000;
/**
 * The pause after a quota rejects an event. It is short because the next event may be smaller, or
 * may delete a document.
 */
const QUOTA_PAUSE_MS = 100;

/** One transaction that writes documents and acknowledges their events. */
export interface BindingTransaction {
  begin(): unknown;
  acknowledge(delivery: Delivery, context: SessionCallContext): void;
  commit(own: NonNullable<Session["transaction"]>): unknown;
  rollback(own: Session["transaction"]): void;
}

export interface WriterPlacement {
  /** False while the binding may have been deleted without this shard's knowledge. */
  readonly mayWrite: boolean;
  /** False while a prepared transaction has locks, for which an operation cannot wait. */
  readonly mayWriteAtomically: boolean;
  /** Returns undefined if an ordinary transaction on documents can acknowledge events. */
  transactionOf(session: Session, namespace: string): BindingTransaction | undefined;
}

export interface TopicToBucketWriterOptions extends Omit<
  BindingGroupConsumerOptions,
  "credits" | "handlers"
> {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly session: Session;
  readonly write: EventToBucketWriter;
  readonly documents: Pick<DocumentService, "transactionsOf">;
  readonly placement: () => WriterPlacement | undefined;
  readonly targetNamespace: () => string | undefined;
  /** Is called before each write, and stops this writer if its binding may no longer run. */
  readonly recheck: () => void;
  /** Called when the topic or the group has been deleted. */
  readonly onEnded: () => void;
}

function isCausedByTransaction(error: unknown): boolean {
  if (mongoCodeOf(error) === mongoErrorCodes.MaxTimeMSExpired) return true;
  return (["CONFLICT", "TOO_LARGE", "OVERLOADED"] as const).some((it) => isCronosError(error, it));
}

/** Runs one binding on one topic. */
export class TopicToBucketWriter {
  readonly #options: TopicToBucketWriterOptions;
  readonly #member: BindingGroupConsumer;
  readonly #waiting = new Fifo<Delivery>();
  #running: Promise<void> | undefined;
  #isRunning = false;
  #isStopped = false;
  /** Whether the first waiting event must be written again. */
  #isRefused = false;
  /**
   * The number of events per transaction. It is halved after a failure and doubled after a success.
   */
  #batchSize = BATCH_EVENTS_MAX;
  /**
   * The deliveries at the head of the queue that were already written in an earlier delivery's
   * transaction.
   */
  readonly #written = new Set<Delivery>();
  readonly #warnings: WarningThrottle;

  constructor(options: TopicToBucketWriterOptions) {
    this.#options = options;
    this.#warnings = new WarningThrottle(options);
    this.#member = new BindingGroupConsumer({ ...options, credits: CREDITS, handlers: 1 }, this);
  }

  get topic(): TopicToBucketWriterOptions["topic"] {
    return this.#options.topic;
  }

  /** Begins no further write. It is much cheaper than stop(), which must still follow. */
  stopWriting(): void {
    this.#isStopped = true;
  }

  /**
   * Resolves when writing has stopped and the unwritten events are available to other consumers.
   */
  async stop(): Promise<void> {
    this.#isStopped = true;
    // Closing the session aborts any transaction that #run() is waiting for.
    this.#options.session.close();
    await this.#running;
    await this.#member.leave();
    // Postpone the queued deliveries that are still open, because leaving the group does not
    // requeue a delivery that was in progress.
    const { responses } = this.#options.model;
    const again = { ok: false, error: "It was stopped", delayMs: 0, isPostponed: true } as const;
    for (let each = this.#waiting.shift(); each !== undefined; each = this.#waiting.shift()) {
      if (each.isOpen && !each.isSettling) await responses.settle(each, again).catch(() => {});
    }
  }

  deliver(delivery: Delivery): boolean {
    this.#waiting.push(delivery);
    if (this.#isStopped) return false;
    if (!this.#isRunning) {
      this.#isRunning = true;
      this.#running = this.#run();
    }
    return true;
  }

  ended(reason: string): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#options.warn(reason);
    this.#options.onEnded();
  }

  async #run(): Promise<void> {
    const { clock, shard } = this.#options;
    do {
      // Yield to the event loop first, so that writing does not block the event dispatcher.
      await nextUpkeepSlice(clock, "writing events to a bucket");
      try {
        await shard.room();
        await this.#writeSome();
      } catch (error) {
        // Log the error and retry after a delay, because the shard does not accept writes at the
        // moment.
        if (!this.#isStopped) this.#options.warn(toCronosError(error).message);
        await sleep(clock, PAUSE_MS);
      }
    } while (this.#waiting.size > 0 && !this.#isStopped);
    this.#isRunning = false;
  }

  async #writeSome(): Promise<void> {
    const { clock } = this.#options;
    const began = clock.monotonic();
    while (!this.#isStopped && clock.monotonic() - began < TIME_SLICE_MS) {
      const delivery = this.#waiting.peek();
      if (delivery === undefined) return;
      if (this.#options.placement()?.mayWrite === false) {
        // The wait must not use up the event's attempts.
        if (delivery.isOpen && !delivery.isSettling)
          this.#options.model.responses.extend(delivery, TRANSACTION_MS_MAX);
        await sleep(clock, PAUSE_MS);
        return;
      }
      const slow = this.#written.delete(delivery) ? undefined : this.#write(delivery);
      if (slow !== undefined) await slow;
      if (this.#isRefused) {
        this.#isRefused = false;
        return;
      }
      if (!this.#isStopped) this.#waiting.shift();
    }
  }

  /**
   * Writes one event. Returns a promise only if the caller has to wait before the next event. If a
   * transaction has ended with `failure`, one operation may still succeed, however large it is.
   */
  #write(delivery: Delivery, failure?: CronosError): Promise<void> | undefined {
    const { session, write } = this.#options;
    const [source] = delivery.events;
    // Skip a delivery that was cancelled or timed out while it was queued.
    if (source === undefined || !delivery.isOpen || !this.#mayContinue()) return undefined;
    if (this.#options.placement()?.mayWriteAtomically === false)
      return this.#writeRemote(delivery).catch((error) => this.#fail(delivery, error));
    const event = decodeEvent(source);
    try {
      session.atomically(() => {
        write(session.context, event, failure === undefined);
        session.write((tx) => this.#acknowledge(tx, delivery));
      });
    } catch (error) {
      if (isBucketMovedError(error))
        return this.#writeRemote(delivery).catch((late) => this.#fail(delivery, late));
      if (mongoCodeOf(error) !== mongoErrorCodes.MaxTimeMSExpired)
        return this.#fail(delivery, error);
      return failure === undefined ? this.#writeSlow(delivery) : this.#fail(delivery, failure);
    }
    return undefined;
  }

  #mayContinue(): boolean {
    this.#options.recheck();
    return !this.#isStopped;
  }

  async #writeSlow(delivery: Delivery): Promise<void> {
    try {
      await this.#writeInTransaction(delivery, 1);
    } catch (error) {
      await this.#options.shard.room()?.catch(() => {});
      const mayRepeat =
        !this.#isStopped && !delivery.isSettling && this.#options.placement()?.mayWrite !== false;
      if (!mayRepeat || !isCausedByTransaction(error)) return this.#fail(delivery, error);
      await this.#write(delivery, toCronosError(error));
    }
  }

  #acknowledge(tx: Transaction, { deliveryId }: Delivery): void {
    this.#options.model.responses.settleIn(tx, deliveryId, { ok: true });
  }

  /**
   * Writes to a bucket on other shards. Each commit waits for the disk, so queued events are
   * batched.
   */
  async #writeRemote(first: Delivery): Promise<void> {
    for (;;) {
      const count = Math.min(this.#batchSize, this.#waiting.size);
      try {
        await this.#writeInTransaction(first, count);
        this.#batchSize = Math.min(2 * this.#batchSize, BATCH_EVENTS_MAX);
        return;
      } catch (error) {
        if (count === 1 || this.#isStopped) throw error;
        this.#batchSize = Math.floor(count / 2);
      }
    }
  }

  /**
   * Writes up to `count` events in an interactive transaction, which can scan many documents or
   * reach other shards without blocking the event loop.
   */
  async #writeInTransaction(first: Delivery, count: number): Promise<void> {
    const { session, model } = this.#options;
    model.responses.extend(first, TRANSACTION_MS_MAX);
    for (let tries = 1; ; tries++) {
      const control = this.#newTransaction();
      let transaction: Session["transaction"];
      try {
        await control.begin();
        ({ transaction } = session);
        if (transaction === undefined) throw new CronosError("CLOSED", "Transaction has ended");
        const pausesIfLarge = tries <= OWN_TRANSACTION_ATTEMPTS_MAX;
        const written = await this.#writeBatch(session.context, control, { count, pausesIfLarge });
        if (!this.#mayContinue()) throw new CronosError("CLOSED", "Binding has stopped");
        await control.commit(transaction);
        for (const each of written) if (each !== first) this.#written.add(each);
        return;
      } catch (error) {
        control.rollback(transaction);
        if (
          !isCronosError(error, "CONFLICT") ||
          count > 1 ||
          tries === TRIES_MAX ||
          this.#isStopped
        )
          throw error;
      }
    }
  }

  #newTransaction(): BindingTransaction {
    const { session, documents, placement, targetNamespace } = this.#options;
    const namespace = targetNamespace() ?? session.context.namespaceName;
    const routed = placement()?.transactionOf(session, namespace);
    if (routed !== undefined) return routed;
    const control = documents.transactionsOf(session, namespace);
    return {
      begin: () => control.begin(),
      acknowledge: (delivery, context) =>
        context.writeAtCommit((tx) => this.#acknowledge(tx, delivery)),
      commit: (own) => control.commit(own),
      rollback: (own) => own && control.rollback(own),
    };
  }

  async #writeBatch(
    context: SessionCallContext,
    control: BindingTransaction,
    { count, pausesIfLarge }: { readonly count: number; readonly pausesIfLarge: boolean },
  ): Promise<Delivery[]> {
    const { write, clock } = this.#options;
    const written: Delivery[] = [];
    const began: number = clock.monotonic();
    for (const delivery of this.#waiting) {
      const [source] = delivery.events;
      if (source === undefined || !delivery.isOpen) break;
      await write(context, decodeEvent(source), pausesIfLarge);
      control.acknowledge(delivery, context);
      written.push(delivery);
      if (written.length === count || clock.monotonic() - began > BATCH_MS_MAX) break;
    }
    return written;
  }

  /**
   * Fails or postpones a delivery. Returns a promise if the caller must pause before the next
   * event.
   */
  #fail(delivery: Delivery, thrown: unknown): Promise<void> | undefined {
    if (!delivery.isOpen || delivery.isSettling || this.#isStopped) return undefined;
    const failure = toCronosError(thrown);
    if (failure.code === "DISK_FULL") {
      // Postponing the events one by one would change their order.
      this.#isRefused = true;
      this.#options.model.responses.extend(delivery, TRANSACTION_MS_MAX);
      this.#warnings.warn("disk", `waits: ${failure.message}`);
      return sleep(this.#options.clock, PAUSE_MS);
    }
    const isCausedByEvent = failure.kind === "request" || isCronosError(thrown, "TIMEOUT");
    const outcome = { ok: false, error: redactedFailureText(failure) } as const;
    const postponed = { ...outcome, delayMs: PAUSE_MS, isPostponed: true };
    this.#member.settle(delivery, isCausedByEvent ? outcome : postponed);
    if (failure.code !== "LIMIT_EXCEEDED") return undefined;
    this.#warnings.warn("quota", `waits: ${failure.message}`);
    return sleep(this.#options.clock, QUOTA_PAUSE_MS);
  }
}
