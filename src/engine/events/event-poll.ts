/**
 * Long polling for events, for clients that only support request and response.
 *
 *   joining ──▶ waiting ──events arrive──▶ collecting ──enough, or no more ready──▶ taken
 *      └───────────┴──timeout, cancel()───────┴──▶ nothing taken
 *
 * A client is a member of the group only while its request lasts. So no events are reserved for a
 * client that may never poll again, and a polling client counts as alive. The client holds the
 * events that it took until their acknowledgement timeout. Events that arrive too late for a
 * request return to the queue without using up an attempt.
 */
import { CronosError } from "../../base/errors.ts";
import type { SubscribeRequest } from "../../models/events/deliveries/consumers.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Delivery, GroupMember, Subscriber } from "../../models/events/groups/group.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { EncodedDelivery } from "./encoded-events.ts";

/** The maximum number of events per request. */
export const POLL_EVENTS_MAX = 1000;
/** A response stops collecting events once it reaches this size. */
export const POLL_BYTES_MAX = 4 * 1024 * 1024;
/**
 * The maximum number of ticks or slices that a non-blocking request waits for a busy group to find events.
 */
const TICKS_MAX = 100;
/**
 * A request that is younger than this waits longer for a group that is still parking, skipping or
 * checking its backlog. Otherwise the client would conclude that the queue is empty.
 */
const BACKLOG_WAIT_MS_MAX = 5000;

export interface EventPollOptions {
  readonly topic: string;
  readonly group: string;
  /** The maximum number of events, from 1 to POLL_EVENTS_MAX. */
  readonly count: number;
  /** How long to wait for the first event. 0 does not wait, and Infinity waits forever. */
  readonly waitMs: number;
}

/** The polling interface for request-response protocols. */
export interface EventPollingApi {
  takeEncoded(options: EventPollOptions): EventPollHandle;
}

export interface EventPollHandle {
  /**
   * Resolves to the taken events, or to an empty list on timeout. Each event is a separate delivery
   * whose acknowledgement timeout starts now. Rejects if the group is deleted.
   */
  readonly taken: Promise<readonly EncodedDelivery[]>;
  /** Stops waiting. No events are taken unless `taken` has already resolved. */
  cancel(): void;
}

export const emptyPoll: EventPollHandle = { taken: Promise.resolve([]), cancel: () => {} };

export class EventPoll implements EventPollHandle, Subscriber {
  readonly taken: Promise<readonly Delivery[]>;
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #count: number;
  readonly #startedAt: number;
  readonly #settle: (outcome: readonly Delivery[] | CronosError) => void;
  #member: GroupMember | undefined;
  #deliveries: Delivery[] = [];
  #bytes = 0;
  #isCheckScheduled = false;
  /** The number of deliveries at the last check, and the number of checks made so far. */
  #seen = 0;
  #checks = 0;
  /** True once the wait has expired, so that the request ends even without events. */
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
    this.#startedAt = clock.monotonic();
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
    this.#scheduleCheck();
    return this.#bytes < POLL_BYTES_MAX;
  }

  revoked(delivery: Delivery): void {
    this.#deliveries = this.#deliveries.filter((each) => each !== delivery);
  }

  dropped(): void {
    this.#scheduleCheck();
  }

  ended(reason: string): void {
    this.#end(new CronosError("CLOSED", `Take ended: ${reason}`));
  }

  moved(): void {
    this.#end(this.#deliveries);
  }

  #joined(member: GroupMember): void {
    this.#member = member;
    if (this.#isOver) this.#leave();
    else this.#request(member);
  }

  #request(member: GroupMember): void {
    member.want(this.#count);
    this.#model.dispatcher.requestPump(member.group);
    if (this.#isTimeOver) this.#scheduleCheck();
  }

  #timeIsOver(): void {
    this.#isTimeOver = true;
    if (this.#member === undefined) this.#end([]);
    else this.#scheduleCheck();
  }

  /**
   * Checks in the next tick whether the poll can end, because the dispatcher may still deliver more
   * events in this tick.
   */
  #scheduleCheck(): void {
    if (this.#isCheckScheduled || this.#isOver) return;
    this.#isCheckScheduled = true;
    this.#clock.soon(() => {
      this.#isCheckScheduled = false;
      if (this.#member !== undefined && !this.#isOver) this.#check(this.#member);
    });
  }

  #check(member: GroupMember): void {
    // Keep polling while assigned events wait for their starts to be stored, because they already
    // count against the rate limit. deliver() or dropped() will be called for them.
    if (member.heldBackEvents > 0) return;
    const { length } = this.#deliveries;
    const isGrowing = length > this.#seen;
    this.#seen = length;
    if (length > 0) {
      if (isGrowing && length < this.#count && this.#bytes < POLL_BYTES_MAX) this.#scheduleCheck();
      else this.#end(this.#deliveries);
      return;
    }
    const { pumpScheduled, pumpPause, isPumpUnfinished } = member.group;
    const awaitsBacklog =
      isPumpUnfinished && this.#clock.monotonic() - this.#startedAt < BACKLOG_WAIT_MS_MAX;
    const isBusy = pumpScheduled && (awaitsBacklog || ++this.#checks < TICKS_MAX);
    if (this.#isTimeOver && !isBusy) this.#end([]);
    else if (this.#isTimeOver && pumpPause) void pumpPause.then(() => this.#scheduleCheck());
    else if (this.#isTimeOver) this.#scheduleCheck();
    // All delivered events were revoked, so ask again.
    else this.#request(member);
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
    // Dispatch the group's events again. Unresponsive members were skipped while this poll was a
    // member, and can now receive events.
    dispatcher.requestPump(this.#member.group);
  }
}
