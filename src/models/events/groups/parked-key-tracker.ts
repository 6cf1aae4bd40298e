/** Tracks which keys have undelivered events in a parked queue, and which may be below their limits. */
import { Fifo } from "../../../base/fifo.ts";
import type { GroupDeliveryLimiter } from "./limiter.ts";
import { GROUP_RATE_KEY, WAKE_UP_KEY_PREFIX } from "./wake-ups.ts";

export type KeyAdmission = Pick<GroupDeliveryLimiter, "admits">;

export class ParkedKeyTracker {
  /** The number of undelivered events for each key. */
  readonly #waiting = new Map<string, number>();
  /** The keys that may be below their limits, without duplicates. */
  readonly #ready = new Fifo<string>();
  readonly #readySet = new Set<string>();
  /** The keys that markAllReady() has left to checkKeys(). */
  #unmarked: Iterator<string> | undefined;
  /** The keys that have undelivered wake-ups (wake-ups.ts), without their prefix. */
  readonly #wakeUpKeys = new Set<string>();
  readonly #readyWakeUpKeys = new Set<string>();

  /** Returns whether events wait under exactly this key. */
  isWaiting(key: string): boolean {
    return this.#waiting.has(key);
  }

  /** Returns whether events or wake-ups of the key wait. */
  hasKey(key: string): boolean {
    return this.#waiting.has(key) || this.#wakeUpKeys.has(key);
  }

  /** Changes the number of the key's undelivered events, and returns whether any are left. */
  count(key: string, change: number): boolean {
    const waiting = (this.#waiting.get(key) ?? 0) + change;
    if (waiting > 0) this.#waiting.set(key, waiting);
    else this.#waiting.delete(key);
    const own = wakeUpKeyIn(key);
    if (own === undefined) return waiting > 0;
    if (waiting > 0) this.#wakeUpKeys.add(own);
    else {
      this.#wakeUpKeys.delete(own);
      this.#readyWakeUpKeys.delete(own);
    }
    return waiting > 0;
  }

  /** Forgets the undelivered events. */
  clear(): void {
    this.#waiting.clear();
    this.#wakeUpKeys.clear();
    this.#readyWakeUpKeys.clear();
  }

  markReady(key: string): void {
    const own = wakeUpKeyIn(key) ?? key;
    if (this.#wakeUpKeys.has(own)) this.#readyWakeUpKeys.add(own);
    if (!this.#waiting.has(own) || this.#readySet.has(own) || own === GROUP_RATE_KEY) return;
    this.#readySet.add(own);
    this.#ready.push(own);
  }

  markAllReady(): void {
    this.#unmarked = this.#waiting.keys();
  }

  markWakeUpsReady(): void {
    for (const key of this.#wakeUpKeys) this.#readyWakeUpKeys.add(key);
  }

  checkKeys(limiter: KeyAdmission, countMax: number): number {
    let count = 0;
    for (; this.#unmarked !== undefined && count < countMax; count++) {
      const next = this.#unmarked.next();
      if (next.done === true) this.#unmarked = undefined;
      else this.markReady(next.value);
    }
    while (count < countMax && this.#dropFirstIfBlocked(limiter)) count++;
    return count;
  }

  nextKey(limiter: GroupDeliveryLimiter): string | undefined {
    if (this.#waiting.size === 0) return undefined;
    for (const key of this.#readyWakeUpKeys) {
      if (limiter.admitsWakeUp(key)) return WAKE_UP_KEY_PREFIX + key;
      this.#readyWakeUpKeys.delete(key);
    }
    if (limiter.admitsOnlyWakeUps()) return undefined;
    return this.nextReady(limiter) ?? (this.hasKey(GROUP_RATE_KEY) ? GROUP_RATE_KEY : undefined);
  }

  nextReady(limiter: KeyAdmission): string | undefined {
    while (this.#dropFirstIfBlocked(limiter));
    return this.#ready.peek();
  }

  #dropFirstIfBlocked(limiter: KeyAdmission): boolean {
    const key = this.#ready.peek();
    if (key === undefined || (this.#waiting.has(key) && limiter.admits(key))) return false;
    this.#ready.shift();
    this.#readySet.delete(key);
    return true;
  }
}

function wakeUpKeyIn(key: string): string | undefined {
  return key.startsWith(WAKE_UP_KEY_PREFIX) ? key.slice(WAKE_UP_KEY_PREFIX.length) : undefined;
}
