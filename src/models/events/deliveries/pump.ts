/**
 * Moves the waiting events of a group to its members, as far as their credits and sockets and the
 * limits of the group allow.
 *
 * It runs at most once per turn of the event loop and group, however many reasons there are:
 * something fired, a retry is due, credits came back, a socket drained, a member joined.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { Draft } from "../groups/draft.ts";
import type { Selection } from "../groups/draft.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery, DeliveryContent, Group, Member } from "../groups/group.ts";
import { OrderedDraft } from "../groups/ordered-draft.ts";
import type { OrderedSources } from "../groups/ordered-draft.ts";
import { park } from "../groups/park.ts";
import type { Alarm } from "../timing/alarm.ts";
import { Balancer } from "./balancer.ts";
import { allowsOvertaking, overtakenOf, urgentRooms } from "./overtaking.ts";
import { holdBack, storeStarts } from "./start-records.ts";
import type { HeldDeliveries } from "./start-records.ts";

/** Pause before a group is looked at again that could not be written to, or handed events. */
const WRITE_AGAIN_MS = 1000;
/** Deliveries of one run before the event loop gets its turn. */
const DELIVERIES_PER_RUN = 64;
/** Pause before an ordered group checks again whether overdue events have fired. */
const FIRING_WAIT_MS = 10;

/** See Dispatcher. */
export interface Deliveries extends HeldDeliveries {
  assign(member: Member, content: DeliveryContent): Delivery;
  takeBack(member: Member, deliveries: readonly Delivery[], reason: string): void;
  requestPump(group: Group): void;
}

export interface PumpParts {
  readonly shard: Shard;
  readonly clock: Clock;
  /** For retries, which wait for a time of the wall clock. */
  readonly alarm: Alarm;
}

export class Pump {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #alarm: Alarm;
  readonly #deliveries: Deliveries;
  readonly #balancer: Balancer;
  #closed = false;

  constructor({ shard, clock, alarm }: PumpParts, deliveries: Deliveries) {
    this.#shard = shard;
    this.#clock = clock;
    this.#alarm = alarm;
    this.#deliveries = deliveries;
    this.#balancer = new Balancer(clock, deliveries);
  }

  close(): void {
    this.#closed = true;
    this.#balancer.close();
  }

  request(group: Group): void {
    if (group.pumpScheduled || this.#closed) return;
    const mayOvertake = group.members.size > 0 && allowsOvertaking(group);
    if (group.available.size === 0 && !mayOvertake) return;
    group.pumpScheduled = true;
    this.#clock.soon(() => {
      group.pumpScheduled = false;
      if (!this.#closed) this.#run(group);
    });
  }

  #run(group: Group): void {
    if (isPaused(group) || group.heldBack.length > 0 || group.isWriteFailing) return;
    if (!this.#shard.isCurrent) return this.#later(group);
    const now = this.#clock.now();
    const mayOvertake = allowsOvertaking(group);
    if (mayOvertake) this.#recallOvertaken(group, now);
    this.#serveAvailable(group, now);
    // Members with credits come first: they have less to do.
    if (mayOvertake && !group.pumpScheduled) this.#serveUrgent(group, now);
    if (group.heldBack.length > 0) void this.#storeStarts(group);
  }

  async #storeStarts(group: Group): Promise<void> {
    if (await storeStarts(this.#shard, group, this.#deliveries)) return this.request(group);
    // The deliveries that went back to the queue request the next run at once.
    group.isWriteFailing = true;
    return this.#later(group);
  }

  #serveAvailable(group: Group, now: number): void {
    let made = 0;
    let hasMore = false;
    // A member that gets a delivery goes to the end of `available`, so this loop comes to it again.
    for (const member of group.available) {
      const groupRoom = group.limiter?.room() ?? Number.POSITIVE_INFINITY;
      if (groupRoom <= 0) return;
      const room = Math.min(member.credits, groupRoom);
      // One that is stuck is tried all the same where there is no other.
      const partitions = member.isStuck
        ? member.partitions.filter((at) => !group.isServed(at))
        : member.partitions;
      const draft = this.#compose(member, partitions, { now, room });
      if (draft.hasParked && !this.#park(group, draft)) {
        // The other events have left their queues, and nothing else would return them.
        if (!draft.isEmpty) this.#handOut(member, draft);
        return;
      }
      if (!draft.isEmpty) {
        this.#handOut(member, draft);
        hasMore = ++made >= DELIVERIES_PER_RUN;
        if (hasMore) break;
        continue;
      }
      hasMore ||= draft.hasParked || partitions.some((at) => at.isBehind);
      // Other members cannot find anything where one with all partitions found nothing.
      if (partitions.length === group.partitions.size) break;
    }
    if (hasMore && group.available.size > 0) this.request(group);
    else this.#balancer.watch(group);
  }

