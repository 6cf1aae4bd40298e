/**
 * Handles the responses of consumers to deliveries: acknowledgements, rejections, lease extensions
 * and progress reports. A response needs only the delivery id, so it may arrive after a timeout, a
 * restart or the end of its subscription.
 */
import type { CronosError } from "../../../base/errors.ts";
import { CONSUMER_RECONNECT_TIMEOUT_MS } from "../../../base/reconnect-times.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventResultStore } from "../results/event-results.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { topicIdOfDeliveryId } from "../groups/delivery-id.ts";
import { deleteDeadLetterOnLateAck } from "../groups/dead-letters.ts";
import type { DeliveryDispatcher } from "./dispatcher.ts";
import type { Delivery, Group, GroupMember } from "../groups/group.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import {
  unknownDeliveryError,
  expiredDeliveryIdError,
  alreadyRedeliveredError,
} from "./delivery-errors.ts";
import {
  groupOfDelivery,
  findOpenDelivery,
  findOrRecreateDelivery,
  isAttempt,
  isUnanswered,
} from "./delivery-lookup.ts";
import type { DeliveryLookupDependencies } from "./delivery-lookup.ts";
import type {
  DeliveryOutcome,
  DeliveryOutcomeWriter,
  FailureOutcome,
} from "./delivery-outcome-writer.ts";
import type { Topic } from "../topics/topic.ts";

export interface DeliveryResponseDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly dispatcher: DeliveryDispatcher;
  readonly settler: DeliveryOutcomeWriter;
  readonly results: EventResultStore;
}

export class DeliveryResponseHandler {
  readonly #deps: DeliveryResponseDependencies;
  readonly #dispatcher: DeliveryDispatcher;
  readonly #outcomeWriter: DeliveryOutcomeWriter;
  /** The last error that settleIn() threw, which strictly() rethrows. */
  #refusal: CronosError | undefined;
  /** Whether the callback of a transaction is running. */
  isInTransaction = false;

  constructor(deps: DeliveryResponseDependencies) {
    this.#deps = deps;
    this.#dispatcher = deps.dispatcher;
    this.#outcomeWriter = deps.settler;
  }

  /**
   * Stores the outcome of a delivery, given as an object or by id; see
   * DeliveryOutcomeWriter.settle(). An id stays valid until its event has an outcome, even if the
   * delivery has timed out.
   */
  settle(delivery: Delivery | string, outcome: DeliveryOutcome): Promise<number> {
    // This call is not allowed inside a transaction's callback. Neither is shard.execute(), so call
    // it only to get its error.
    if (this.isInTransaction) return this.#deps.shard.execute(() => 0);
    const known = typeof delivery === "string" ? this.#dispatcher.open.find(delivery) : delivery;
    if (known?.isOpen === true) return this.#answered(known, outcome);
    this.#dispatcher.cancelledWork.end(delivery);
    const id = typeof delivery === "string" ? delivery : delivery.deliveryId;
    return this.#settleLate(id, outcome);
  }

