/**
 * Limits the waits for a process that may be frozen. The time counts from the beginning of its
 * silence, so a frozen process costs one wait in total, and not one for each call.
 */
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";

interface Pending {
  silentSince: number;
  /** Resolves with whether the latest call has succeeded. */
  latest: Promise<boolean>;
}

export class PendingReplies {
  readonly #clock: Clock;
  readonly #byShard = new Map<number, Pending>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(shard: number): boolean {
    return this.#byShard.has(shard);
  }

  /** Returns whether the call succeeds. A shard must answer these calls in order. */
  add(shard: number, reply: Promise<unknown>): Promise<boolean> {
    const end = (hasSucceeded: boolean): boolean => {
      pending.silentSince = this.#clock.monotonic();
      if (pending.latest === latest) this.#byShard.delete(shard);
      return hasSucceeded;
    };
    const latest: Promise<boolean> = reply.then(
      () => end(true),
      () => end(false),
    );
    const pending = this.#byShard.get(shard) ?? { silentSince: this.#clock.monotonic(), latest };
    this.#byShard.set(shard, pending);
    return (pending.latest = latest);
  }

  /** Returns whether the shard answers the calls so far before it has been silent for `ms`. */
  async arriveWithin(shard: number, ms: number): Promise<boolean> {
    const pending = this.#byShard.get(shard);
    if (pending === undefined) return true;
    const leftMs = pending.silentSince + ms - this.#clock.monotonic();
    return leftMs > 0 && (await awaitWithTimeout(this.#clock, leftMs, pending.latest)) === true;
  }
}
