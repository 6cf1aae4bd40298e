/**
 * A subscription that runs in the database's own process.
 *
 * Events are fetched on demand, and a few are prefetched if the consumer is fast. The buffer is
 * kept small because another consumer could be processing the events that wait in it.
 */
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { SubscribeRequest } from "../../models/events/deliveries/consumers.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Delivery, GroupMember, Subscriber } from "../../models/events/groups/group.ts";
import type { DeliveryOutcome } from "../../models/events/deliveries/delivery-outcome-writer.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import { readJoinBatchNumber } from "../../models/events/messages/waiting-join.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { CallGate } from "../common/call-gate.ts";
import type { PullSubscription, InProgressDelivery } from "./pull-subscription.ts";
import type { ReplacementCheck } from "./replaced-namespace.ts";
import { iterateEvents } from "./pull-subscription.ts";
import type { EventDelivery, NackOptions } from "./events-api.ts";
import { checkDelay } from "./check-delay.ts";
import type { HandlerStartQueue } from "./handler-start-queue.ts";
import { ackOutcome, nackOutcome } from "./nack-options.ts";
import type { AckOptions } from "./results-api.ts";
import { findInvalidOutcomeError } from "../../models/events/deliveries/delivery-outcome-writer.ts";
import type { CleanupQueue } from "../../ports/cleanup-queue.ts";
import { sleep } from "../../ports/sleep.ts";
import type { Shard } from "../../shard/shard.ts";

/**
 * Prefetch as many events as the consumer handles in this time, which is much longer than the gap
 * between two fetches.
 */
const PREFETCH_MS = 10;
const PREFETCH_MAX = 1000;
/** How often a node that has lost its lease checks whether it may hand out events again. */
const LEASE_CHECK_MS = 100;

export class LocalSubscription implements PullSubscription, Subscriber {
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #shard: Pick<Shard, "isCurrent">;
  readonly #startQueue: HandlerStartQueue;
  readonly #endings: CleanupQueue;
  readonly #joined: Promise<GroupMember>;
  #member: GroupMember | undefined;
  readonly #queue = new Fifo<Delivery>();
  /** The events that handlers are processing. */
  readonly #inProgress = new Map<Delivery, LocalEventDelivery>();
  readonly #onClosed: () => void;
  readonly #alive: Timer;
  #waiting: (() => void)[] = [];
  /** True if a wake-up of a waiting caller is already queued. */
  #isWakeQueued = false;
  #ended: CronosError | undefined;
  readonly #checkNamespace: ReplacementCheck | undefined;
  /** Unlike `#ended`, it is also thrown after close(), which has returned the buffered events. */
  #replaced: CronosError | undefined;
  #closed = false;
  #isTaking = true;
  /** The number of requested events that have not arrived yet. */
  #requested = 0;
  /** The number of events taken since the last fetch, and the time of that fetch. */
  #taken = 0;
  #fetchedAt = 0;

