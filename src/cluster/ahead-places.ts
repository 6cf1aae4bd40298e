/**
 * Limits how many streams to a node are *ahead*: they go on sending while much of their data is
 * unread. A server that postpones hundreds of large requests would otherwise hold the full credit
 * of each. The other streams are slower, but never blocked.
 *
 * A stalled reader gains nothing from a place, so its stream must give it up. Only a stream that is
 * being read can demand that. If places simply expired, all postponed requests would get one in turn.
 * A stream's first credit does not count, because a server reads that much before it postpones.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../ports/clock.ts";

const PLACES = 16;
/** A stream counts as stalled if it has had a place, and no credit, for this long. */
const STALLED_MS = 250;

export class AheadPlaces {
  readonly #clock: Pick<Clock, "monotonic">;
  /** When each stream took its place or last got credit, oldest first. */
  readonly #movedAt = new Map<object, number>();
  readonly #wereRead = new WeakSet<object>();

  constructor(clock: Pick<Clock, "monotonic">) {
    this.#clock = clock;
  }

  /** Takes a place for the stream if it has none, and returns whether it has one now. */
  take(stream: object): boolean {
    if (this.#movedAt.has(stream)) return true;
    if (this.#movedAt.size === PLACES) return false;
    this.#movedAt.set(stream, this.#clock.monotonic());
    return true;
  }

  release(stream: object): void {
    this.#movedAt.delete(stream);
  }

  /**
   * Renews the place of a stream that is being read. If it has none and `hasMore` to send, frees that
   * of a stalled stream for it.
   */
  noteRead(stream: object, hasMore: boolean): void {
    const isFirst = !this.#wereRead.has(stream);
    this.#wereRead.add(stream);
    if (this.#movedAt.delete(stream)) {
      this.take(stream);
    } else if (hasMore && !isFirst && this.#movedAt.size === PLACES) {
      const [oldest, movedAt] = must(this.#movedAt.entries().next().value);
      if (this.#clock.monotonic() - movedAt >= STALLED_MS) this.release(oldest);
    }
  }
}
