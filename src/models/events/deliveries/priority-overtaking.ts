/**
 * Lets urgent events overtake the events that a member has prefetched.
 *
 * A member in this process returns its prefetched events to the queue. That is not safe over the
 * network, where a handler may have started one of them before the revocation arrives. A member
 * with `takesByPriority` keeps them instead, receives the urgent events in addition to its window,
 * and sorts its buffer itself. It holds at most one window of events of each priority.
 *
 * The dispatcher still assumes that handlers take deliveries in the order in which they were sent,
 * because it cannot know whether an urgent delivery arrived in time. So the member extends a
 * delivery's lease when it takes the delivery out of order. That message follows the
 * acknowledgement that freed the handler.
 */
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, Group, GroupMember } from "../groups/group.ts";
import { dueTimeLimit } from "../topics/delayed-changes.ts";

/**
 * How many urgent events a member may receive beyond its prefetch limit, and from which partitions.
 */
export interface UrgentEventAllowance {
  readonly member: GroupMember;
  readonly partitions: readonly GroupPartition[];
  events: number;
}

/**
 * Returns whether urgent events may overtake prefetched events in this group. A group with
 * concurrency or rate limits is excluded because it prefetches nothing, unless a member sets its
 * own prefetch limit.
 */
export function allowsPriorityOvertaking(group: Group): boolean {
  return group.topic.priorities.length > 0 && !group.ephemeral && !group.isLimited;
}

/**
 * Returns the prefetched deliveries of an in-process member that are less urgent than a queued
 * event.
 */
export function lowerPriorityPrefetches(member: GroupMember, now: number): readonly Delivery[] {
  if (member.handlers !== undefined || member.isBrief) return [];
  const priority = urgentPriority(member, now);
  if (priority === undefined) return [];
  correctLowest(member);
  return member.waiting.filter((delivery) => delivery.priority < priority);
}

/**
 * Returns how many urgent events each member may receive beyond its prefetch limit, for the members
 * whose buffered events are less urgent than a queued event. The most recently active member comes
 * first.
 */
export function urgentEventAllowances(group: Group, now: number): UrgentEventAllowance[] {
  const rooms = Array.from(group.members.values()).flatMap(
    (member) => urgentAllowanceOf(member, now) ?? [],
  );
  return rooms.sort((a, b) => Math.sign(b.member.doneStartedAt - a.member.doneStartedAt) || 0);
}

/**
 * Returns the less urgent deliveries that the dispatcher marked as started when a handler became
 * free, although that handler took `urgent` instead.
 */
export function deliveriesWronglyMarkedStarted(
  member: GroupMember,
  urgent: Delivery,
): readonly Delivery[] {
  const inWork = Array.from(member.deliveries).filter(({ startedAt, isSettling }) => {
    return startedAt !== undefined && !isSettling;
  });
  const surplus = inWork.length + member.occupied - (member.handlers ?? Number.POSITIVE_INFINITY);
  if (surplus <= 0) return [];
  const assumed = inWork.filter((each) => each.priority < urgent.priority && !each.isExtended);
  return assumed.slice(-surplus);
}

function urgentAllowanceOf(member: GroupMember, now: number): UrgentEventAllowance | undefined {
  // Never exceed a prefetch limit that a consumer set explicitly, because it relies on that limit.
  if (!member.takesByPriority || !member.isPaced) return undefined;
  if (member.isStuck || member.isBlocked || member.buffered.size === 0) return undefined;
  const priority = urgentPriority(member, now);
  if (priority === undefined) return undefined;
  correctLowest(member);
  let events = member.pace.window;
  let isOvertaking = false;
  for (const delivery of member.deliveries) {
    if (delivery.priority >= priority) events -= delivery.events.length;
    else isOvertaking ||= delivery.startedAt === undefined;
  }
  if (!isOvertaking || events <= 0) return undefined;
  const partitions = member.partitions.filter((at) => at.partition.priority >= priority);
  return { member, partitions, events };
}

/** Returns the highest priority of the queued events, if the member may hold less urgent events. */
function urgentPriority(member: GroupMember, now: number): number | undefined {
  for (const at of member.partitions) {
    const { priority } = at.partition;
    if (priority <= member.lowestPriority) return undefined;
    const dueUntil = Math.min(now, dueTimeLimit(at.partition.topic));
    if ((at.hasWork && !at.isDelayed) || at.retries.nextAt <= dueUntil) return priority;
  }
  return undefined;
}

/**
 * Recomputes `lowestPriority`, so that the member's deliveries are not searched again while they
 * all have the same priority.
 */
function correctLowest(member: GroupMember): void {
  member.lowestPriority = Number.POSITIVE_INFINITY;
  for (const { priority } of member.deliveries) {
    member.lowestPriority = Math.min(member.lowestPriority, priority);
  }
}
