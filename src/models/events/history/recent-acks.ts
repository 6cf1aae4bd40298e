/**
 * Keeps the most recent acknowledgements of first attempts in an in-memory ring buffer. Nearly all
 * events end this way, and a history row for each would cost more than its delivery.
 */
import type { Group } from "../groups/group.ts";
import type { TimedEventHistoryEntry } from "../topics/history-entry.ts";

/**
 * The capacity of the ring buffer. Each entry is a range of events that were acknowledged together.
 */
const RING_SPANS = 65_536;
/**
 * The numbers stored per entry: group id, partition, first offset, count, start time and end time.
 */
const FIELDS = 6;

export interface AcknowledgedRange {
  readonly groupId: number;
  readonly partition: number;
  readonly offset: number;
  readonly count: number;
  readonly startedAt: number | undefined;
  readonly time: number;
  readonly member: string | undefined;
}

export class RecentAckBuffer {
  /** The ring buffer. The operating system commits its memory only as it is written. */
  #numbers: Float64Array | undefined;
  readonly #members: (string | undefined)[] = [];
  #count = 0;

  add(span: AcknowledgedRange): void {
    const numbers = (this.#numbers ??= new Float64Array(RING_SPANS * FIELDS));
    const slot = this.#count++ % RING_SPANS;
    const at = slot * FIELDS;
    numbers[at] = span.groupId;
    numbers[at + 1] = span.partition;
    numbers[at + 2] = span.offset;
    numbers[at + 3] = span.count;
    numbers[at + 4] = span.startedAt ?? 0;
    numbers[at + 5] = span.time;
    this.#members[slot] = span.member;
  }

  /** Returns the group's latest acknowledgement of the event, if it is still in the buffer. */
  find(
    group: Group,
    event: { partition: number; offset: number },
  ): TimedEventHistoryEntry | undefined {
    const numbers = this.#numbers;
    if (numbers === undefined) return undefined;
    const oldest = Math.max(0, this.#count - RING_SPANS);
    for (let count = this.#count - 1; count >= oldest; count--) {
      const slot = count % RING_SPANS;
      const at = slot * FIELDS;
      if (numbers[at] !== group.id || numbers[at + 1] !== event.partition) continue;
      const skipped = event.offset - (numbers[at + 2] as number);
      if (skipped < 0 || skipped >= (numbers[at + 3] as number)) continue;
      return {
        time: numbers[at + 5] as number,
        kind: "acknowledged",
        group: group.name,
        attempt: 1,
        startedAt: numbers[at + 4] || undefined,
        member: this.#members[slot],
      };
    }
    return undefined;
  }
}
