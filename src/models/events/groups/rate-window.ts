/**
 * Limits a rate: no more than `events` begin within any `perMs`.
 *
 * Events that began within the same hundredth of the time are one entry. It leaves when its newest
 * event is `perMs` old, so at most a hundredth later than it might.
 *
 * Times are monotonic, so that a clock error neither stops a group nor lifts its limit. Stored ones
 * are those of the wall clock.
 */
import type { RateLimit } from "./group-limits.ts";

const ENTRIES_MAX = 100;
/** Of an entry as bytes: when it ends u48, count u32; little-endian. */
const ENTRY_BYTES = 10;

/** The same instant by both clocks, ms. */
export interface Times {
  /** Monotonic. */
  readonly now: number;
  readonly wall: number;
}

interface Entry {
  /** Nothing in it began later. */
  end: number;
  count: number;
}

export class RateWindow {
  #limit: RateLimit;
  #entries: Entry[] = [];
  #count = 0;

  constructor(limit: RateLimit) {
    this.#limit = limit;
  }

  get limit(): RateLimit {
    return this.#limit;
  }

  /** What began within the old window counts in the new one. */
  change(limit: RateLimit, now: number): void {
    this.room(now);
    this.#limit = limit;
    // The last entry may reach further ahead than all of a shorter window.
    const last = this.#entries.at(-1);
    if (last !== undefined) last.end = Math.min(last.end, now + this.#entryMs);
  }

  get #entryMs(): number {
    return Math.max(1, this.#limit.perMs / ENTRIES_MAX);
  }

  /** How many may begin at `now`, ms. */
  room(now: number): number {
    const { events, perMs } = this.limit;
    let gone = 0;
    for (const { end, count } of this.#entries) {
      if (end + perMs > now) break;
      this.#count -= count;
      gone++;
    }
    if (gone > 0) this.#entries.splice(0, gone);
    return events - this.#count;
  }

  /** Nothing began lately. */
  isEmpty(now: number): boolean {
    return this.room(now) === this.limit.events;
  }

  /** When there is room again. */
  opensAt(now: number): number {
    let room = this.room(now);
    if (room > 0) return now;
    // After a limit was lowered, several entries may have to leave.
    for (const { end, count } of this.#entries) {
      room += count;
      if (room > 0) return end + this.limit.perMs;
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

  encode(time: Times): Buffer {
    const bytes = Buffer.alloc(ENTRY_BYTES * this.#entries.length);
    for (const [i, { end, count }] of this.#entries.entries()) {
      bytes.writeUIntLE(Math.ceil(time.wall + end - time.now), i * ENTRY_BYTES, 6);
      bytes.writeUInt32LE(count, i * ENTRY_BYTES + 6);
    }
    return bytes;
  }

  /** Reads the result of encode(). What is said to lie ahead was written before a clock error. */
  restore(value: Uint8Array, time: Times): void {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    for (let at = 0; at + ENTRY_BYTES <= bytes.length; at += ENTRY_BYTES) {
      const count = bytes.readUInt32LE(at + 6);
      const age = Math.max(0, time.wall - bytes.readUIntLE(at, 6));
      this.#entries.push({ end: time.now - age, count });
      this.#count += count;
    }
  }
}
