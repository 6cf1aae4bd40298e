/**
 * Tracks the handlers that are still processing an event that was cancelled, rescheduled or
 * replaced, or that a seek or a rollback has revoked. Each handler keeps its concurrency slot in the
 * group until it responds or its lease expires. Otherwise the next event would run at the same
 * time, and might finish first.
 * The handlers of a group without limits are tracked too, because it may get limits meanwhile.
 *
 * A handler in another process survives a crash of the server, so its slot is stored as a lease.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Delivery, Group } from "../groups/group.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import type { EventTags } from "../messages/stored-event.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import { leasesPrefix } from "../topics/rows.ts";
import { putLease, putLeaseAfterSeek } from "./lease-row.ts";

interface CancelledWork {
  /** Stops counting the handler toward the concurrency limits when its lease expires. */
  readonly timeout: AlarmTarget;
  /** The event's tags. A lease that an earlier release has stored has only the key. */
  readonly tags: EventTags | undefined;
  /** The monotonic time at which the tracking began. */
  readonly since: number;
}

export class CancelledDeliveryTracker {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #timeouts: Alarm;
  readonly #all = new Map<Delivery, CancelledWork>();
  readonly #byId = new Map<string, Delivery>();

  constructor(parts: { readonly shard: Shard; readonly clock: Clock; readonly timeouts: Alarm }) {
    this.#shard = parts.shard;
    this.#clock = parts.clock;
    this.#timeouts = parts.timeouts;
  }

  /** Works like track(), and stores the slot of a handler in another process. */
  add(delivery: Delivery): void {
    if (isRemote(delivery)) this.#write((tx) => putLease(tx, delivery, "cancelled"));
    this.track(delivery);
  }

  /**
   * Starts tracking a delivery that is about to be revoked. Revoking frees its concurrency slot
   * although its handler still runs, so this takes another slot for it.
   */
  track(delivery: Delivery): void {
    count(delivery);
    if (delivery.member !== undefined) delivery.member.cancelledWork++;
    const [event] = delivery.events;
    const tags = event && delivery.keptTagsOf(event);
    this.keep(delivery, delivery.endsAt - this.#clock.monotonic(), tags);
  }

  /**
   * Tracks a cancelled delivery as still running for `ms`. After a restart, countAgain() adds it to
   * the limiter's counts.
   */
  keep(delivery: Delivery, ms: number, tags: EventTags | undefined): void {
    const since = this.#clock.monotonic();
    this.#all.set(delivery, { timeout: { wake: () => this.end(delivery) }, tags, since });
    if (delivery.knownId !== undefined) this.#byId.set(delivery.knownId, delivery);
    this.extend(delivery, ms);
  }

  /** Stores the slots in a partition again, because a seek deletes all of its leases. */
  storeAfterSeek(tx: Transaction, at: GroupPartition): void {
    const prefix = leasesPrefix(at.topicId, at.groupId, at.partition.number);
    for (const [delivery, { tags }] of this.#all)
      if (isRemote(delivery)) putLeaseAfterSeek(tx, delivery, { prefix, tags });
  }

  /**
   * Adds the group's tracked deliveries to its limiter again, after
   * GroupDeliveryLimiter.resetRunningCounts().
   */
  countAgain(group: Group): void {
    for (const [delivery, { tags }] of this.#all) {
      if (delivery.group !== group) continue;
      const [first, ...others] = delivery.keys ?? [];
      delivery.keys = [tags === undefined ? first : group.limiter?.keyOfTags(tags), ...others];
      count(delivery);
    }
  }

  has(id: string): boolean {
    return this.#byId.has(id);
  }

  /** If a handler still processes an event with this id, returns how many ms ago it lost the event. */
  msSinceLost(of: Group, eventId: string): number | undefined {
    for (const [{ group, events }, { since }] of this.#all) {
      if (group !== of) continue;
      if (events.some(({ bytes }) => bytes.length > 0 && eventIdOf(bytes) === eventId))
        return this.#clock.monotonic() - since;
    }
    return undefined;
  }

  /** Extends the lease of a tracked delivery. Other deliveries are ignored. */
  extend(which: Delivery | string, ms?: number): void {
    const delivery = this.#find(which);
    const sleeper = delivery && this.#all.get(delivery)?.timeout;
    if (delivery === undefined || sleeper === undefined) return;
    if (ms === Number.POSITIVE_INFINITY) this.#timeouts.cancel(sleeper);
    else this.#timeouts.setAfter(sleeper, Math.ceil(ms ?? delivery.ackTimeoutMs));
  }

  /** Frees the concurrency slot of a tracked delivery. Other deliveries are ignored. */
  end(which: Delivery | string): void {
    const delivery = this.#find(which);
    const sleeper = delivery && this.#all.get(delivery)?.timeout;
    if (delivery === undefined || sleeper === undefined) return;
    this.#timeouts.cancel(sleeper);
    this.#all.delete(delivery);
    if (delivery.knownId !== undefined) this.#byId.delete(delivery.knownId);
    const { member, keys = [], group, leaseKey } = delivery;
    if (leaseKey !== undefined) this.#write((tx) => tx.delete(leaseKey));
    if (member !== undefined) member.cancelledWork--;
    member?.updateAvailability();
    for (const key of keys) group.limiter?.end(key);
  }

  #write(operation: (tx: Transaction) => void): void {
    try {
      this.#shard.run(operation);
    } catch {
      // Ignore the error: the shard is rejecting writes. At worst, after a restart the delivery
      // counts toward the concurrency limit too briefly or too long.
    }
  }

  #find(which: Delivery | string): Delivery | undefined {
    return typeof which === "string" ? this.#byId.get(which) : which;
  }
}

/** After a restart, a leased delivery has no member until its consumer reconnects. */
function isRemote({ member, leaseKey }: Delivery): boolean {
  return member?.isReturning === true || leaseKey !== undefined;
}

/** Counts the delivery in the limiter under its saved keys, since its event is no longer stored. */
function count({ group, keys = [] }: Delivery): void {
  for (const key of keys) group.limiter?.adoptKey(key);
}
