/**
 * Delivers a group's queued events to its members, as far as their credits, their sockets and the
 * group's limits allow.
 *
 * The pump runs at most once per group and tick of the event loop, however often it is triggered.
 * The triggers are a fired event, a due retry, freed credits, a drained socket and a new member.
 * Parking a backlog and checking its keys grow with the data, so they continue in time slices instead.
 */
import type { ClusterCapabilities } from "../../../base/capabilities.ts";
import type { Clock } from "../../../ports/clock.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import { DeliveryBatchBuilder, PARK_BATCH_EVENTS_MAX } from "../groups/delivery-batch-builder.ts";
import type { EventsToDeliverOrPark } from "../groups/delivery-batch-builder.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, DeliveryContent, Group, GroupMember } from "../groups/group.ts";
import { OrderedDeliveryBuilder } from "../groups/ordered-delivery-builder.ts";
import type { OrderedDeliveryBuilderOptions } from "../groups/ordered-delivery-builder.ts";
import { parkEvents } from "../groups/park.ts";
import { checkReadyKeys } from "../groups/ready-keys.ts";
import type { Alarm } from "../timing/alarm.ts";
import type { Topic } from "../topics/topic.ts";
import { DeliveryBalancer } from "./balancer.ts";
import {
  allowsPriorityOvertaking,
  lowerPriorityPrefetches,
  urgentEventAllowances,
} from "./priority-overtaking.ts";
import { PumpTurns } from "./pump-turns.ts";
import { deferSendUntilStartStored, storeDeliveryStarts } from "./start-records.ts";
import type { DeliverySender } from "./start-records.ts";
import { dueTimeLimit } from "../topics/delayed-changes.ts";

/**
 * The delay before a group's deliveries are tried again after a failed write, or while this node is
 * not sure that it still leads the shard.
 */
const WRITE_AGAIN_MS = 1000;
/** The maximum number of deliveries that one run makes before it yields to the event loop. */
const DELIVERIES_PER_RUN = 64;
/** Skipping this many ranges of cancelled events takes about as long as making a delivery. */
const SKIPS_PER_DELIVERY = 16;
/**
 * The delay before an ordered group checks again whether the overdue events that it waits for have
 * reached its queue.
 */
const FIRING_WAIT_MS = 10;

/** The methods of `Dispatcher` that the pump uses. */
export interface DispatcherForPump extends DeliverySender {
  assign(member: GroupMember, content: DeliveryContent): Delivery;
  takeBack(member: GroupMember, deliveries: readonly Delivery[], reason: string): void;
  requestPump(group: Group): void;
  readonly isStopped: ((topic: Topic) => boolean) | undefined;
}

export interface DeliveryPumpDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  /** The wall-clock alarm that wakes a group when a retry is due. */
  readonly alarm: Alarm;
  readonly capabilities: ClusterCapabilities;
  readonly successors: SuccessorChecks;
}

/** The methods of `WaitingReplacementTracker` that the pump uses. */
export interface SuccessorChecks {
  checkBeforeDelivery(topic: Topic): number;
  whenChecked(topic: Topic, now: number): Promise<void> | undefined;
}

export class DeliveryPump {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  readonly #capabilities: ClusterCapabilities;
  readonly #successors: SuccessorChecks;
  readonly #deliveries: DispatcherForPump;
  readonly #balancer: DeliveryBalancer;
  readonly #turns: PumpTurns;
  #closed = false;

  constructor(
    { shard, clock, alarm, capabilities, successors }: DeliveryPumpDependencies,
    deliveries: DispatcherForPump,
  ) {
    this.#shard = shard;
    this.#clock = clock;
    this.#alarm = alarm;
    this.#capabilities = capabilities;
    this.#successors = successors;
    this.#deliveries = deliveries;
    this.#balancer = new DeliveryBalancer(clock, deliveries);
    this.#turns = new PumpTurns(clock);
  }

  close(): void {
    this.#closed = true;
    this.#balancer.close();
  }

