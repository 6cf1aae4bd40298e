/**
 * A batch of index entries that are added in id order and taken in key order. The entries are
 * stored in one buffer outside the JavaScript heap, and a radix sort orders their offsets. The sort
 * is stable, so it compares only the indexed fields and not the ids.
 *
 *   entry   length of the fields u16, length of the id key u16, the row key
 */
import type { Key } from "../../base/key.ts";
import type { Pausable } from "../../mql/steps.ts";

const LENGTHS_BYTES = 4;
const FIRST_BYTES = 16 * 1024;
const FIRST_ENTRIES = 512;
/**
 * The factor by which the buffers grow. A large factor costs little, because memory pages that are
 * never written take no memory.
 */
const GROWTH = 4;
/** The radix of the sort. A digit is a byte value plus one, and 0 marks the end of the fields. */
const DIGITS = 257;
/** Up to this many entries are sorted with insertion sort. */
const INSERTION_SORT_MAX = 16;
/** The number of entries that the sort processes before it yields. */
const STEP_ENTRIES = 32 * 1024;

export interface BatchedIndexEntry {
  readonly row: Key;
  readonly idBytes: number;
}

/** The entries in [start, end), which share their first `depth` bytes. */
interface Part {
  readonly start: number;
  readonly end: number;
  readonly depth: number;
}

export class IndexEntryBatch {
  readonly #head: Key;
  #bytes = Buffer.allocUnsafeSlow(FIRST_BYTES);
  #used = 0;
  #offsets = new Uint32Array(FIRST_ENTRIES);
  #count = 0;
  #taken = 0;

  /** `head` is the common prefix of the row keys. */
  constructor(head: Key) {
    this.#head = head;
  }

  /** The memory used by the entries, including the space needed to sort them. */
  get bytes(): number {
    return this.#used + 10 * this.#count;
  }

