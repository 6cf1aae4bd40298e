/**
 * Tracks the deliveries that pump.ts creates for group members, and when a handler started each
 * delivery.
 *
 * A remote consumer buffers events, and does not report when a handler takes the next event.
 * Handlers take events in order, so the dispatcher infers it: the first deliveries, one per
 * handler, are in progress, and so is everything sent before an acknowledged delivery. A consumer
 * that takes an urgent event out of order does report that; see priority-overtaking.ts.
 */
import type { ClusterCapabilities } from "../../../base/capabilities.ts";
import type { CleanupQueue } from "../../../ports/cleanup-queue.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Alarm } from "../timing/alarm.ts";
import type { Topic } from "../topics/topic.ts";
import { CancelledDeliveryTracker } from "./cancelled-delivery-tracker.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { Delivery } from "../groups/group.ts";
import type {
  DeliveryContent,
  DeliveryHooks,
  Group,
  GroupMember,
  DequeuedRetry,
  DequeuedEventRange,
} from "../groups/group.ts";
import { PerKeyEventOrderIndex } from "../groups/key-order.ts";
import { GroupDeliveryLimiter } from "../groups/limiter.ts";
import type { OpenDeliveryRegistry } from "./open-delivery-registry.ts";
import { deliveriesWronglyMarkedStarted } from "./priority-overtaking.ts";
import { areDeliveriesPaused, DeliveryPump } from "./pump.ts";
import type { SuccessorChecks } from "./pump.ts";
import { readDeliveredEventBytes } from "./delivery-lookup.ts";
import { refundDeliveryRateLimit } from "./start-records.ts";
import { cancelledReason, recallReasons } from "../groups/unanswered.ts";
import { topicHasWakeUps } from "../groups/wake-ups.ts";

const SLICED_COMMIT_EXTENSION_MS = 1000;
/** Relieving a member visits all of its deliveries, which may time out together. */
const RELIEF_INTERVAL_MS = 10;
/** A worker that crashes or hangs can leave tens of thousands of events at once. */
export const FAILED_EVENTS_PER_SLICE = 64;

/** Receives the dispatcher's notifications about deliveries. */
export interface DispatchListener {
  /** Called when a handler has started the delivery, or is assumed to have. */
  started(delivery: Delivery): void;
  /** Called when it turns out that no handler had started the delivery after all, or it is requeued. */
  stopped(delivery: Delivery): void;
  delivered(events: number): void;
  /** Called when `count` events that were due at `due` are delivered for the first time. */
  fired(due: number, count: number): void;
  timedOut(delivery: Delivery): void;
  /**
   * Called when no acknowledgement is expected, because the delivery's events no longer exist or
   * its member only watches events and never responds.
   */
  done(delivery: Delivery): void;
  /** Called when the delivery ends, whether it got an outcome, was requeued or was revoked. */
  dropped(delivery: Delivery): void;
}

