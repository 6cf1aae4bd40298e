/**
 * Handlers that still work on an event that was cancelled, moved or replaced. Each keeps its slot
 * under the limits of its group until it answers or its lease runs out. Otherwise the replacement
 * would start beside it, and might finish first.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Delivery, Group } from "../groups/group.ts";
import type { Alarm, Sleeper } from "../timing/alarm.ts";

export class CancelledWork {
  readonly #clock: Clock;
  readonly #timeouts: Alarm;
  /** Each with what ends it when its lease runs out. */
  readonly #all = new Map<Delivery, Sleeper>();
  readonly #byId = new Map<string, Delivery>();

  constructor(clock: Clock, timeouts: Alarm) {
    this.#clock = clock;
    this.#timeouts = timeouts;
  }

  /** The delivery is about to be revoked, which ends what the limiter has counted until now. */
  add(delivery: Delivery): void {
    count(delivery);
    this.#all.set(delivery, { wake: () => this.end(delivery) });
    if (delivery.knownId !== undefined) this.#byId.set(delivery.knownId, delivery);
    this.extend(delivery, delivery.endsAt - this.#clock.monotonic());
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
    for (const key of delivery.keys ?? []) delivery.group.limiter?.end(key);
  }

  #find(which: Delivery | string): Delivery | undefined {
    return typeof which === "string" ? this.#byId.get(which) : which;
  }
}

/** By the keys of before: the event is no longer stored. */
function count({ group, keys = [] }: Delivery): void {
  for (const key of keys) group.limiter?.adoptKey(key);
}
