/**
 * Stores leases, which record the events that handlers in other processes are running, so that a
 * restarted server does not deliver these events to another consumer.
 *
 * A lease is a row. It is written only for a consumer that can reconnect, and only after a handler
 * has had the event for LEASE_AFTER_MS; most handlers finish sooner and cause no write. The
 * operation that settles the event deletes the row. After a restart, a leased event is reserved
 * until its consumer reconnects, or until reconnectTimeoutMs() has passed. If the consumer
 * does not claim it, no handler has received it, and it returns to the queue without a failure.
 *
 * In a group with a concurrency limit, the lease is written before the event is sent (see
 * start-records.ts). lease-row.ts describes the format.
 */
import type { Key } from "../../../base/key.ts";
import { reconnectTimeoutMs } from "../../../base/reconnect-times.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { DeliveryDispatcher } from "./dispatcher.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { isSingleEventDelivery, putLease, readLease } from "./lease-row.ts";
import { dequeueWaitingEvent } from "./delivery-lookup.ts";
import { leasesPrefix, prefixUpperBound, readLeaseKey } from "../topics/rows.ts";

const LEASE_AFTER_MS = 100;

export class LeaseStore {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #dispatcher: DeliveryDispatcher;
  readonly #reconnectTimeoutMs: () => number;
  /** The started deliveries that have no lease yet, oldest first. */
  #unleased: Delivery[] = [];
  #timer: Timer | undefined;
  readonly #loaded = new WeakSet<Delivery>();
  #suspensions = 0;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly dispatcher: DeliveryDispatcher;
    readonly nodeSilentMs?: (() => number | undefined) | undefined;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#dispatcher = options.dispatcher;
    this.#reconnectTimeoutMs = () => reconnectTimeoutMs(options.nodeSilentMs?.());
  }

  /**
   * Schedules the write of a lease row, which reserves a started delivery for its consumer across a
   * restart.
   */
  started(delivery: Delivery): void {
    if (delivery.member?.isReturning !== true || !isSingleEventDelivery(delivery)) return;
    this.#unleased.push(delivery);
    this.#timer ??= this.#clock.after(LEASE_AFTER_MS, () => this.#store());
  }

  /**
   * Deletes the lease of a delivery that no handler is working on, so that the delivery does not
   * fail if its consumer never reconnects.
   */
  stopped(delivery: Delivery): void {
    const key = delivery.leaseKey;
    if (key === undefined) return;
    try {
      this.#shard.run((tx) => tx.delete(key));
      delivery.leaseKey = undefined;
    } catch {
      // Ignore the error: the shard is rejecting writes. The lease row will be deleted when the
      // event's outcome is stored.
    }
  }

  /** Writes all outstanding leases immediately, because the database is closing. */
  storeAll(): void {
    this.#timer?.cancel();
    this.#write(this.#unleased.splice(0));
  }

  /** Loads the group's leases, and takes the leased events out of the queue. */
  load(view: ReadView, group: Group): void {
    const prefix = leasesPrefix(group.topic.id, group.id);
    const stale: Key[] = [];
    for (const [key, value] of view.range(prefix, prefixUpperBound(prefix))) {
      const { partition, offset } = readLeaseKey(key);
      const lease = readLease(value);
      if (lease.kind === "cancelled") {
        const content = { attempt: 1, events: [], spans: [], retries: [], keys: [lease.key] };
        const delivery = this.#dispatcher.createUnassigned(group, content);
        delivery.knownId = lease.id;
        delivery.leaseKey = key;
        // Count a cancelled delivery as running for the reconnect time plus one acknowledgement
        // timeout. Its consumer does not list it when it reconnects, so only the next lease
        // extension shows that the handler still runs.
        this.#dispatcher.cancelledWork.keep(
          delivery,
          this.#reconnectTimeoutMs() + delivery.ackTimeoutMs,
          lease.tags,
        );
        continue;
      }
      const { sequence } = lease;
      const at = group.partitions.get(partition);
      const taken =
        at && dequeueWaitingEvent({ tip: view, durable: view }, at, { sequence, offset });
      if (taken === undefined) stale.push(key);
      else {
        const delivery = this.#dispatcher.createUnassigned(group, taken);
        delivery.leaseKey = key;
        delivery.isUnconfirmed = lease.kind === "sent";
        delivery.leasedTo = lease.memberId;
        this.#loaded.add(delivery);
        this.#dispatcher.lease(delivery);
        this.#dispatcher.extend(delivery, this.#reconnectTimeoutMs());
      }
    }
    if (stale.length > 0) this.#shard.run((tx) => stale.forEach((key) => tx.delete(key)));
  }

  /**
   * Keeps the loaded leases while no consumer can connect. The time to reconnect begins when every
   * caller has called the returned function.
   */
  suspendTimeouts(): () => void {
    this.#extendUnclaimed(Number.POSITIVE_INFINITY);
    this.#suspensions++;
    return () => {
      if (--this.#suspensions === 0) this.#extendUnclaimed(this.#reconnectTimeoutMs());
    };
  }

  #extendUnclaimed(ms: number): void {
    for (const delivery of this.#dispatcher.open) {
      const isUnclaimed = this.#loaded.has(delivery) && delivery.member === undefined;
      if (isUnclaimed) this.#dispatcher.extend(delivery, ms);
    }
  }

  #store(): void {
    this.#timer = undefined;
    const old = this.#clock.monotonic() - LEASE_AFTER_MS;
    const end = this.#unleased.findIndex(({ startedAt = 0 }) => startedAt > old);
    this.#write(this.#unleased.splice(0, end < 0 ? this.#unleased.length : end));
    if (this.#unleased.length === 0) return;
    this.#timer = this.#clock.after(LEASE_AFTER_MS, () => this.#store());
  }

  #write(deliveries: readonly Delivery[]): void {
    const inWork = deliveries.filter(({ isOpen: isOut, isSettling, startedAt }) => {
      return isOut && !isSettling && startedAt !== undefined;
    });
    if (inWork.length === 0) return;
    try {
      this.#shard.run((tx) => inWork.forEach((delivery) => putLease(tx, delivery)));
    } catch {
      // The shard is rejecting writes. At worst, the events are redelivered after a restart.
    }
  }
}
