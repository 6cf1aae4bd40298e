/**
 * Makes large replies wait while unread replies fill their share of the budget (docs/design/memory.md).
 *
 * The size of a reply is unknown until it exists. So a connection drops a reply that does not fit,
 * and runs the read again when the queue has reserved that size.
 *
 *   waiting ── fits, or is the oldest after TURN_MS ──> reserved ── release() ──> released
 */
import type { Clock } from "../ports/clock.ts";

/** The oldest read waits no longer than this for others, and a reservation counts no longer. */
const TURN_MS = 5_000;

export interface ReplyShare {
  bytesMax(): number;
  /** Returns the size of the unread replies of the clients that have not stalled. */
  usedBytes(): number;
}

export interface ReplyReservation {
  /** Resolves when the read may run again, or the reservation has been released. */
  readonly ready: Promise<void>;
  /** Ends the reservation in any state. The new reply must already count as unread. */
  release(): void;
}

interface Waiter {
  readonly bytes: number;
  readonly resume: () => void;
}

export class ReplyQueue {
  readonly #clock: Clock;
  readonly #share: ReplyShare;
  readonly #waiting = new Set<Waiter>();
  /** The reads that are running again, and when each was resumed. */
  readonly #reserved = new Map<Waiter, number>();
  /** When the oldest waiter became the oldest. */
  #oldestSince = 0;

  constructor(clock: Clock, share: ReplyShare) {
    this.#clock = clock;
    this.#share = share;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Returns undefined if a reply of this size may be sent now. */
  reserve(bytes: number): ReplyReservation | undefined {
    if (this.#fits(bytes, this.#freeBytes())) return undefined;
    let resume = (): void => {};
    const ready = new Promise<void>((resolve) => (resume = resolve));
    const waiter = { bytes, resume };
    if (this.isEmpty) this.#oldestSince = this.#clock.monotonic();
    this.#waiting.add(waiter);
    const release = (): void => {
      this.#waiting.delete(waiter);
      resume();
      if (this.#reserved.delete(waiter)) this.admit();
    };
    return { ready, release };
  }

  /** Resumes the reads whose replies fit. A smaller reply may overtake a larger one. */
  admit(): void {
    if (this.isEmpty) return;
    const now = this.#clock.monotonic();
    let freeBytes = this.#freeBytes();
    let isOldest = true;
    for (const waiter of this.#waiting) {
      const isOverdue = isOldest && now - this.#oldestSince >= TURN_MS;
      if (!isOverdue && !this.#fits(waiter.bytes, freeBytes)) {
        isOldest = false;
        continue;
      }
      if (isOldest) this.#oldestSince = now;
      freeBytes -= waiter.bytes;
      this.#waiting.delete(waiter);
      this.#reserved.set(waiter, now);
      waiter.resume();
    }
  }

  /** A reply may be larger than the whole share, so half of the share is enough for any reply. */
  #fits(bytes: number, freeBytes: number): boolean {
    return Math.min(bytes, this.#share.bytesMax() / 2) <= freeBytes;
  }

  #freeBytes(): number {
    const now = this.#clock.monotonic();
    let free = this.#share.bytesMax() - this.#share.usedBytes();
    for (const [{ bytes }, since] of this.#reserved) if (now - since < TURN_MS) free -= bytes;
    return free;
  }
}