export class DeliveryDispatcher {
  readonly open: OpenDeliveryRegistry;
  readonly cancelledWork: CancelledDeliveryTracker;
  /** While this returns true, the topic delivers nothing. EventsModel.resume() must follow. */
  isStopped: ((topic: Topic) => boolean) | undefined;
  readonly #shard: Shard;
  readonly #clock: Clock;
  /**
   * The alarm for acknowledgement timeouts. It uses elapsed time, so clock steps do not affect it.
   */
  readonly #timeouts: Alarm;
  readonly #unanswered: CleanupQueue;
  readonly #bufferedInTurn = new Set<GroupMember>();
  readonly #listener: DispatchListener;
  readonly #hooks: DeliveryHooks;
  readonly #pump: DeliveryPump;
  #inFlightEvents = 0;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly alarm: Alarm;
    readonly capabilities: ClusterCapabilities;
    readonly timeouts: Alarm;
    readonly unanswered: CleanupQueue;
    readonly successors: SuccessorChecks;
    readonly listener: DispatchListener;
    readonly open: OpenDeliveryRegistry;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#timeouts = options.timeouts;
    this.#unanswered = options.unanswered;
    this.#listener = options.listener;
    this.open = options.open;
    this.cancelledWork = new CancelledDeliveryTracker(options);
    this.#pump = new DeliveryPump(options, this);
    this.#hooks = {
      nameOf: (delivery) => this.open.assignId(delivery),
      read: (delivery, event) => readDeliveredEventBytes(this.#shard.tip, delivery, event),
      timedOut: (delivery) => this.#queueTimeout(delivery),
    };
  }

  /** The number of events that were delivered and have no outcome yet. */
  get inFlightEvents(): number {
    return this.#inFlightEvents;
  }

  /** Marks the delivery as started by a handler, and starts its acknowledgement timeout. */
  start(delivery: Delivery): void {
    if (delivery.startedAt !== undefined || !delivery.isOpen) return;
    delivery.startedAt = this.#clock.monotonic();
    const { member } = delivery;
    if (member !== undefined) {
      member.inProgress++;
      if (member.handlers === undefined) this.#markResponsive(member);
    }
    this.extend(delivery, delivery.ackTimeoutMs);
    this.#listener.started(delivery);
  }

  /** Sets the delivery's acknowledgement deadline to `ms` from now. */
  extend(delivery: Delivery, ms: number): void {
    delivery.endsAt = this.#clock.monotonic() + ms;
    if (ms === Number.POSITIVE_INFINITY) this.#timeouts.cancel(delivery);
    else this.#timeouts.setAfter(delivery, ms);
  }

  /** Records how many of the member's handlers are still busy with revoked events. */
  occupy(member: GroupMember, occupied: number): void {
    if (member.handlers === undefined || occupied === member.occupied) return;
    member.occupied = occupied;
    this.#applyOccupied(member);
    if (!member.group.isLimited) return;
    member.updateAvailability();
    this.requestPump(member.group);
  }

  /**
   * A worker that resumes after its timeouts reports each of thousands of revoked events, and
   * buffer() visits all of its deliveries. So further reports of a turn are applied together.
   */
  #applyOccupied(member: GroupMember): void {
    const { inProgress, occupied, handlers = Infinity, group } = member;
    if (inProgress <= Math.max(0, handlers - occupied)) return this.#startNext(member);
    if (this.#bufferedInTurn.has(member)) return;
    this.#bufferedInTurn.add(member);
    this.buffer(member);
    this.#clock.soon(() => {
      this.#bufferedInTurn.delete(member);
      if (group.members.get(member.id) === member) this.#applyOccupied(member);
    });
  }

  /** Marks started deliveries as buffered again if the member has too few handlers to run them. */
  buffer(member: GroupMember): void {
    const { handlers = Infinity, occupied } = member;
    const inWork = Array.from(member.deliveries).filter(({ startedAt }) => startedAt !== undefined);
    this.#stop(member, inWork.slice(Math.max(0, handlers - occupied)));
  }

  /** Undoes start() for these deliveries, and puts them at the front of the member's buffer. */
  #stop(member: GroupMember, deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) {
      delivery.startedAt = undefined;
      member.inProgress--;
      this.#timeouts.cancel(delivery);
      this.#listener.stopped(delivery);
    }
    member.refill([...deliveries, ...member.buffered]);
    this.#startNext(member);
  }

  /**
   * Handles a response that arrived after its timeout, which shows that a consumer considered stuck
   * is alive. The sender is unknown, so every stuck member of the group is marked as responsive
   * again.
   */
  recordLateResponse(group: Group): void {
    for (const member of group.members.values()) if (member.isStuck) this.#markResponsive(member);
  }

  /**
   * Records that a member responded to the delivery, and infers which deliveries it has started.
   */
  recordResponse(delivery: Delivery): void {
    const { member } = delivery;
    if (member === undefined) return;
    this.#markResponsive(member);
    member.hasAnswered = true;
    // Mark the buffered deliveries up to this one as started, because handlers take deliveries in
    // order.
    if (member.handlers === undefined || delivery.startedAt !== undefined) return;
    const overtaken: Delivery[] = [];
    while (member.buffered.size > 0 && delivery.startedAt === undefined) {
      const next = member.buffered.shift() as Delivery;
      if (member.takesByPriority && next.priority < delivery.priority) overtaken.push(next);
      else this.start(next);
    }
    if (overtaken.length > 0) member.refill([...overtaken, ...member.buffered]);
    if (!member.takesByPriority || member.lowestPriority >= delivery.priority) return;
    const wrong = deliveriesWronglyMarkedStarted(member, delivery);
    if (wrong.length > 0) this.#stop(member, wrong);
  }

  /**
   * Registers a delivery as in progress although it has no member, for example while its consumer
   * has yet to reconnect.
   */
  lease(delivery: Delivery): void {
    delivery.startedAt ??= this.#clock.monotonic();
    this.open.add(delivery);
    if (delivery.keys === undefined) this.count(delivery);
  }

  /** Assigns the delivery to the member, whichever member had it before. */
  transfer(delivery: Delivery, member: GroupMember): void {
    const { events, member: before } = delivery;
    if (before === undefined) this.#inFlightEvents += events.length;
    else {
      before.deliveries.delete(delivery);
      before.hold(-events.length);
      if (delivery.startedAt !== undefined) before.inProgress--;
    }
    delivery.member = member;
    delivery.startedAt = undefined;
    member.deliveries.add(delivery);
    member.hold(events.length);
    member.lowestPriority = Math.min(member.lowestPriority, delivery.priority);
    this.open.add(delivery);
    if (delivery.keys === undefined) this.count(delivery);
    this.start(delivery);
  }

  /**
   * Ends a delivery and frees its share of the member's and the group's limits. The caller must
   * have stored its outcome or requeued its events.
   */
  drop(delivery: Delivery): void {
    if (!delivery.isOpen) return;
    if (!delivery.isSettledInTransaction) this.#changesQueueOf(delivery.group);
    delivery.isOpen = false;
    this.open.remove(delivery);
    if (delivery.heldBackEvents > 0) refundDeliveryRateLimit(delivery);
    for (const key of delivery.keys ?? []) delivery.group.limiter?.end(key);
    this.#timeouts.cancel(delivery);
    this.#listener.dropped(delivery);
    const { member, events } = delivery;
    if (member === undefined) return;
    this.#inFlightEvents -= events.length;
    member.deliveries.delete(delivery);
    member.subscriber.dropped?.(delivery);
    if (delivery.startedAt !== undefined) member.inProgress--;
    member.hold(-events.length);
    this.#startNext(member);
    this.requestPump(member.group);
  }

  /**
   * Requeues the delivery's events without counting an attempt. Does nothing if a transaction has
   * written the delivery's outcome; the delivery then ends when that transaction is durable.
   */
  giveBack(delivery: Delivery): void {
    if (delivery.isSettledInTransaction) return;
    this.#listener.stopped(delivery);
    for (const { at, span, passedOver } of delivery.spans) at.giveBack(span, passedOver);
    for (const { retry } of delivery.retries.toReversed()) retry.owner.giveBack(retry);
    this.drop(delivery);
    this.requestPump(delivery.group);
  }

  /**
   * Marks the deliveries in `heldIds` as started and requeues the rest, before the member leaves.
   */
  keepOnly(member: GroupMember, heldIds: ReadonlySet<string>): void {
    for (const delivery of Array.from(member.deliveries)) {
      if (heldIds.has(delivery.deliveryId)) this.start(delivery);
      else if (!delivery.hasOutcome) this.giveBack(delivery);
    }
  }

  /** Requeues the deliveries that a departed member had only buffered. */
  memberLeft(member: GroupMember): void {
    this.#timeouts.cancel(member.hangSuspicion);
    for (const delivery of Array.from(member.deliveries)) {
      if (delivery.startedAt === undefined && !delivery.isSettling) this.giveBack(delivery);
    }
  }

  /**
   * Takes unstarted events back from a member that has stopped responding, if other members consume
   * their partitions. The rest stay, because they would only be sent to the same member again.
   */
  relieveStuckMember(member: GroupMember): void {
    const frozen = this.whenQueueThaws(member.group.topic);
    if (frozen !== undefined)
      return void frozen.then(() => member.isStuck && this.relieveStuckMember(member));
    const others = member.waiting.filter(({ spans, retries }) => {
      return [...spans, ...retries].every(({ at }) => member.group.isServed(at));
    });
    this.takeBack(member, others, recallReasons.stuck);
  }

  /** Stops or restarts deliveries after the group or its topic was paused or resumed. */
  applyPauseState(group: Group): void {
    if (areDeliveriesPaused(group)) this.#recallBuffered(group);
    else this.requestPump(group);
  }

  /**
   * Requeues the events that were sent but not started, for all members that let the server take
   * deliveries back.
   */
  #recallBuffered(group: Group): void {
    for (const member of group.members.values()) {
      if (member.handlers !== undefined && !member.isReturning) continue;
      this.takeBack(member, member.waiting, recallReasons.paused);
    }
  }

  /** Revokes the given deliveries from the member's buffer and requeues their events. */
  takeBack(member: GroupMember, deliveries: readonly Delivery[], reason: string): void {
    if (member.isReturning && deliveries.length > 0)
      member.recalledIds = new Set(deliveries.flatMap(({ knownId }) => knownId ?? []));
    for (const delivery of deliveries.toReversed()) {
      this.giveBack(delivery);
      member.subscriber.revoked?.(delivery, reason);
    }
    member.refill(Array.from(member.buffered));
  }

  /**
   * Requeues deliveries that never reached the consumer, and blocks the member until it resumes.
   */
  requeueUnsent(member: GroupMember, ids: readonly string[]): void {
    const unseen = ids.flatMap((id) => this.open.find(id) ?? []);
    member.isBlocked = true;
    const own = unseen.filter((each) => each.member === member && !each.isSettling);
    this.takeBack(member, own, "Its consumer had no room for it");
  }

  /**
   * Removes the events of one partition from the group's outstanding deliveries, after a seek. A
   * handler keeps the concurrency slots of all events that it has received.
   */
  revokePartition(tx: Transaction, group: Group, at: GroupPartition): void {
    const isElsewhere = (part: { readonly at: GroupPartition }): boolean => part.at !== at;
    const revoked: Delivery[] = [];
    for (const delivery of Array.from(this.open)) {
      if (delivery.group !== group || delivery.isSettledInTransaction) continue;
      if (!delivery.spans.some(isElsewhere) && !delivery.retries.some(isElsewhere)) {
        if (isRunning(delivery)) this.#keepSlotAfterSeek(delivery);
        revoked.push(delivery);
        continue;
      }
      delivery.spans = delivery.spans.filter(isElsewhere);
      delivery.retries = delivery.retries.filter(isElsewhere);
      const kept = delivery.events.filter(({ partition }) => partition !== at.partition.number);
      const droppedCount = delivery.events.length - kept.length;
      delivery.events = kept;
      if (droppedCount > 0 && !isRunning(delivery)) {
        for (const key of delivery.keys ?? []) group.limiter?.end(key);
        this.count(delivery);
      }
      this.#inFlightEvents -= droppedCount;
      delivery.member?.hold(-droppedCount);
    }
    this.cancelledWork.storeAfterSeek(tx, at);
    for (const delivery of revoked) {
      // An id that is created later must not refer to the event's next delivery.
      delivery.spans = [];
      delivery.retries = [];
      this.revoke(delivery, this.#reasonFor(delivery, `Group ${group.name} was moved`));
    }
  }

  /**
   * A remote consumer may only have buffered an event that keeps a slot. Clients report that, and so
   * free the slot, only if they are given the reason of a cancel.
   */
  #reasonFor(delivery: Delivery, reason: string): string {
    const isInferred = delivery.member?.handlers !== undefined && isRunning(delivery);
    return isInferred && delivery.group.isLimited ? cancelledReason : reason;
  }

  #keepSlotAfterSeek(delivery: Delivery): void {
    const [event] = delivery.events;
    // Retention may remove a skipped event before its handler ends.
    if (event !== undefined && delivery.keptTagsOf(event) === undefined) delivery.keepTags(event);
    this.cancelledWork.track(delivery);
  }

  /** Drops a delivery and informs its member. */
  revoke(delivery: Delivery, reason: string): void {
    if (!delivery.isOpen) return;
    this.drop(delivery);
    delivery.member?.subscriber.revoked?.(delivery, reason);
  }

  /** Revokes a cancelled event from its consumer. Any retry row has already been deleted. */
  cancelled(delivery: Delivery, reason: string): void {
    // There is nothing to revoke if the transaction that cancelled the event also stored the
    // delivery's outcome.
    if (delivery.isSettledInTransaction) return;
    // The next delivery skips the event, and moves the position past it.
    for (const { at, span } of delivery.spans) at.giveBack(span, span.count);
    if (isRunning(delivery)) this.cancelledWork.add(delivery);
    this.revoke(delivery, reason);
  }

  /**
   * Reconciles the outstanding deliveries after a rollback, which has requeued all of their events.
   * An event that a handler is running is taken out of the queue again; other deliveries are
   * revoked.
   */
  rebuilt(view: ReadView): void {
    for (const delivery of Array.from(this.open)) {
      if (this.#dequeueAgain(delivery, view)) {
        if (delivery.isSettledInTransaction) this.#returnToConsumer(delivery);
        continue;
      }
      // The lease row, if there is one, belongs to the event's next delivery.
      delivery.leaseKey = undefined;
      if (isRunning(delivery)) this.cancelledWork.track(delivery);
      this.revoke(delivery, this.#reasonFor(delivery, "Database could not store what was written"));
    }
  }

  #dequeueAgain(delivery: Delivery, view: ReadView): boolean {
    const { spans, retries, startedAt, isSettling, isSettledInTransaction: isStored } = delivery;
    const isSingle = spans.length + retries.length === 1 && (spans[0]?.span.count ?? 1) === 1;
    if (startedAt === undefined || (isSettling && !isStored) || !isSingle) return false;
    const again = spans.map(({ at, span }) => ({ at, span: at.pick(view, span.sequence) }));
    const retried = retries.map(({ at, retry }) => ({
      at,
      retry: at.pickRow(view, retry.offset),
    }));
    delivery.spans = again.filter((taken): taken is DequeuedEventRange => taken.span !== undefined);
    delivery.retries = retried.filter((taken): taken is DequeuedRetry => taken.retry !== undefined);
    return delivery.spans.length + delivery.retries.length === 1;
  }

  /**
   * Returns a delivery to its consumer after the transaction that stored its outcome was rolled
   * back.
   */
  #returnToConsumer(delivery: Delivery): void {
    delivery.resetSettlement();
    // Restart the timeout, because the consumer may never respond to the delivery again.
    this.extend(delivery, delivery.ackTimeoutMs);
  }

  close(): void {
    this.#pump.close();
    this.#timeouts.close();
  }

  requestPump(group: Group): void {
    this.#pump.request(group);
  }

  /** Applies the group's limits after they were changed or loaded. */
  applyLimits(group: Group): void {
    const queues = Array.from(group.partitions.values(), (at) => at.parked);
    // Only a group with a limiter delivers parked events, and one that is out may still come back.
    const isNeeded = group.isLimited || queues.some(({ waiting, out }) => waiting + out > 0);
    if (group.limiter?.limits.perKey?.tag !== group.limits.perKey?.tag) group.order?.invalidate();
    const isCounted = isNeeded || group.limiter !== undefined;
    group.limiter = isNeeded ? (group.limiter ?? this.#newLimiter(group)) : undefined;
    group.limiter?.change(group.limits);
    group.limiter?.resetRunningCounts();
    group.order = this.#orderOf(group);
    group.order?.wakeAll();
    if (group.order === undefined) for (const parked of queues) parked.markAllReady();
    for (const delivery of isCounted ? this.open : [])
      if (delivery.group === group) this.count(delivery);
    this.cancelledWork.countAgain(group);
    for (const member of group.members.values()) member.updateAvailability();
    this.requestPump(group);
  }

  /**
   * Counts the events of an existing delivery as running, for the concurrency limits of its group.
   */
  count(delivery: Delivery): void {
    const { limiter } = delivery.group;
    delivery.keys =
      limiter &&
      delivery.events.map((event) => {
        const tags = delivery.keptTagsOf(event);
        const key = tags === undefined ? limiter.keyOf(event.bytes) : limiter.keyOfTags(tags);
        limiter.adoptKey(key);
        return key;
      });
  }

  #orderOf(group: Group): PerKeyEventOrderIndex | undefined {
    const { limiter, limits, order, topic, id: groupId } = group;
    if (limiter === undefined || limits.perKey?.ordered !== true) return undefined;
    if (order !== undefined) return order;
    const onWork = (): void => this.requestPump(group);
    return new PerKeyEventOrderIndex({
      topicId: topic.id,
      groupId,
      shard: this.#shard,
      limiter,
      onWork,
    });
  }

  #newLimiter(group: Group): GroupDeliveryLimiter {
    const { partitions } = group;
    return new GroupDeliveryLimiter(group.limits, {
      time: () => ({ now: this.#clock.monotonic(), wall: this.#clock.now() }),
      wakeAt: (sleeper, at) => this.#timeouts.set(sleeper, Math.ceil(at)),
      isParked: (key) => Array.from(partitions.values()).some((at) => at.parked.hasKey(key)),
      onOpen: () => this.requestPump(group),
      onKeyOpen: (key) => group.order?.wake(key),
      postponedUntil: (key) => group.postponedKeys.until(key),
      hasWakeUps: () => topicHasWakeUps(group.topic),
    });
  }

  /**
   * Creates a delivery without a member, since an event's outcome can be stored only through a
   * delivery.
   */
  createUnassigned(group: Group, content: DeliveryContent): Delivery {
    this.#changesQueueOf(group);
    const delivery = new Delivery({ group, member: undefined }, content, this.#hooks);
    delivery.releaseBytes();
    return delivery;
  }

  /**
   * Creates a delivery and counts its events toward the member's limit on unacknowledged events.
   * send() passes it to the member.
   */
  assign(member: GroupMember, content: DeliveryContent): Delivery {
    const delivery = new Delivery({ group: member.group, member }, content, this.#hooks);
    const { events } = delivery;
    delivery.sentAt = this.#clock.monotonic();
    this.open.add(delivery);
    this.#inFlightEvents += events.length;
    member.deliveries.add(delivery);
    member.hold(events.length);
    return delivery;
  }

  send(delivery: Delivery, member: GroupMember): void {
    const { events } = delivery;
    if (events.length === 0) {
      this.#listener.done(delivery);
      return;
    }
    member.lowestPriority = Math.min(member.lowestPriority, delivery.priority);
    for (const { span } of delivery.spans) {
      if (!span.wasOut) this.#listener.fired(span.due, span.count);
    }
    for (const { offset } of events) if (offset >= member.offset) member.offset = offset + 1;
    this.#listener.delivered(events.length);
    if (member.handlers !== undefined) {
      // If the member is suspected of hanging, start a retry's timeout immediately. The retried
      // event may be the cause of the hang, and would not time out while it is only buffered.
      if (member.hangSuspicion.isActive && delivery.attempt > 1) this.start(delivery);
      else member.buffered.push(delivery);
      this.#startNext(member);
    }
    if (!member.subscriber.deliver(delivery)) member.isBlocked = true;
    // Release the events' bytes, except for an in-process consumer (`handlers` is undefined), which
    // needs them when a handler takes the event.
    if (member.handlers !== undefined) delivery.releaseBytes();
    if (member.isWatching) this.#listener.done(delivery);
    else if (member.credits <= 0) this.#makeWatchOnly(member);
  }

  /**
   * If the member of an ephemeral group has never responded to a delivery, makes it watch-only: its
   * events count as acknowledged when they are sent.
   */
  #makeWatchOnly(member: GroupMember): void {
    if (!member.group.ephemeral || member.hasAnswered) return;
    member.isWatching = true;
    for (const delivery of member.deliveries) this.#listener.done(delivery);
  }

  /**
   * Returns a promise while no event may enter or leave the topic's queues. That would discard a
   * further attempt of a sliced commit, which would then run in one step.
   */
  whenQueueThaws(topic: Topic | undefined): Promise<void> | undefined {
    return topic?.isHeld === true ? this.#shard.sliced.repetitionEnded : undefined;
  }

  /**
   * Works like whenQueueThaws() for a member that has disconnected. Its deliveries do not time out
   * meanwhile, because its removal decides which of them lose an attempt.
   */
  whenRemovable(member: GroupMember): Promise<void> | undefined {
    const frozen = this.whenQueueThaws(member.group.topic);
    if (frozen === undefined) return undefined;
    const deliveries = Array.from(member.deliveries);
    for (const delivery of deliveries) delivery.slicedCommits++;
    void frozen.then(() => deliveries.forEach((delivery) => delivery.slicedCommits--));
    return frozen;
  }

  /** A paused commit has seen which events are delivered, and no row records that. */
  #changesQueueOf({ topic }: Group): void {
    if (topic.isHeld) this.#shard.sliced.invalidate();
  }

  #markResponsive(member: GroupMember): void {
    member.respondedAt = this.#clock.monotonic();
    if (!member.isStuck) return;
    member.isStuck = false;
    this.#timeouts.cancel(member.hangSuspicion);
    member.hangSuspicion.end();
    this.#startNext(member);
    this.requestPump(member.group);
  }

  /** Marks the next buffered deliveries as started, one for each free handler. */
  #startNext(member: GroupMember): void {
    const { buffered, handlers = 0, group } = member;
    // Start nothing for a member that has left, because its buffered deliveries go back to the
    // queue.
    if (group.members.get(member.id) !== member) return;
    // Mark nothing as started for a member that has been silent since a timeout. If one of its
    // handlers had become free, it would have responded.
    if (member.isStuck && (member.isReturning || member.hangSuspicion.isActive)) return;
    while (buffered.size > 0 && member.inProgress + member.occupied < handlers) {
      this.start(buffered.shift() as Delivery);
    }
  }

  /** The delivery stays open until its turn, so a late response or extension still counts. */
  #queueTimeout(delivery: Delivery): void {
    const { startedAt, endsAt, events } = delivery;
    this.#unanswered.add(() => {
      const isUnchanged = delivery.startedAt === startedAt && delivery.endsAt === endsAt;
      if (delivery.isOpen && isUnchanged) this.#timedOut(delivery);
    }, events.length);
  }

  /**
   * Handles an acknowledgement timeout. The member either is stuck or has lost the delivery. The
   * buffered events of a stuck member are requeued for other members.
   */
  #timedOut(delivery: Delivery): void {
    // The consumer has answered in time, so the pauses of its commit must not make that fail.
    if (delivery.slicedCommits > 0) return this.extend(delivery, SLICED_COMMIT_EXTENSION_MS);
    if (delivery.storeAgain !== undefined) return delivery.storeAgain();
    const { member } = delivery;
    if (member === undefined && delivery.isUnconfirmed && !delivery.isSettling) {
      if (this.whenQueueThaws(delivery.group.topic) !== undefined)
        return this.extend(delivery, SLICED_COMMIT_EXTENSION_MS);
      // No handler may have the event, for example if its lease was written before sending. Requeue
      // it without counting a failure.
      return this.giveBack(delivery);
    }
    // No consumer responds to a delivery that only skips cancelled events.
    if (member !== undefined && delivery.events.length === 0) return this.#listener.done(delivery);
    if (member !== undefined) this.#makeWatchOnly(member);
    if (member?.isWatching === true) return;
    if (member !== undefined && member.respondedAt <= (delivery.startedAt ?? 0)) {
      member.isStuck = true;
      member.pace.failed();
      const now = this.#clock.monotonic();
      if (now - member.relievedAt >= RELIEF_INTERVAL_MS) {
        member.relievedAt = now;
        this.relieveStuckMember(member);
      }
      this.#suspectHang(member);
    }
    this.#listener.timedOut(delivery);
    member?.subscriber.revoked?.(delivery, "It was not acknowledged in time");
  }

  /**
   * Starts a period in which the member's handler is assumed to hang. Its buffered events then do
   * not count as started, so they do not time out too. The period doubles each time that the member
   * stays silent.
   */
  #suspectHang(member: GroupMember): void {
    const { hangSuspicion: doubt, group } = member;
    if (doubt.isActive) return;
    const ms = doubt.begin(group.topic.settings.ackTimeoutMs, () => this.#startNext(member));
    this.#timeouts.setAfter(doubt, ms);
  }
}

function isRunning({ isOpen, startedAt, isSettling }: Delivery): boolean {
  return isOpen && startedAt !== undefined && !isSettling;
}
