/**
 * Encodes and reads blocks. A block is one row that holds events of one partition with consecutive
 * offsets. A published batch makes one block per partition, so a publish writes only a few rows
 * whatever its size.
 *
 *   0   1      flags: bit 0 = every event has the same due time
 *   1   4      number of events, n
 *   5   6      creation time: shard time of the publish, Unix ms
 *   11  6 × d  due times, d = 1 (flag set) or n
 *   …   4 × n  lengths of the events; 0 = cancelled (its offset is not reused); bit 31 = removed by
 *              retention: only the message_id field is kept, for deduplication, and possibly a
 *              mark (dedup/success-mark.ts)
 *   …          the events, concatenated: Event messages as they were published
 *
 * All numbers are little-endian. The due index lists a block's pending events as the spans that
 * groupByDueTime() returns. Blocks need no checksum, because the store and the log have their own.
 */
import { assert } from "../../../base/assert.ts";

const SAME_DUE = 1;
const DUES_AT = 11;
const REMOVED = 0x80000000;

/** Events to be stored as one block: positions in a buffer and due times, in offset order. */
export interface EventBlockInput {
  readonly bytes: Buffer;
  readonly createdAt: number;
  readonly count: number;
  /** Returns where the k-th event starts in `bytes`. A cancelled event has start = end. */
  start(k: number): number;
  end(k: number): number;
  due(k: number): number;
  /**
   * Returns whether retention has reduced the k-th event to its id. If omitted, no event was
   * reduced.
   */
  removed?(k: number): boolean;
}

/** A set of live events with consecutive positions and the same due time. */
export interface BlockEventRange {
  /** The index of the range's first event within the block. */
  readonly position: number;
  readonly count: number;
  readonly due: number;
}

/** Returns the encoded size of a block. */
export function encodedBlockBytes(count: number, sameDue: boolean, eventBytes: number): number {
  return DUES_AT + 6 * (sameDue ? 1 : count) + 4 * count + eventBytes;
}

/** Writes a block into `into`, which has exactly encodedBlockBytes() bytes. */
export function writeBlock(into: Buffer, source: EventBlockInput, sameDue: boolean): void {
  const { count } = source;
  into[0] = sameDue ? SAME_DUE : 0;
  into.writeUInt32LE(count, 1);
  into.writeUIntLE(source.createdAt, 5, 6);
  const dues = sameDue ? 1 : count;
  let at = DUES_AT;
  for (let k = 0; k < dues; k++, at += 6) into.writeUIntLE(source.due(k), at, 6);
  let eventAt = at + 4 * count;
  // Adjacent events are copied together.
  let from = 0;
  let to = 0;
  for (let k = 0; k < count; k++, at += 4) {
    const start = source.start(k);
    const end = source.end(k);
    const flag = source.removed?.(k) === true ? REMOVED : 0;
    into.writeUInt32LE(end - start + flag, at);
    if (start === end) continue;
    if (start !== to) {
      if (to > from) source.bytes.copy(into, eventAt, from, to);
      eventAt += to - from;
      from = start;
    }
    to = end;
  }
  source.bytes.copy(into, eventAt, from, to);
  assert(eventAt + to - from === into.length, "A block must fill the bytes reserved for it");
}

/**
 * A read-only view of a block's row. Locating an event sums the lengths of the preceding events.
 */
export class EventBlock {
  readonly bytes: Buffer;
  readonly firstOffset: number;
  readonly count: number;
  readonly createdAt: number;
  readonly sameDue: boolean;
  readonly #lengthsAt: number;
  /** The last located event and its byte position, from which the next lookup continues. */
  #cursor = 0;
  #cursorAt: number;

  constructor(row: Uint8Array, firstOffset: number) {
    const bytes = Buffer.from(row.buffer, row.byteOffset, row.byteLength);
    this.bytes = bytes;
    this.firstOffset = firstOffset;
    this.count = bytes.readUInt32LE(1);
    this.createdAt = bytes.readUIntLE(5, 6);
    this.sameDue = ((bytes[0] as number) & SAME_DUE) !== 0;
    this.#lengthsAt = DUES_AT + 6 * (this.sameDue ? 1 : this.count);
    this.#cursorAt = this.#lengthsAt + 4 * this.count;
  }

  get endOffset(): number {
    return this.firstOffset + this.count;
  }

  due(position: number): number {
    return this.bytes.readUIntLE(this.sameDue ? DUES_AT : DUES_AT + 6 * position, 6);
  }

  /** Returns the stored size of the event, which is 0 if it was cancelled. */
  length(position: number): number {
    return this.bytes.readUInt32LE(this.#lengthsAt + 4 * position) & ~REMOVED;
  }

  /** Returns whether retention has removed the event and left only its id. */
  isRemoved(position: number): boolean {
    return this.bytes.readUInt32LE(this.#lengthsAt + 4 * position) >= REMOVED;
  }

  /** Returns whether the event was cancelled or removed, so that it cannot be delivered. */
  isGone(position: number): boolean {
    return this.length(position) === 0 || this.isRemoved(position);
  }

  /** Returns the position in `bytes` at which the event starts. */
  start(position: number): number {
    if (position < this.#cursor) {
      this.#cursor = 0;
      this.#cursorAt = this.#lengthsAt + 4 * this.count;
    }
    while (this.#cursor < position) this.#cursorAt += this.length(this.#cursor++);
    return this.#cursorAt;
  }

  /** Returns the event's bytes without copying them. */
  event(position: number): Buffer {
    const start = this.start(position);
    return this.bytes.subarray(start, start + this.length(position));
  }
}

/**
 * Groups `count` events into ranges of consecutive events with the same due time. Events for which
 * `dueOf` returns -1 are skipped.
 */
export function groupByDueTime(
  count: number,
  dueOf: (position: number) => number,
): BlockEventRange[] {
  const spans: BlockEventRange[] = [];
  for (let k = 0; k < count;) {
    const due = dueOf(k);
    const position = k++;
    while (k < count && dueOf(k) === due) k++;
    if (due >= 0) spans.push({ position, count: k - position, due });
  }
  return spans;
}