  /**
   * Stores a delivery's outcome atomically with the other writes of a running operation. Throws
   * NOT_FOUND if the delivery has an outcome or another consumer has its event, because the work
   * would then be done twice. The whole operation must then be undone.
   */
  settleIn(tx: Transaction, id: string, outcome: DeliveryOutcome): void {
    const delivery = this.#findForHandler(id);
    if (delivery !== undefined) {
      tx.onApplied(() => {
        this.#dispatcher.recordResponse(delivery);
        if (outcome.ok) this.#keepPace(delivery);
      });
    }
    if (delivery?.isSettling === false) this.#outcomeWriter.settleIn(tx, delivery, outcome);
    else if (!this.#isWatched(id)) throw (this.#refusal = expiredDeliveryIdError(id));
  }

  /** Runs a transaction's callback. Throws if settleIn() threw, even if the callback caught it. */
  strictly<T>(run: () => T): T {
    this.#refusal = undefined;
    this.isInTransaction = true;
    let result: T;
    try {
      result = run();
    } finally {
      this.isInTransaction = false;
    }
    if (this.#refusal !== undefined) throw this.#refusal;
    return result;
  }

  /**
   * Extends the delivery's lease to `ms` from now (by default the topic's `ackTimeoutMs`), and
   * returns that duration. Throws NOT_FOUND if the delivery is no longer in progress.
   *
   * An extension with `ms` also undoes a recall. One without does not, because clients send it to
   * check a buffered event, and drop that event when its revocation arrives.
   */
  extend(delivery: Delivery | string, ms?: number): number {
    if (typeof delivery === "string" && ms !== undefined) this.#undoRecall(delivery);
    const known = typeof delivery === "string" ? this.#findOpenOrLeased(delivery) : delivery;
    if (known === undefined || !known.isOpen || known.isSettling) {
      this.#dispatcher.cancelledWork.extend(delivery, ms);
      throw unknownDeliveryError();
    }
    const leaseMs = ms ?? known.ackTimeoutMs;
    this.#dispatcher.recordResponse(known);
    this.#dispatcher.start(known);
    this.#dispatcher.extend(known, leaseMs);
    known.isExtended = true;
    known.storeAgain = undefined;
    return leaseMs;
  }

  /**
   * Returns a promise if a late response with this id must wait for a sliced commit. It does only if
   * its event may be queued. Otherwise the event may have a lease, which would expire meanwhile.
   */
  whenRecallable(id: string): Promise<void> | undefined {
    if (this.#deps.shard.sliced.repetitionEnded === undefined) return undefined;
    const { open, cancelledWork } = this.#dispatcher;
    if (open.find(id) !== undefined || cancelledWork.has(id)) return undefined;
    const place = open.decodeId(id);
    const group = place && groupOfDelivery(this.#deps, place);
    if (place === undefined || group === undefined || findOpenDelivery(open, group, place))
      return undefined;
    return this.#dispatcher.whenQueueThaws(group.topic);
  }

  /** Returns the delivery, if its consumer still has it and has given no outcome. */
  inProgress(id: string): Delivery | undefined {
    const delivery = this.#findForHandler(id);
    return delivery?.isOpen === true && !delivery.isSettling ? delivery : undefined;
  }

  /** See CancelledDeliveryTracker.msSinceLost(). */
  msSinceLost(group: Group, eventId: string): number | undefined {
    return this.#dispatcher.cancelledWork.msSinceLost(group, eventId);
  }

  /** Stores a progress report. Throws NOT_FOUND if the delivery is not in progress. */
  reportProgress(tx: Transaction, id: string, progress: string): void {
    if (this.whenRecallable(id) !== undefined) this.#deps.shard.sliced.refuse();
    const delivery = this.#findForHandler(id);
    if (delivery === undefined || !delivery.isOpen || delivery.isSettledInTransaction)
      throw unknownDeliveryError();
    for (const { partition, offset } of delivery.events) {
      const location = { partition: delivery.group.topic.partition(partition), offset };
      this.#deps.results.progressed(tx, location, progress);
    }
  }

  /**
   * Restores the remaining lease time of a delivery in progress after its topic moved to this
   * shard.
   */
  giveTime(id: string, ms: number): void {
    const delivery = this.#findOpenOrLeased(id);
    if (delivery?.startedAt !== undefined) this.#dispatcher.extend(delivery, ms);
  }

  /** Returns the topic of the delivery with this id, or undefined if the id is invalid. */
  topicOf(id: string): Topic | undefined {
    const { open } = this.#dispatcher;
    const known = open.find(id);
    if (known !== undefined) return known.group.topic;
    const topicId = topicIdOfDeliveryId(open.key, id);
    return topicId === undefined ? undefined : this.#deps.catalog.byId(topicId);
  }

  /**
   * Returns the delivery that now has this id's event, unless the id's own delivery has an outcome.
   * If the event is queued, takes it out of the queue into a new delivery.
   */
  recover(id: string): Delivery | undefined {
    const { place, delivery } = this.#recall(id) ?? {};
    if (place === undefined || delivery === undefined) return undefined;
    if (isUnanswered(place, delivery)) return delivery;
    if (isRecalled(delivery)) this.#dispatcher.giveBack(delivery);
    return undefined;
  }

  /**
   * Returns a recalled delivery to the member whose handler has it, if its event is still queued. In
   * a group with limits the recall stands, because another event may have taken its slot.
   */
  #undoRecall(id: string): void {
    const member = this.#recalledFrom(id);
    if (member === undefined || member.group.isLimited) return;
    const delivery = this.recover(id);
    if (delivery === undefined || delivery.member !== undefined || delivery.isSettling) return;
    this.#dispatcher.open.rename(delivery, id);
    this.#dispatcher.transfer(delivery, member);
  }

  /** Returns the member whose latest recall took this delivery away. */
  #recalledFrom(id: string): GroupMember | undefined {
    const { open } = this.#dispatcher;
    const place = open.find(id) === undefined ? open.decodeId(id) : undefined;
    const members = place && groupOfDelivery(this.#deps, place)?.members.values();
    return Array.from(members ?? []).find(({ recalledIds }) => recalledIds?.has(id));
  }

  /**
   * Works like #findOpenOrLeased() for a call that only a running handler makes, and leases the
   * event if it is queued. A crash or a lost connection requeues the events that were not known to
   * be in progress, and the handler's call can arrive before its consumer has resubscribed.
   * A recall in a group with limits stands, as in #undoRecall().
   */
  #findForHandler(id: string): Delivery | undefined {
    if (this.#recalledFrom(id)?.group.isLimited === true) return undefined;
    return this.#findOpenOrLeased(id, (queued) => {
      queued.isUnconfirmed = true;
      this.#dispatcher.lease(queued);
      this.#dispatcher.extend(queued, CONSUMER_RECONNECT_TIMEOUT_MS);
    });
  }

  /**
   * Returns the outstanding delivery with this id, including one that was restored from a stored
   * lease. After a restart, a consumer may refer to such a delivery before it has subscribed again.
   */
  #findOpenOrLeased(
    id: string,
    onQueued = (queued: Delivery): void => this.#dispatcher.giveBack(queued),
  ): Delivery | undefined {
    const { open } = this.#dispatcher;
    const known = open.find(id);
    if (known !== undefined) return known;
    const delivery = this.recover(id);
    if (delivery === undefined || delivery.member !== undefined) return undefined;
    if (isRecalled(delivery)) onQueued(delivery);
    if (!delivery.isOpen) return undefined;
    open.rename(delivery, id);
    return delivery;
  }