  #recallOvertaken(group: Group, now: number): void {
    for (const member of group.members.values()) {
      const overtaken = overtakenOf(member, now);
      if (overtaken.length === 0) continue;
      this.#deliveries.takeBack(member, overtaken, "A more urgent event is due");
    }
  }

  /** Sends urgent events beyond the windows of the members, to each in turn. */
  #serveUrgent(group: Group, now: number): void {
    const rooms = urgentRooms(group, now);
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
    // The next priority may be more urgent than the buffers, too.
    this.request(group);
  }

  #handOut(member: Member, draft: Selection): void {
    const delivery = this.#deliveries.assign(member, draft);
    if (!holdBack(delivery, member)) this.#deliveries.send(delivery, member);
  }

  /**
   * Takes the events that can be delivered to the member now, and parks those whose key is at its
   * limit.
   */
  #compose(
    member: Member,
    partitions: readonly GroupPartition[],
    at: { readonly now: number; readonly room: number },
  ): Selection {
    const { now, room } = at;
    const { group } = member;
    const { order } = group;
    if (order !== undefined) return this.#composeOrdered(group, { order, own: partitions, now });
    distributeReadyKeys(group);
    const draft = new Draft(this.#shard, Math.min(member.pace.batch, room), member.group.limiter);
    // Of partitions with the same priority each is looked at first in turn.
    const { turns } = member;
    for (let first = 0, next = 0; first < partitions.length && draft.hasRoom; first = next) {
      const { priority } = (partitions[first] as GroupPartition).partition;
      while (partitions[next]?.partition.priority === priority) next++;
      const turn = (turns.get(priority) ?? 0) % (next - first);
      turns.set(priority, turn + 1);
      const places = partitions.slice(first + turn, next);
      for (let k = first; k < first + turn; k++) places.push(partitions[k] as GroupPartition);
      this.#fill(draft, places, now);
    }
    return draft;
  }

  /** Takes what the places have for the draft: first what has waited already, then the earliest. */
  #fill(draft: Draft, places: readonly GroupPartition[], now: number): void {
    for (const place of places) {
      this.#readRetries(place, now);
      draft.addRetry(place);
      draft.addParked(place);
      if (!draft.hasRoom) return;
      place.fill(this.#shard.durable);
    }
    draft.addSpans(places);
  }

  #composeOrdered(group: Group, sources: Omit<OrderedSources, "shard" | "all">): Selection {
    const all = Array.from(group.partitions.values());
    for (const place of all) {
      this.#readRetries(place, sources.now);
      place.fill(this.#shard.durable);
    }
    const draft = new OrderedDraft({ shard: this.#shard, all, ...sources });
    draft.fill();
    const { awaited } = draft;
    if (awaited?.isBehind === true) this.request(group);
    // Firing wakes the group, unless the overdue events turn out to be cancelled.
    else if (awaited !== undefined) this.#alarm.setAfter(awaited, FIRING_WAIT_MS);
    return draft;
  }

  #readRetries(place: GroupPartition, now: number): void {
    const { retries } = place;
    retries.readDue(this.#shard.tip, now);
    if (retries.nextAt > now && retries.nextAt < Number.POSITIVE_INFINITY) {
      this.#alarm.set(place, retries.nextAt);
    }
  }

  /** False when nothing can be written now: the group is looked at again later. */
  #park(group: Group, { parked }: Selection): boolean {
    try {
      park(this.#shard, group, parked);
      return true;
    } catch {
      this.#later(group);
      return false;
    }
  }

  #later(group: Group): void {
    if (this.#closed) return;
    this.#clock.after(WRITE_AGAIN_MS, () => {
      group.isWriteFailing = false;
      this.request(group);
    });
  }
}

/** With a list of its own, a partition does not search through the keys of the others. */
function distributeReadyKeys({ limiter, partitions }: Group): void {
  if (limiter === undefined || limiter.ready.size === 0) return;
  for (const { parked } of partitions.values()) {
    for (const key of limiter.ready) parked.markReady(key);
  }
  limiter.ready.clear();
}

export function isPaused(group: Group): boolean {
  return group.isPaused || group.topic.isPaused || group.topic.isLeaving;
}
