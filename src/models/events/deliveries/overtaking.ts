/**
 * How urgent events get ahead of events that a member has prefetched.
 *
 * A member in this process returns its prefetched events to the queue. That is not safe over the
 * network, where a handler may have started one of them before the revocation arrives. A member
 * that `takesByPriority` keeps them, is sent the urgent events beyond its window, and orders its
 * buffer itself. It holds at most a window of events of each priority.
 *
 * The dispatcher still assumes that handlers take deliveries in the order in which they were sent,
 * because it cannot know whether an urgent one arrived in time. So the member extends a delivery
 * when it takes it out of turn. That message follows the acknowledgement that freed the handler.
 */
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, Group, Member } from "../groups/group.ts";

/** What a member may be sent beyond its window. */
export interface UrgentRoom {
  readonly member: Member;
  readonly partitions: readonly GroupPartition[];
  events: number;
}

/** In groups with limits nothing is prefetched, unless a member asks for a number of credits. */
export function allowsOvertaking(group: Group): boolean {
  return group.topic.priorities.length > 0 && !group.ephemeral && !group.isLimited;
}

/** What a member in this process has prefetched, if more urgent events wait. */
export function overtakenOf(member: Member, now: number): readonly Delivery[] {
  if (member.handlers !== undefined || member.isBrief) return [];
  const priority = urgentPriority(member, now);
  if (priority === undefined) return [];
  correctLowest(member);
  return member.waiting.filter((delivery) => delivery.priority < priority);
}

/** For the members that have less urgent events in their buffers; the most active one first. */
export function urgentRooms(group: Group, now: number): UrgentRoom[] {
  const rooms = Array.from(group.members.values()).flatMap((member) => roomOf(member, now) ?? []);
  return rooms.sort((a, b) => Math.sign(b.member.doneStartedAt - a.member.doneStartedAt) || 0);
}

/** Deliveries that were assumed to be in work, although the free handler has taken `urgent`. */
export function wronglyStarted(member: Member, urgent: Delivery): readonly Delivery[] {
  const inWork = Array.from(member.deliveries).filter(({ startedAt, isSettling }) => {
    return startedAt !== undefined && !isSettling;
  });
  const surplus = inWork.length + member.occupied - (member.handlers ?? Number.POSITIVE_INFINITY);
  if (surplus <= 0) return [];
  const assumed = inWork.filter((each) => each.priority < urgent.priority && !each.isExtended);
  return assumed.slice(-surplus);
}

function roomOf(member: Member, now: number): UrgentRoom | undefined {
  // Credits that a consumer has asked for are a limit that it relies on.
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

/** The highest priority of the waiting events, if the member may hold less urgent ones. */
function urgentPriority(member: Member, now: number): number | undefined {
  for (const at of member.partitions) {
    const { priority } = at.partition;
    if (priority <= member.lowestPriority) return undefined;
    if (at.hasWork || at.retries.nextAt <= now) return priority;
  }
  return undefined;
}

/** So that the deliveries are not searched again while all of them have one priority. */
function correctLowest(member: Member): void {
  member.lowestPriority = Number.POSITIVE_INFINITY;
  for (const { priority } of member.deliveries) {
    member.lowestPriority = Math.min(member.lowestPriority, priority);
  }
}