  constructor(
    model: EventsModel,
    options: {
      readonly clock: Clock;
      readonly shard: Pick<Shard, "isCurrent">;
      readonly turns: HandlerStartQueue;
      readonly endings: CleanupQueue;
      readonly request: SubscribeRequest;
      readonly gate?: CallGate | undefined;
      readonly checkNamespace?: ReplacementCheck | undefined;
      readonly onClosed: () => void;
    },
  ) {
    this.#model = model;
    this.#clock = options.clock;
    this.#shard = options.shard;
    this.#startQueue = options.turns;
    this.#endings = options.endings;
    this.#onClosed = options.onClosed;
    this.#checkNamespace = options.checkNamespace;
    this.#alive = options.clock.keepAlive();
    const join = () => model.consumers.subscribe(options.request, this);
    this.#joined = (options.gate?.pass(join) ?? join()).then((member) => {
      this.#member = member;
      if (this.#waiting.length > 0) this.#fetch();
      return member;
    });
    // The error is stored for take() to throw, which also avoids an unhandled rejection.
    this.#joined.catch((error: CronosError) => this.#end(error));
  }

  deliver(delivery: Delivery): boolean {
    // The event stays buffered in the group, and returns to the queue when this member leaves.
    if (!this.#isTaking) return true;
    this.#requested--;
    this.#queue.push(delivery);
    this.#wakeNext();
    return true;
  }

  revoked(delivery: Delivery, reason: string): void {
    this.#inProgress.get(delivery)?.abort(revokedError(reason));
    this.#inProgress.delete(delivery);
  }

  settled(delivery: Delivery): void {
    this.#inProgress.delete(delivery);
    this.#startQueue.end(delivery);
  }

  ended(reason: string): void {
    this.#end(new CronosError("CLOSED", `Subscription ended: ${reason}`));
  }

  stopTaking(): void {
    this.#isTaking = false;
    if (this.#queue.size > 0) this.#queue.clear();
    this.#member?.want(0);
  }

  /** Ends the subscription without an error, for example when the database closes. */
  finish(): void {
    this.#closed = true;
    this.#queue.clear();
    this.#alive.cancel();
    this.#onClosed();
    // The waiting callers get no more events, and thousands of subscriptions can end together.
    const waiting = this.#waiting.splice(0);
    if (waiting.length > 0)
      this.#endings.add(() => waiting.forEach((wake) => wake()), waiting.length);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.finish();
    const member = await this.#joined.catch(() => undefined);
    if (member !== undefined) await this.#model.consumers.leave(member, { kind: "closed" });
  }

  async abandon(error: string): Promise<void> {
    const wasClosed = this.#closed;
    if (!wasClosed) this.finish();
    const member = await this.#joined.catch(() => undefined);
    if (member === undefined) return;
    await this.#model.consumers.leave(member, { kind: "gone", error });
  }

  [Symbol.asyncIterator](): AsyncIterator<EventDelivery> {
    return iterateEvents(this);
  }

  async take(): Promise<InProgressDelivery | undefined> {
    for (;;) {
      const event = this.#next();
      if (event !== undefined) return event;
      if (this.#replaced !== undefined) throw this.#replaced;
      const isEmpty = this.#queue.size === 0;
      if (isEmpty && this.#closed) return undefined;
      const lacksLease = !isEmpty && !this.#shard.isCurrent;
      if ((isEmpty || lacksLease) && this.#ended !== undefined) throw this.#ended;
      if (lacksLease) {
        await sleep(this.#clock, LEASE_CHECK_MS);
        continue;
      }
      const isWoken = new Promise<void>((resolve) => this.#waiting.push(resolve));
      if (isEmpty) this.#fetch();
      else this.#wakeNext();
      await isWoken;
    }
  }

  takeAfter(before: InProgressDelivery): InProgressDelivery | undefined {
    const done =
      before instanceof LocalEventDelivery ? LocalEventDelivery.deliveryOf(before) : undefined;
    if (done !== undefined) this.#startQueue.end(done);
    return this.#next(before.isAnswered ? undefined : done);
  }

  /**
   * Takes the next buffered event if a handler may start now. `done` is the delivery that the same
   * handler has just finished and is about to acknowledge.
   */
  #next(done?: Delivery): LocalEventDelivery | undefined {
    // After a long pause of this process, another leader may have delivered the buffered events.
    if (!this.#shard.isCurrent || this.#closeIfReplaced()) return undefined;
    while (!this.#startQueue.isStarting) {
      const delivery = this.#queue.shift();
      if (delivery === undefined) return undefined;
      // Skip deliveries that were revoked while buffered. Those of a read-only private subscriber
      // are acknowledged in advance and must not be skipped.
      if (!delivery.isOpen && !delivery.isAcknowledged) continue;
      this.#taken++;
      this.#model.dispatcher.start(delivery);
      this.#model.inWork.started(delivery, done);
      this.#startQueue.begin(delivery);
      this.#wakeNext();
      const event = new LocalEventDelivery(this.#model, delivery, this.#onAnswered);
      if (delivery.isOpen) this.#inProgress.set(delivery, event);
      return event;
    }
    return undefined;
  }

  #closeIfReplaced(): boolean {
    const reason = this.#queue.size === 0 ? undefined : this.#checkNamespace?.();
    if (reason === undefined) return false;
    this.#replaced = new CronosError("CLOSED", `Subscription ended: ${reason}`);
    this.close().catch(() => {});
    return true;
  }

  /**
   * Wakes a waiting caller once a handler may start. If a fast handler has meanwhile consumed the
   * events requested for that caller, more are fetched instead.
   */
  #wakeNext(): void {
    if (this.#isWakeQueued || this.#waiting.length === 0) return;
    this.#isWakeQueued = true;
    this.#startQueue.next(() => {
      this.#isWakeQueued = false;
      if (this.#queue.size > 0) this.#waiting.shift()?.();
      else if (this.#requested < this.#waiting.length) this.#fetch();
    });
  }

  readonly #onAnswered = (delivery: Delivery, outcome: DeliveryOutcome): void => {
    this.#inProgress.delete(delivery);
    this.#startQueue.end(delivery);
    if (!outcome.ok && outcome.isPostponed !== true) return;
    // Record an acknowledgement with a result as "postponed" in the crash-recovery file, which
    // cannot hold results. If a crash loses the result, the same attempt then runs again.
    const isDone = outcome.ok && outcome.result === undefined;
    this.#model.inWork.answered(delivery, isDone ? "acknowledged" : "postponed");
  };

  /**
   * Requests one event per waiting caller, plus a prefetch based on the recent consumption rate.
   */
  #fetch(): void {
    const member = this.#member;
    if (member === undefined || !this.#isTaking) return;
    const now = this.#clock.monotonic();
    const perMs = this.#taken / Math.max(now - this.#fetchedAt, 0.01);
    const quick = Math.min(2 * this.#taken, Math.floor(perMs * PREFETCH_MS), PREFETCH_MAX);
    // Prefetch nothing in a group with limits, because buffered events would count as in progress.
    const prefetchCount = member.group.isLimited ? 0 : quick;
    this.#taken = 0;
    this.#fetchedAt = now;
    this.#requested = this.#waiting.length + prefetchCount;
    member.want(this.#requested);
    this.#model.dispatcher.requestPump(member.group);
  }

  #end(error: CronosError): void {
    this.#ended ??= error;
    this.#alive.cancel();
    this.#wakeAll();
  }

  #wakeAll(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}

/** A delivered event. It is a class rather than closures because one is allocated per event. */
class LocalEventDelivery implements InProgressDelivery {
  readonly topic: string;
  readonly id: string;
  readonly at: number;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  readonly priority: number;
  readonly createdAt: number;
  readonly partition: number;
  readonly offset: number;
  readonly attempt: number;
  readonly ackTimeoutMs: number;
  readonly #model: EventsModel;
  readonly #delivery: Delivery;
  readonly #onAnswered: (delivery: Delivery, outcome: DeliveryOutcome) => void;
  #isAnswered = false;
  /** The controller is created lazily, because most handlers never read the signal. */
  #controller: AbortController | undefined;
  #aborted: Error | undefined;

  constructor(
    model: EventsModel,
    delivery: Delivery,
    onAnswered: (delivery: Delivery, outcome: DeliveryOutcome) => void,
  ) {
    const event = decodeEvent(must(delivery.events[0], "Delivery must hold an event"));
    this.topic = event.topic;
    this.id = event.id;
    this.at = event.at;
    this.payload = event.payload;
    this.meta = event.meta;
    this.priority = event.priority ?? 0;
    this.createdAt = event.createdAt;
    this.partition = event.partition;
    this.offset = event.offset;
    this.attempt = delivery.attempt;
    this.ackTimeoutMs = delivery.ackTimeoutMs;
    this.#model = model;
    this.#delivery = delivery;
    this.#onAnswered = onAnswered;
  }

  static deliveryOf(event: LocalEventDelivery): Delivery {
    return event.#delivery;
  }

  get deliveryId(): string {
    return this.#delivery.deliveryId;
  }

  get batchNumber(): number | undefined {
    const { bytes } = must(this.#delivery.events[0]);
    return readJoinBatchNumber(bytes, 0, bytes.length);
  }

  get isAnswered(): boolean {
    return this.#isAnswered || this.#delivery.isSettledInTransaction;
  }

  get isLastAttempt(): boolean {
    return this.#delivery.isLastAttempt;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController();
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    }
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#aborted ??= reason;
    this.#controller?.abort(reason);
  }

  ack(options?: AckOptions): Promise<void> {
    const acked = this.#settle(() => ackOutcome(options));
    if (!this.#delivery.group.ephemeral) return acked;
    return acked.catch((error: unknown) => {
      // NOT_FOUND means that the private subscription has ended, so the acknowledgement is moot.
      if (!isCronosError(error, "NOT_FOUND")) throw error;
    });
  }

  nack(error?: string, options?: NackOptions): Promise<void> {
    return this.#settle(() => nackOutcome(error, options));
  }

  async postpone(delayMs: number): Promise<void> {
    checkDelay("Postpone delayMs", delayMs);
    await this.#settle(() => ({ ok: false, error: "", delayMs, isPostponed: true }));
  }

  async postponeKey(delayMs: number): Promise<void> {
    checkDelay("Postpone delayMs", delayMs);
    const outcome = { ok: false, error: "", delayMs, isPostponed: true, postponesKey: true };
    const invalid = findInvalidOutcomeError(this.#delivery, outcome);
    if (invalid !== undefined) throw invalid;
    await this.#settle(() => outcome);
  }

  async extend(ms?: number): Promise<void> {
    if (ms !== undefined) checkDelay("Extend ms", ms);
    this.#model.responses.extend(this.#delivery, ms);
  }

  /**
   * Removes the deadline. An in-process handler counts as alive while the database is open, so
   * there is no heartbeat to stop.
   */
  hold(): () => void {
    if (this.#delivery.isOpen) {
      this.#model.responses.extend(this.#delivery, Number.POSITIVE_INFINITY);
    }
    return () => {};
  }

  /**
   * Stores the event's outcome. If `outcomeOf` throws, the promise rejects and the event stays in
   * progress.
   */
  #settle(outcomeOf: () => DeliveryOutcome): Promise<void> {
    // This runs for every event, so it avoids the promises of an async function.
    try {
      const outcome = outcomeOf();
      const { responses } = this.#model;
      // Do not count the event as answered inside a transaction callback, where settle() fails the
      // transaction and stores no outcome.
      if (!responses.isInTransaction) {
        this.#isAnswered = true;
        this.#onAnswered(this.#delivery, outcome);
      }
      return responses.settle(this.#delivery, outcome).then(ignoreOffset);
    } catch (error) {
      return Promise.reject(error);
    }
  }
}

function ignoreOffset(): void {}

function revokedError(reason: string): CronosError {
  return new CronosError("CLOSED", `Delivery was revoked: ${reason}`);
}
