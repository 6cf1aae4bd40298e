/**
 * A subscription in the process of the database.
 *
 * Events are fetched when the consumer requests one, plus a few more if it is fast. Events that
 * wait in this buffer could be processed by another consumer.
 */
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { SubscribeRequest } from "../../models/events/deliveries/consumers.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Delivery, Member, Subscriber } from "../../models/events/groups/group.ts";
import type { Outcome } from "../../models/events/deliveries/settler.ts";
import { decodeEvent } from "../../models/events/messages/stored-event.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { EventSource, TakenEvent } from "./event-source.ts";
import { eventsOf } from "./event-source.ts";
import type { EventDelivery, NackOptions } from "./events-api.ts";
import { checkDelay } from "./check-delay.ts";
import type { HandlerTurns } from "./handler-turns.ts";
import { ackOutcome, nackOutcome } from "./nack-options.ts";
import type { AckOptions } from "./results-api.ts";
import { outcomeError } from "../../models/events/deliveries/settler.ts";

/** Events are fetched ahead for so long: the pause between two fetches is a small part of it. */
const AHEAD_MS = 10;
const AHEAD_MAX = 1000;

export class LocalSubscription implements EventSource, Subscriber {
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #turns: HandlerTurns;
  readonly #joined: Promise<Member>;
  #member: Member | undefined;
  readonly #queue = new Fifo<Delivery>();
  /** Events in work. */
  readonly #inWork = new Map<Delivery, LocalEvent>();
  readonly #onClosed: () => void;
  readonly #alive: Timer;
  #waiting: (() => void)[] = [];
  /** A waiting caller will be woken when it is its turn. */
  #isCalling = false;
  #ended: CronosError | undefined;
  #closed = false;
  /** Events that were requested and have not come yet. */
  #asked = 0;
  /** Events taken since the last fetch, and when that was. */
  #taken = 0;
  #fetchedAt = 0;

