/**
 * Takes events by polling, as from a queue: for clients that can only wait for the response to a
 * request.
 *
 *   joining ──▶ waiting ──events come──▶ collecting ──enough, or no more at hand──▶ taken
 *      └───────────┴──time is over, cancel()──┴──▶ nothing taken
 *
 * A client is a member of the group only until its request ends. So no events wait for a client
 * that may never poll again, and a client that polls counts as alive. Events that it took stay with
 * it until the time to acknowledge is over. Events that arrive too late for a request go back to
 * the queue without using up an attempt.
 */
import { CronosError } from "../../base/errors.ts";
import type { SubscribeRequest } from "../../models/events/deliveries/consumers.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Delivery, Member, Subscriber } from "../../models/events/groups/group.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { EncodedDelivery } from "./encoded-events.ts";

/** Most events taken at once. */
export const TAKE_COUNT_MAX = 1000;
/** Bytes of events above which no more are added to them. */
export const TAKE_BYTES = 4 * 1024 * 1024;
/** Turns that a busy group gets to find events for a request that does not wait. */
const TURNS_MAX = 100;

export interface TakeOptions {
  readonly topic: string;
  readonly group: string;
  /** Most events, 1 to TAKE_COUNT_MAX. */
  readonly count: number;
  /** How long to wait for the first one; 0: not at all, Infinity: for ever. */
  readonly waitMs: number;
}

/** Polling for events, for protocols whose clients send requests. */
export interface EventTakes {
  takeEncoded(options: TakeOptions): EncodedTake;
}

export interface EncodedTake {
  /**
   * Resolves with the events taken. Each is a delivery of its own, and its time to acknowledge
   * begins now. Resolves with none when the wait is over. Rejects when the group is removed.
   */
  readonly taken: Promise<readonly EncodedDelivery[]>;
  /** Waits no longer: nothing is taken, unless that has happened. */
  cancel(): void;
}

export const nothingTaken: EncodedTake = { taken: Promise.resolve([]), cancel: () => {} };

export class EventTake implements EncodedTake, Subscriber {
  readonly taken: Promise<readonly Delivery[]>;
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #count: number;
  readonly #settle: (outcome: readonly Delivery[] | CronosError) => void;
  #member: Member | undefined;
  #deliveries: Delivery[] = [];
  #bytes = 0;
  #isLooking = false;
  /** Deliveries that were there at the last look, and how often it looked. */
  #seen = 0;
  #looks = 0;
  /** Without events it ends. */
  #isTimeOver: boolean;
  #isOver = false;
  readonly #timer: Timer | undefined;

  constructor(
    model: EventsModel,
    options: {
      readonly clock: Clock;
      readonly request: SubscribeRequest;
      readonly count: number;
      readonly waitMs: number;
    },
  ) {
    const { clock, request, count, waitMs } = options;
    this.#model = model;
    this.#clock = clock;
    this.#count = count;
    let settle: (outcome: readonly Delivery[] | CronosError) => void = () => {};
    this.taken = new Promise((resolve, reject) => {
      settle = (outcome) => (outcome instanceof CronosError ? reject(outcome) : resolve(outcome));
    });
    this.#settle = settle;
    this.#isTimeOver = waitMs === 0;
    if (waitMs > 0 && waitMs < Number.POSITIVE_INFINITY) {
      this.#timer = clock.after(waitMs, () => this.#timeIsOver());
    }
    model.consumers.subscribe({ ...request, isBrief: true }, this).then(
      (member) => this.#joined(member),
      (error: CronosError) => this.#end(error),
    );
  }

  cancel(): void {
    this.#end([]);
  }

  deliver(delivery: Delivery): boolean {
    this.#deliveries.push(delivery);
    for (const { bytes } of delivery.events) this.#bytes += bytes.length;
    this.#lookSoon();
    return this.#bytes < TAKE_BYTES;
  }

  revoked(delivery: Delivery): void {
    this.#deliveries = this.#deliveries.filter((each) => each !== delivery);
  }

  dropped(): void {
    this.#lookSoon();
  }

  ended(reason: string): void {
    this.#end(new CronosError("CLOSED", `Take ended: ${reason}`));
  }

  moved(): void {
    this.#end(this.#deliveries);
  }

  #joined(member: Member): void {
    this.#member = member;
    if (this.#isOver) this.#leave();
    else this.#ask(member);
  }

  #ask(member: Member): void {
    member.want(this.#count);
    this.#model.dispatcher.requestPump(member.group);
    if (this.#isTimeOver) this.#lookSoon();
  }

  #timeIsOver(): void {
    this.#isTimeOver = true;
    if (this.#member === undefined) this.#end([]);
    else this.#lookSoon();
  }

  /** Others receive events in the same turn, and more may come in the next one. */
  #lookSoon(): void {
    if (this.#isLooking || this.#isOver) return;
    this.#isLooking = true;
    this.#clock.soon(() => {
      this.#isLooking = false;
      if (this.#member !== undefined && !this.#isOver) this.#look(this.#member);
    });
  }

  #look(member: Member): void {
    // They have used up some of the group's rate. deliver() or dropped() follows.
    if (member.heldBackEvents > 0) return;
    const { length } = this.#deliveries;
    const isGrowing = length > this.#seen;
    this.#seen = length;
    if (length > 0) {
      if (isGrowing && length < this.#count && this.#bytes < TAKE_BYTES) this.#lookSoon();
      else this.#end(this.#deliveries);
      return;
    }
    const isBusy = member.group.pumpScheduled && ++this.#looks < TURNS_MAX;
    if (this.#isTimeOver && !isBusy) this.#end([]);
    else if (this.#isTimeOver) this.#lookSoon();
    // All events that came were revoked.
    else this.#ask(member);
  }

  #end(outcome: readonly Delivery[] | CronosError): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.cancel();
    if (!(outcome instanceof CronosError)) {
      for (const delivery of outcome) this.#model.dispatcher.start(delivery);
    }
    this.#leave();
    this.#settle(outcome);
  }

  #leave(): void {
    if (this.#member === undefined) return;
    const { consumers, dispatcher } = this.#model;
    consumers.leave(this.#member, { kind: "closed" }).catch(() => undefined);
    // Members that are stuck get nothing while there is another one.
    dispatcher.requestPump(this.#member.group);
  }
}
