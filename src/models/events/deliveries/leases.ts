/**
 * Leases: which events the handlers of other processes have, so that a server that starts again
 * does not deliver them to another consumer while they are in work.
 *
 * A lease is a row, written for a consumer that says that it comes back, once a handler has had its
 * event for LEASE_AFTER_MS; most handlers are quicker, and cost nothing. The row goes with the
 * operation that settles the event. After a start the leased events belong to no connected consumer
 * until theirs is back and names them, or RETURN_MS have passed.
 *
 * In a group with a concurrency limit the lease is written before the event is sent: see
 * start-records.ts. lease-row.ts has the format.
 */
import type { Key } from "../../../base/key.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { isSingle, putLease, readLease } from "./lease-row.ts";
import { takeWaiting } from "./recall.ts";
import { leasesPrefix, prefixEnd, readLeaseKey } from "../topics/rows.ts";

const LEASE_AFTER_MS = 100;
/** How long a consumer whose connection broke has to come back. */
export const RETURN_MS = 10_000;

export class Leases {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #dispatcher: Dispatcher;
  /** Deliveries in work without a lease, in the order in which their work began. */
  #young: Delivery[] = [];
  #timer: Timer | undefined;

  constructor(options: {
    readonly shard: Shard;
    readonly clock: Clock;
    readonly dispatcher: Dispatcher;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#dispatcher = options.dispatcher;
  }

  /** A handler got the delivery. */
  started(delivery: Delivery): void {
    if (delivery.member?.isReturning !== true || !isSingle(delivery)) return;
    this.#young.push(delivery);
    this.#timer ??= this.#clock.after(LEASE_AFTER_MS, () => this.#store());
  }

  /** No handler has the delivery after all, so it must not fail if its consumer stays away. */
  stopped(delivery: Delivery): void {
    const key = delivery.leaseKey;
    if (key === undefined) return;
    try {
      this.#shard.run((tx) => tx.delete(key));
      delivery.leaseKey = undefined;
    } catch {
      // A shard that takes no writes now: the row goes when the event is settled.
    }
  }

  /** Writes a lease for everything that is in work: the database is closing. */
  storeAll(): void {
    this.#timer?.cancel();
    this.#write(this.#young.splice(0));
  }

  /** Removes the leased events of the group from the queue. */
  load(view: ReadView, group: Group): void {
    const prefix = leasesPrefix(group.topic.id, group.id);
    const stale: Key[] = [];
    for (const [key, value] of view.range(prefix, prefixEnd(prefix))) {
      const { partition, offset } = readLeaseKey(key);
      const lease = readLease(value);
      if (lease.kind === "cancelled") {
        const content = { attempt: 1, events: [], spans: [], retries: [], keys: [lease.key] };
        const delivery = this.#dispatcher.unclaimed(group, content);
        delivery.knownId = lease.id;
        delivery.leaseKey = key;
        // Its consumer does not name it when it is back, but extends it as before.
        this.#dispatcher.cancelledWork.keep(delivery, RETURN_MS + delivery.ackTimeoutMs);
        continue;
      }
      const { sequence } = lease;
      const at = group.partitions.get(partition);
      const taken = at && takeWaiting({ tip: view, durable: view }, at, { sequence, offset });
      if (taken === undefined) stale.push(key);
      else {
        const delivery = this.#dispatcher.unclaimed(group, taken);
        delivery.leaseKey = key;
        delivery.isUnconfirmed = lease.kind === "sent";
        this.#dispatcher.lease(delivery);
        this.#dispatcher.extend(delivery, RETURN_MS);
      }
    }
    if (stale.length > 0) this.#shard.run((tx) => stale.forEach((key) => tx.delete(key)));
  }

  #store(): void {
    this.#timer = undefined;
    const old = this.#clock.monotonic() - LEASE_AFTER_MS;
    const end = this.#young.findIndex(({ startedAt = 0 }) => startedAt > old);
    this.#write(this.#young.splice(0, end < 0 ? this.#young.length : end));
    if (this.#young.length === 0) return;
    this.#timer = this.#clock.after(LEASE_AFTER_MS, () => this.#store());
  }

  #write(deliveries: readonly Delivery[]): void {
    const inWork = deliveries.filter(({ isOut, isSettling, startedAt }) => {
      return isOut && !isSettling && startedAt !== undefined;
    });
    if (inWork.length === 0) return;
    try {
      this.#shard.run((tx) => inWork.forEach((delivery) => putLease(tx, delivery)));
    } catch {
      // A shard that takes no writes now: the events would come again after a restart, no more.
    }
  }
}