  #answered(delivery: Delivery, outcome: DeliveryOutcome): Promise<number> {
    this.#dispatcher.recordResponse(delivery);
    if (outcome.ok) this.#keepPace(delivery);
    return this.#outcomeWriter.settle(delivery, outcome);
  }

  /**
   * Returns whether the id belongs to a watch-only member, whose events count as acknowledged when
   * sent.
   */
  #isWatched(id: string): boolean {
    const location = this.#dispatcher.open.decodeId(id);
    const members = location && groupOfDelivery(this.#deps, location)?.members.values();
    return Array.from(members ?? []).some(({ isWatching }) => isWatching);
  }

  #keepPace({ member, events, sentAt, startedAt, priority }: Delivery): void {
    if (member === undefined) return;
    member.doneStartedAt = startedAt ?? sentAt;
    member.donePriority = priority;
    const now = this.#deps.clock.monotonic();
    const workMs = now - (startedAt ?? sentAt);
    member.pace.acknowledged(events.length, { now, workMs, isFull: member.credits <= 0 });
  }

  async #settleLate(id: string, outcome: DeliveryOutcome): Promise<number> {
    const frozen = this.whenRecallable(id);
    if (frozen !== undefined) await frozen;
    const isAborted = this.#recalledFrom(id)?.group.isLimited === true;
    const found = this.#recall(id);
    if (found === undefined) throw unknownDeliveryError();
    const { group, place, delivery } = found;
    const { partition, attempt } = place;
    if (outcome.ok) this.#dispatcher.recordLateResponse(group);
    // Refuse the response if the event has been redelivered in a batch, which can only be
    // acknowledged or rejected as a whole.
    const batch = delivery === undefined && findOpenDelivery(this.#dispatcher.open, group, place);
    if (batch && !group.ephemeral) throw alreadyRedeliveredError();
    if (!outcome.ok)
      return this.#refuseLate(delivery, attempt, isAborted ? withoutAttempt(outcome) : outcome);
    if (delivery !== undefined) {
      const offset = await this.#outcomeWriter.settle(delivery, outcome);
      delivery.member?.subscriber.revoked?.(delivery, "Another consumer acknowledged the event");
      return offset;
    }
    // If timeouts made the event a dead letter, delete the dead letter, because its handler has
    // succeeded after all.
    const { shard, results } = this.#deps;
    const isDead = await shard.execute((tx) => {
      if (!deleteDeadLetterOnLateAck(tx, group, place)) return false;
      const at = { partition: group.topic.partition(partition), offset: place.offset };
      results.acknowledgedLate(tx, group, { ...at, result: outcome.result });
      return true;
    });
    // The event is already finished. Report that as an error, except to a subscription with its own
    // ephemeral group, whose events the dispatcher may have acknowledged on its behalf.
    if (!isDead && !group.ephemeral) throw unknownDeliveryError({ isSettled: true });
    return group.partitions.get(partition)?.committedOffset ?? 0;
  }

  /**
   * Resolves a delivery id to its group, its location and the delivery that has the event now. If
   * the event is queued, it is taken out of the queue. Returns undefined if the id is no longer
   * valid.
   */
  #recall(id: string) {
    const { catalog, groups, shard } = this.#deps;
    const { open } = this.#dispatcher;
    const location = open.decodeId(id);
    const group = location && groupOfDelivery({ catalog, groups }, location);
    if (location === undefined || group === undefined) return undefined;
    const deps: DeliveryLookupDependencies = {
      catalog,
      groups,
      open,
      views: { tip: shard.tip, durable: shard.durable },
      unclaimed: this.#dispatcher.createUnassigned.bind(this.#dispatcher),
    };
    return { group, place: location, delivery: findOrRecreateDelivery(deps, group, location) };
  }

  /** Applies a late rejection, unless that attempt has already failed by timing out. */
  async #refuseLate(
    delivery: Delivery | undefined,
    attempt: number,
    outcome: DeliveryOutcome,
  ): Promise<number> {
    if (delivery !== undefined && isAttempt(delivery, attempt)) {
      if (delivery.member !== undefined) throw alreadyRedeliveredError();
      return this.#outcomeWriter.settle(delivery, outcome);
    }
    if (delivery !== undefined && isRecalled(delivery)) this.#dispatcher.giveBack(delivery);
    await this.#deps.shard.tipDurable();
    throw unknownDeliveryError({ isSettled: true });
  }
}

/** Returns whether the lookup of an id has just created the delivery, from a queued event. */
function isRecalled({ member, startedAt }: Delivery): boolean {
  return member === undefined && startedAt === undefined;
}

/** A handler whose recall stands can fail because its calls are refused, before it is aborted. */
function withoutAttempt(outcome: FailureOutcome): FailureOutcome {
  if (outcome.isFinal === true || outcome.isPostponed === true) return outcome;
  return { ok: false, error: "", delayMs: 0, isPostponed: true };
}
