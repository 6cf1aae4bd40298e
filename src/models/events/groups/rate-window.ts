/**
 * A sliding-window rate limiter: no more than `events` events start within any `perMs`.
 *
 * Events that start within the same hundredth of the period share one entry. An entry expires when
 * its newest event is `perMs` old, which is at most a hundredth of the period too late.
 *
 * Times in memory are monotonic, so that a clock error neither stops a group nor lifts its limit.
 * Stored times are wall-clock times.
 */
import type { RateLimit } from "./group-limits.ts";

const ENTRIES_MAX = 100;
/** The size of an encoded entry: the end time (u48) and the count (u32), little-endian. */
const ENTRY_BYTES = 10;

/** One instant as both monotonic and wall-clock time, in ms. */
export interface ClockReading {
  /** The monotonic time. */
  readonly now: number;
  readonly wall: number;
}

interface Entry {
  /** An upper bound of the start times of the entry's events. */
  end: number;
  count: number;
}

export class RateLimitWindow {
  #limit: RateLimit;
  #entries: Entry[] = [];
  #count = 0;

  constructor(limit: RateLimit) {
    this.#limit = limit;
  }

  get limit(): RateLimit {
    return this.#limit;
  }

  /** Changes the limit. Events that started within the old window also count in the new window. */
  change(limit: RateLimit, now: number): void {
    this.capacity(now);
    this.#limit = limit;
    // Cap the last entry's end time. It was set a hundredth of the old period ahead, which may be
    // longer than the whole new period.
    const last = this.#entries.at(-1);
    if (last !== undefined) last.end = Math.min(last.end, now + this.#entryMs);
  }

  get #entryMs(): number {
    return Math.max(1, this.#limit.perMs / ENTRIES_MAX);
  }

  /** Drops expired entries, and returns how many events may start at `now`. */
  capacity(now: number): number {
    const { events, perMs } = this.limit;
    let expiredCount = 0;
    for (const { end, count } of this.#entries) {
      if (end + perMs > now) break;
      this.#count -= count;
      expiredCount++;
    }
    if (expiredCount > 0) this.#entries.splice(0, expiredCount);
    return events - this.#count;
  }

  /** Returns whether no event started within the last period. */
  isEmpty(now: number): boolean {
    return this.capacity(now) === this.limit.events;
  }

  /** Returns the earliest time at which another event may start. */
  opensAt(now: number): number {
    let available = this.capacity(now);
    if (available > 0) return now;
    // After the limit was lowered, several entries may have to expire first.
    for (const { end, count } of this.#entries) {
      available += count;
      if (available > 0) return end + this.limit.perMs;
    }
    return now;
  }

  begin(now: number): void {
    this.#count++;
    const last = this.#entries.at(-1);
    if (last !== undefined && now <= last.end) last.count++;
    else this.#entries.push({ end: now + this.#entryMs, count: 1 });
  }

  /** Undoes the last begin(). */
  refund(): void {
    const last = this.#entries.at(-1);
    if (last === undefined) return;
    this.#count--;
    if (--last.count === 0) this.#entries.pop();
  }

  encode(time: ClockReading): Buffer {
    const bytes = Buffer.alloc(ENTRY_BYTES * this.#entries.length);
    for (const [i, { end, count }] of this.#entries.entries()) {
      bytes.writeUIntLE(Math.ceil(time.wall + end - time.now), i * ENTRY_BYTES, 6);
      bytes.writeUInt32LE(count, i * ENTRY_BYTES + 6);
    }
    return bytes;
  }

  /**
   * Loads the result of encode(). A time in the future, caused by a clock error, is treated as now.
   */
  restore(value: Uint8Array, time: ClockReading): void {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    for (let at = 0; at + ENTRY_BYTES <= bytes.length; at += ENTRY_BYTES) {
      const count = bytes.readUInt32LE(at + 6);
      const age = Math.max(0, time.wall - bytes.readUIntLE(at, 6));
      this.#entries.push({ end: time.now - age, count });
      this.#count += count;
    }
  }
}
