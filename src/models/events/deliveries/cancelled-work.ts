/**
 * Handlers that still work on an event that was cancelled, moved or replaced. Each keeps its slot
 * under the limits of its group until it answers or its lease runs out. Otherwise the replacement
 * would start beside it, and might finish first.
 *
 * A handler in another process outlives a crash of the server, so its slot is stored as a lease.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Delivery, Group } from "../groups/group.ts";
import type { Alarm, Sleeper } from "../timing/alarm.ts";
import { putLease } from "./lease-row.ts";
import { needsLease } from "./start-records.ts";

export class CancelledWork {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #timeouts: Alarm;
  /** Each with what ends it when its lease runs out. */
  readonly #all = new Map<Delivery, Sleeper>();
  readonly #byId = new Map<string, Delivery>();

  constructor(parts: { readonly shard: Shard; readonly clock: Clock; readonly timeouts: Alarm }) {
    this.#shard = parts.shard;
    this.#clock = parts.clock;
    this.#timeouts = parts.timeouts;
  }

  /** The delivery is about to be revoked, which ends what the limiter has counted until now. */
  add(delivery: Delivery): void {
    count(delivery);
    if (delivery.member !== undefined) delivery.member.cancelledWork++;
    // After a restart it has a lease and no member, until its consumer is back.
    const isRemote = needsLease(delivery) || delivery.leaseKey !== undefined;
    if (isRemote) this.#write((tx) => putLease(tx, delivery, "cancelled"));
    this.keep(delivery, delivery.endsAt - this.#clock.monotonic());
  }

  /** Keeps the slot for `ms`. After a restart, countAgain() adds it to the limiter's counts. */
  keep(delivery: Delivery, ms: number): void {
    this.#all.set(delivery, { wake: () => this.end(delivery) });
    if (delivery.knownId !== undefined) this.#byId.set(delivery.knownId, delivery);
    this.extend(delivery, ms);
  }

  /** After Limiter.forgetWork(). */
  countAgain(group: Group): void {
    for (const delivery of this.#all.keys()) if (delivery.group === group) count(delivery);
  }

  /** Does nothing for a delivery that is not one of these. */
  extend(which: Delivery | string, ms?: number): void {
    const delivery = this.#find(which);
    const sleeper = delivery && this.#all.get(delivery);
    if (delivery === undefined || sleeper === undefined) return;
    if (ms === Number.POSITIVE_INFINITY) this.#timeouts.cancel(sleeper);
    else this.#timeouts.setAfter(sleeper, Math.ceil(ms ?? delivery.ackTimeoutMs));
  }

  /** Likewise. */
  end(which: Delivery | string): void {
    const delivery = this.#find(which);
    const sleeper = delivery && this.#all.get(delivery);
    if (delivery === undefined || sleeper === undefined) return;
    this.#timeouts.cancel(sleeper);
    this.#all.delete(delivery);
    if (delivery.knownId !== undefined) this.#byId.delete(delivery.knownId);
    const { member, keys = [], group, leaseKey } = delivery;
    if (leaseKey !== undefined) this.#write((tx) => tx.delete(leaseKey));
    if (member !== undefined) member.cancelledWork--;
    member?.queueUp();
    for (const key of keys) group.limiter?.end(key);
  }

  #write(operation: (tx: Transaction) => void): void {
    try {
      this.#shard.run(operation);
    } catch {
      // A shard that takes no writes now. After a restart the slot is free early or late, no more.
    }
  }

  #find(which: Delivery | string): Delivery | undefined {
    return typeof which === "string" ? this.#byId.get(which) : which;
  }
}

/** By the keys of before: the event is no longer stored. */
function count({ group, keys = [] }: Delivery): void {
  for (const key of keys) group.limiter?.adoptKey(key);
}