  constructor(
    model: EventsModel,
    options: {
      readonly clock: Clock;
      readonly turns: HandlerTurns;
      readonly request: SubscribeRequest;
      readonly onClosed: () => void;
    },
  ) {
    this.#model = model;
    this.#clock = options.clock;
    this.#turns = options.turns;
    this.#onClosed = options.onClosed;
    this.#alive = options.clock.keepAlive();
    this.#joined = model.consumers.subscribe(options.request, this).then((member) => {
      this.#member = member;
      if (this.#waiting.length > 0) this.#fetch();
      return member;
    });
    // take() throws the error; without a take() no caller waits for it.
    this.#joined.catch((error: CronosError) => this.#end(error));
  }

  deliver(delivery: Delivery): boolean {
    this.#asked--;
    this.#queue.push(delivery);
    this.#callNext();
    return true;
  }

  revoked(delivery: Delivery, reason: string): void {
    this.#inWork.get(delivery)?.abort(takenAway(reason));
    this.#inWork.delete(delivery);
  }

  settled(delivery: Delivery): void {
    this.#inWork.delete(delivery);
    this.#turns.end(delivery);
  }

  ended(reason: string): void {
    this.#end(new CronosError("CLOSED", `Subscription ended: ${reason}`));
  }

  /** Ends without an error: the database is closing. */
  finish(): void {
    this.#closed = true;
    this.#queue.clear();
    this.#alive.cancel();
    this.#onClosed();
    this.#wakeAll();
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
    return eventsOf(this);
  }

  async take(): Promise<TakenEvent | undefined> {
    for (;;) {
      const event = this.#next();
      if (event !== undefined) return event;
      const isEmpty = this.#queue.size === 0;
      if (isEmpty && this.#closed) return undefined;
      if (isEmpty && this.#ended !== undefined) throw this.#ended;
      const isWoken = new Promise<void>((resolve) => this.#waiting.push(resolve));
      if (isEmpty) this.#fetch();
      else this.#callNext();
      await isWoken;
    }
  }

  takeAfter(before: TakenEvent): TakenEvent | undefined {
    const done = before instanceof LocalEvent ? LocalEvent.deliveryOf(before) : undefined;
    if (done !== undefined) this.#turns.end(done);
    return this.#next(before.isAnswered ? undefined : done);
  }

  /**
   * Takes the next event, if there is one and a handler may begin now; `done` is what the same
   * handler has just done, and acknowledges next.
   */
  #next(done?: Delivery): LocalEvent | undefined {
    while (!this.#turns.isTaken) {
      const delivery = this.#queue.shift();
      if (delivery === undefined) return undefined;
      // It may have been revoked while it waited here. Those of a private subscriber that only
      // reads are acknowledged already.
      if (!delivery.isOut && !delivery.isAcknowledged) continue;
      this.#taken++;
      this.#model.dispatcher.start(delivery);
      this.#model.inWork.started(delivery, done);
      this.#turns.begin(delivery);
      this.#callNext();
      const event = new LocalEvent(this.#model, delivery, this.#onAnswered);
      if (delivery.isOut) this.#inWork.set(delivery, event);
      return event;
    }
    return undefined;
  }

  /**
   * Wakes a waiting caller when it is its turn. One that goes from event to event takes those that
   * were requested for the others, too: more are requested then.
   */
  #callNext(): void {
    if (this.#isCalling || this.#waiting.length === 0) return;
    this.#isCalling = true;
    this.#turns.next(() => {
      this.#isCalling = false;
      if (this.#queue.size > 0) this.#waiting.shift()?.();
      else if (this.#asked < this.#waiting.length) this.#fetch();
    });
  }

  readonly #onAnswered = (delivery: Delivery, outcome: Outcome): void => {
    this.#inWork.delete(delivery);
    this.#turns.end(delivery);
    if (!outcome.ok && outcome.isPostponed !== true) return;
    // The mark cannot hold a result. If a crash loses it, the same attempt must run again.
    const isDone = outcome.ok && outcome.result === undefined;
    this.#model.inWork.answered(delivery, isDone ? "acknowledged" : "postponed");
  };

  /** Requests an event for each waiting caller, and as many more as were taken lately. */
  #fetch(): void {
    const member = this.#member;
    if (member === undefined) return;
    const now = this.#clock.monotonic();
    const perMs = this.#taken / Math.max(now - this.#fetchedAt, 0.01);
    const quick = Math.min(2 * this.#taken, Math.floor(perMs * AHEAD_MS), AHEAD_MAX);
    // Events that wait here would count as in work for the limits of the group.
    const ahead = member.group.isLimited ? 0 : quick;
    this.#taken = 0;
    this.#fetchedAt = now;
    this.#asked = this.#waiting.length + ahead;
    member.want(this.#asked);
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

/** One event. Fields of its own and shared methods: it is made for every event. */
class LocalEvent implements TakenEvent {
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
  readonly #onAnswered: (delivery: Delivery, outcome: Outcome) => void;
  #isAnswered = false;
  /** Created on demand: most handlers do not. */
  #controller: AbortController | undefined;
  #aborted: Error | undefined;

  constructor(
    model: EventsModel,
    delivery: Delivery,
    onAnswered: (delivery: Delivery, outcome: Outcome) => void,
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

  static deliveryOf(event: LocalEvent): Delivery {
    return event.#delivery;
  }

  get deliveryId(): string {
    return this.#delivery.deliveryId;
  }

  get isAnswered(): boolean {
    return this.#isAnswered || this.#delivery.isStored;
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
      // The subscription may have ended meanwhile: then no caller waits for this.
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
    const invalid = outcomeError(this.#delivery, outcome);
    if (invalid !== undefined) throw invalid;
    await this.#settle(() => outcome);
  }

  async extend(ms?: number): Promise<void> {
    if (ms !== undefined) checkDelay("Extend ms", ms);
    this.#model.consumers.extend(this.#delivery, ms);
  }

  /**
   * A no-op: the handler is in this process, so it counts as working while the database is open.
   */
  hold(): () => void {
    if (this.#delivery.isOut) {
      this.#model.consumers.extend(this.#delivery, Number.POSITIVE_INFINITY);
    }
    return () => {};
  }

  /** An error of `outcomeOf` rejects the promise, and leaves the event unanswered. */
  async #settle(outcomeOf: () => Outcome): Promise<void> {
    const outcome = outcomeOf();
    const { consumers } = this.#model;
    // In the function of a transaction this call only makes the transaction fail.
    if (!consumers.isInTransaction) {
      this.#isAnswered = true;
      this.#onAnswered(this.#delivery, outcome);
    }
    await consumers.settle(this.#delivery, outcome);
  }
}

function takenAway(reason: string): CronosError {
  return new CronosError("CLOSED", `Delivery was revoked: ${reason}`);
}