  add(fields: Key, idKey: Key): void {
    const start = this.#used;
    const end = start + LENGTHS_BYTES + this.#head.length + fields.length + idKey.length;
    if (end > this.#bytes.length || this.#count === this.#offsets.length) this.#grow(end);
    const bytes = this.#bytes;
    bytes.writeUInt32LE(fields.length + idKey.length * 0x1_00_00, start);
    const fieldsAt = copy(this.#head, bytes, start + LENGTHS_BYTES);
    copy(idKey, bytes, copy(fields, bytes, fieldsAt));
    this.#offsets[this.#count++] = start;
    this.#used = end;
  }

  #grow(end: number): void {
    if (end > this.#bytes.length) {
      const bytes = Buffer.allocUnsafeSlow(GROWTH * end);
      this.#bytes.copy(bytes, 0, 0, this.#used);
      this.#bytes = bytes;
    }
    if (this.#count < this.#offsets.length) return;
    const offsets = new Uint32Array(GROWTH * this.#count);
    offsets.set(this.#offsets);
    this.#offsets = offsets;
  }

  /** Sorts the entries. Call it after the last add() and before the first take(). */
  sort(): Pausable<void> {
    const offsets = this.#offsets.subarray(0, this.#count);
    return new RadixSort(this.#bytes, offsets, LENGTHS_BYTES + this.#head.length).run();
  }

  /** Removes and returns the next entry, or returns undefined if the batch is empty. */
  take(): BatchedIndexEntry | undefined {
    if (this.#taken === this.#count) return undefined;
    const bytes = this.#bytes;
    const at = this.#offsets[this.#taken++] as number;
    const idBytes = u16(bytes, at + 2);
    const start = at + LENGTHS_BYTES;
    const end = start + this.#head.length + u16(bytes, at) + idBytes;
    return { row: bytes.toString("latin1", start, end), idBytes };
  }
}

/** A most-significant-digit radix sort that can yield to the event loop. */
class RadixSort {
  readonly #bytes: Buffer;
  readonly #offsets: Uint32Array;
  /** The offset of the indexed fields within an entry. */
  readonly #fieldsAt: number;
  readonly #moved: Uint32Array;
  readonly #digits: Uint16Array;
  /** The count of each digit, which is later replaced by the position for its next entry. */
  readonly #positions = new Uint32Array(DIGITS);

  constructor(bytes: Buffer, offsets: Uint32Array, fieldsAt: number) {
    this.#bytes = bytes;
    this.#offsets = offsets;
    this.#fieldsAt = fieldsAt;
    this.#moved = new Uint32Array(offsets.length);
    this.#digits = new Uint16Array(offsets.length);
  }

  *run(): Pausable<void> {
    const parts: Part[] = [{ start: 0, end: this.#offsets.length, depth: 0 }];
    let work = 0;
    for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
      const count = part.end - part.start;
      if (count <= INSERTION_SORT_MAX) this.#insertionSort(part);
      else yield* this.#sortByDigit(part, parts);
      work += count + INSERTION_SORT_MAX;
      if (work < STEP_ENTRIES) continue;
      work = 0;
      yield;
    }
  }

  *#sortByDigit(part: Part, parts: Part[]): Pausable<void> {
    const { start, end, depth } = part;
    this.#positions.fill(0);
    for (let from = start; from < end; from += STEP_ENTRIES) {
      if (from > start) yield;
      this.#count(from, Math.min(from + STEP_ENTRIES, end), depth);
    }
    if (this.#divide(part, parts)) return;
    for (let from = start; from < end; from += STEP_ENTRIES) {
      if (from > start) yield;
      this.#move(from, Math.min(from + STEP_ENTRIES, end));
    }
    this.#offsets.set(this.#moved.subarray(start, end), start);
  }

  #digitAt(offset: number, depth: number): number {
    const bytes = this.#bytes;
    return depth < u16(bytes, offset) ? (bytes[offset + this.#fieldsAt + depth] as number) + 1 : 0;
  }

  #count(start: number, end: number, depth: number): void {
    for (let at = start; at < end; at++) {
      const digit = this.#digitAt(this.#offsets[at] as number, depth);
      this.#digits[at] = digit;
      (this.#positions[digit] as number)++;
    }
  }

  /**
   * Converts the counts to positions and queues a partition for each digit. Returns true if all
   * entries have the same digit.
   */
  #divide({ start, end, depth }: Part, parts: Part[]): boolean {
    const isSame = this.#positions[this.#digits[start] as number] === end - start;
    for (let digit = 0, at = start; at < end; digit++) {
      const count = this.#positions[digit] as number;
      if (count > 1 && digit > 0) parts.push({ start: at, end: at + count, depth: depth + 1 });
      this.#positions[digit] = at;
      at += count;
    }
    return isSame;
  }

  #move(start: number, end: number): void {
    for (let at = start; at < end; at++) {
      const destination = (this.#positions[this.#digits[at] as number] as number)++;
      this.#moved[destination] = this.#offsets[at] as number;
    }
  }

  #insertionSort({ start, end, depth }: Part): void {
    const offsets = this.#offsets;
    for (let next = start + 1; next < end; next++) {
      const offset = offsets[next] as number;
      let at = next;
      for (; at > start && this.#isBefore(offset, offsets[at - 1] as number, depth); at--) {
        offsets[at] = offsets[at - 1] as number;
      }
      offsets[at] = offset;
    }
  }

  #isBefore(a: number, b: number, from: number): boolean {
    for (let depth = from; ; depth++) {
      const digit = this.#digitAt(a, depth);
      const other = this.#digitAt(b, depth);
      if (digit !== other || digit === 0) return digit < other;
    }
  }
}

function u16(bytes: Buffer, at: number): number {
  return (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
}

/** Copies a key and returns the end offset. For short keys, a loop is faster than a native call. */
function copy(key: Key, bytes: Buffer, start: number): number {
  const { length } = key;
  for (let at = 0; at < length; at++) bytes[start + at] = key.charCodeAt(at);
  return start + length;
}