  request(group: Group): void {
    if (group.pumpScheduled || this.#closed) return;
    const mayOvertake = group.members.size > 0 && allowsPriorityOvertaking(group);
    if (group.available.size === 0 && !mayOvertake) return;
    group.pumpScheduled = true;
    this.#clock.soon(() => this.#runScheduled(group));
  }

  /** Schedules the next run as upkeep. A run that is already scheduled is then skipped. */
  #continueInSlice(group: Group, after?: Promise<void>): void {
    group.isPumpUnfinished = true;
    if (group.pumpPause !== undefined) return;
    group.pumpScheduled = true;
    const nextSlice = () => nextUpkeepSlice(this.#clock, "queueing events by key");
    group.pumpPause = (after?.then(nextSlice) ?? nextSlice()).then(() => {
      group.pumpPause = undefined;
      this.#runScheduled(group);
    });
  }

  #runScheduled(group: Group): void {
    if (group.pumpPause !== undefined) return;
    if (this.#turns.isFull) return this.#waitForTurn(group);
    group.pumpScheduled = group.isPumpUnfinished = false;
    if (!this.#closed) this.#turns.run(() => this.#run(group));
  }

  #waitForTurn(group: Group): void {
    group.pumpPause = new Promise((resolve) => {
      this.#turns.wait(group.topic.id, () => {
        group.pumpPause = undefined;
        resolve();
        this.#runScheduled(group);
      });
    });
  }

  #run(group: Group): void {
    if (areDeliveriesPaused(group) || group.heldBack.length > 0 || group.isWriteFailing) return;
    if (group.topic.isHeld || this.#deliveries.isStopped?.(group.topic)) return;
    if (!this.#shard.isCurrent) return this.#retryLater(group);
    const released = this.#successors.checkBeforeDelivery(group.topic);
    this.#turns.countReleases(released);
    const now = this.#clock.now();
    const checked = this.#successors.whenChecked(group.topic, now);
    if (checked !== undefined) return this.#continueInSlice(group, checked);
    const mayOvertake = allowsPriorityOvertaking(group);
    if (mayOvertake) this.#recallOvertaken(group, now);
    this.#serveAvailable(group, now);
    // Exceed prefetch limits for urgent events only now, so that members below their limits, which
    // are less busy, get those events first.
    if (mayOvertake && !group.pumpScheduled) this.#serveUrgent(group, now);
    if (group.heldBack.length > 0) void this.#storeStarts(group);
    // The released events are not queued yet, and a poll ends as soon as no run is scheduled.
    else if (released > 0 && [...group.available].some(({ isBrief }) => isBrief))
      this.#continueInSlice(group);
  }

  async #storeStarts(group: Group): Promise<void> {
    if (await storeDeliveryStarts(this.#shard, group, this.#deliveries)) return this.request(group);
    // The write failed, so suspend the group's deliveries for a while. Otherwise the requeued
    // deliveries would cause another try immediately.
    group.isWriteFailing = true;
    return this.#retryLater(group);
  }

  #serveAvailable(group: Group, now: number): void {
    let made = 0;
    let parked = 0;
    let hasMore = false;
    // A member that gets a delivery goes to the end of `available`, so this loop comes to it again.
    for (const member of group.available) {
      const groupCapacity = group.limiter?.capacity() ?? Number.POSITIVE_INFINITY;
      if (groupCapacity <= 0) return;
      const memberCapacity = Math.min(member.credits, groupCapacity);
      // A member that has been silent since a timeout gets events only from partitions that no
      // responsive member consumes.
      const partitions = member.isStuck
        ? member.partitions.filter((at) => !group.isServed(at))
        : member.partitions;
      const draft = this.#compose(member, partitions, { now, room: memberCapacity });
      if (draft.hasParked && !this.#park(group, draft)) {
        // The write that sets aside (parks) events whose keys are at their limits failed. Still
        // send the events selected for delivery, because they have left their queues.
        if (!draft.isEmpty) this.#handOut(member, draft);
        return;
      }
      if (!draft.isEmpty) this.#handOut(member, draft);
      parked += draft.parked.spans.length + draft.parked.retries.length;
      if (parked >= PARK_BATCH_EVENTS_MAX) return this.#continueInSlice(group);
      if (!draft.isEmpty) {
        made += Math.max(1, (draft.spans.length - draft.events.length) / SKIPS_PER_DELIVERY);
        hasMore = made >= DELIVERIES_PER_RUN;
        if (hasMore) break;
        continue;
      }
      hasMore ||= draft.hasParked || partitions.some((at) => at.isBehind);
      // If a member that reads all partitions found nothing, no other member will find anything.
      if (partitions.length === group.partitions.size) break;
    }
    group.isPumpUnfinished ||= hasMore;
    if (hasMore && group.available.size > 0) this.request(group);
    else this.#balancer.watch(group);
  }

  #recallOvertaken(group: Group, now: number): void {
    for (const member of group.members.values()) {
      const overtaken = lowerPriorityPrefetches(member, now);
      if (overtaken.length === 0) continue;
      this.#deliveries.takeBack(member, overtaken, "A more urgent event is due");
    }
  }

  /** Sends urgent events beyond the members' prefetch limits, round-robin. */
  #serveUrgent(group: Group, now: number): void {
    const rooms = urgentEventAllowances(group, now);
    if (rooms.length === 0) return;
    let made = 0;
    for (let next = rooms.shift(); next !== undefined; next = rooms.shift()) {
      const { member, partitions } = next;
      const draft = this.#compose(member, partitions, { now, room: next.events });
      if (draft.isEmpty) continue;
      this.#handOut(member, draft);
      if (++made >= DELIVERIES_PER_RUN) break;
      next.events -= draft.events.length;
      if (next.events > 0 && !member.isBlocked) rooms.push(next);
    }
    // Run again, because the next lower priority may also be more urgent than the buffered events.
    this.request(group);
  }

  #handOut(member: GroupMember, draft: EventsToDeliverOrPark): void {
    this.#turns.countDelivery(Math.max(draft.events.length, draft.spans.length));
    const delivery = this.#deliveries.assign(member, draft);
    if (!deferSendUntilStartStored(delivery, member)) this.#deliveries.send(delivery, member);
  }

  /**
   * Selects the events to deliver to the member now, and the events to park because their key is at
   * its limit.
   */
  #compose(
    member: GroupMember,
    partitions: readonly GroupPartition[],
    at: { readonly now: number; readonly room: number },
  ): EventsToDeliverOrPark {
    const { now, room } = at;
    const { group } = member;
    const { order, limiter } = group;
    if (order !== undefined) return this.#composeOrdered(group, { order, own: partitions, now });
    if (limiter !== undefined && !checkReadyKeys(limiter, group.partitions)) {
      this.#continueInSlice(group);
      return new DeliveryBatchBuilder(this.#shard, 0, limiter);
    }
    const draft = new DeliveryBatchBuilder(this.#shard, Math.min(member.pace.batch, room), limiter);
    // Among partitions of the same priority, rotate which partition is read first.
    const { rotation: turns } = member;
    for (let first = 0, next = 0; first < partitions.length && draft.hasCapacity; first = next) {
      const { priority } = (partitions[first] as GroupPartition).partition;
      while (partitions[next]?.partition.priority === priority) next++;
      const rotationOffset = (turns.get(priority) ?? 0) % (next - first);
      turns.set(priority, rotationOffset + 1);
      const groupPartitions = partitions.slice(first + rotationOffset, next);
      for (let k = first; k < first + rotationOffset; k++)
        groupPartitions.push(partitions[k] as GroupPartition);
      this.#fill(draft, groupPartitions, now);
    }
    return draft;
  }

  /**
   * Adds events from the partitions to the delivery being built. Retries and events that waited for
   * a per-key limit (parked events) come first, then queued events by due time.
   */
  #fill(
    draft: DeliveryBatchBuilder,
    groupPartitions: readonly GroupPartition[],
    now: number,
  ): void {
    for (const groupPartition of groupPartitions) {
      this.#readRetries(groupPartition, now);
      draft.addRetry(groupPartition);
      draft.addParked(groupPartition, groupPartitions);
      if (!draft.hasCapacity) return;
      groupPartition.fill(this.#shard.durable);
    }
    draft.addSpans(groupPartitions);
  }

  #composeOrdered(
    group: Group,
    sources: Omit<OrderedDeliveryBuilderOptions, "shard" | "all">,
  ): EventsToDeliverOrPark {
    const all = Array.from(group.partitions.values());
    for (const groupPartition of all) {
      this.#readRetries(groupPartition, sources.now);
      groupPartition.fill(this.#shard.durable);
    }
    const draft = new OrderedDeliveryBuilder({ shard: this.#shard, all, ...sources });
    if (sources.order.continueBuilding() && sources.order.checkCandidates(sources.own))
      draft.fill();
    else this.#continueInSlice(group);
    const { awaited } = draft;
    if (awaited?.isBehind === true) this.request(group);
    // The group waits for this partition's overdue events, so check it again shortly. They normally
    // wake the group when they are queued, but not if they were cancelled.
    else if (awaited !== undefined) this.#alarm.setAfter(awaited, FIRING_WAIT_MS);
    return draft;
  }

  #readRetries(groupPartition: GroupPartition, now: number): void {
    const { retries } = groupPartition;
    retries.readDue(this.#shard.tip, Math.min(now, dueTimeLimit(groupPartition.partition.topic)));
    if (retries.nextAt > now && retries.nextAt < Number.POSITIVE_INFINITY) {
      this.#alarm.set(groupPartition, retries.nextAt);
    }
  }

  /**
   * Moves the selected events whose keys are at their limits into separate rows. If the write
   * fails, schedules a later run and returns false.
   */
  #park(group: Group, { parked }: EventsToDeliverOrPark): boolean {
    this.#turns.countDelivery(parked.spans.length + parked.retries.length);
    try {
      parkEvents({ shard: this.#shard, capabilities: this.#capabilities }, group, parked);
      return true;
    } catch {
      this.#retryLater(group);
      return false;
    }
  }

  #retryLater(group: Group): void {
    if (this.#closed) return;
    this.#clock.after(WRITE_AGAIN_MS, () => {
      group.isWriteFailing = false;
      this.request(group);
    });
  }
}

export function areDeliveriesPaused(group: Group): boolean {
  return group.isPaused || group.topic.isPaused || group.topic.isLeaving;
}
