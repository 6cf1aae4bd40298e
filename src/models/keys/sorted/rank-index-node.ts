/**
 * A node of the rank index. It is stored as two rows, because its counts change with every write
 * but its shape rarely does:
 *
 *   counts   for each entry: u32 number of members below it
 *   shape    for each entry: u32 child (0 for a block), u32 end offset of its start key;
 *            then all start keys
 *
 * An entry covers the sort keys from its start key up to the next entry's. The first start key is
 * ignored.
 */
import { decodeLatin1 } from "../../../base/buffer-view.ts";
import type { Key } from "../../../base/key.ts";
import { readU32 } from "../../../base/little-endian.ts";

const COUNT_BYTES = 4;
const SLOT_BYTES = 8;

export interface RankIndexNodeEntry {
  readonly start: Key;
  readonly child: number;
  readonly count: number;
}

export class RankIndexNode {
  readonly id: number;
  shape: Buffer;
  counts: Buffer;
  /** The part of the node that has changed and must be saved. */
  changed: "nothing" | "counts" | "shape" = "nothing";

  constructor(id: number, shape: Buffer, counts: Buffer) {
    this.id = id;
    this.shape = shape;
    this.counts = counts;
  }

  get length(): number {
    return this.counts.length / COUNT_BYTES;
  }

  countAt(at: number): number {
    return readU32(this.counts, COUNT_BYTES * at);
  }

  childAt(at: number): number {
    return readU32(this.shape, SLOT_BYTES * at);
  }

  startAt(at: number): Key {
    return decodeLatin1(this.shape, this.#startOffset(at), this.#startOffset(at + 1));
  }

  /** Returns the index of the node entry that covers the sort key `sortKey`. */
  find(sortKey: Key): number {
    let low = 1;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.#isBefore(sortKey, middle)) high = middle;
      else low = middle + 1;
    }
    return low - 1;
  }

  addToCount(at: number, delta: number): void {
    if (this.changed === "nothing") {
      const stored = this.counts;
      this.counts = Buffer.allocUnsafe(stored.length);
      this.counts.set(stored);
      this.changed = "counts";
    }
    this.counts.writeUInt32LE(this.countAt(at) + delta, COUNT_BYTES * at);
  }

  get slots(): readonly RankIndexNodeEntry[] {
    return Array.from({ length: this.length }, (_, at) => {
      return { start: this.startAt(at), child: this.childAt(at), count: this.countAt(at) };
    });
  }

  /** Replaces all entries of the node. An empty node is deleted when the index is saved. */
  set slots(slots: readonly RankIndexNodeEntry[]) {
    const starts = slots.map(({ start }) => start).join("");
    let end = SLOT_BYTES * slots.length;
    this.shape = Buffer.allocUnsafe(end + starts.length);
    this.counts = Buffer.allocUnsafe(COUNT_BYTES * slots.length);
    this.shape.write(starts, end, "latin1");
    for (const [at, { start, child, count }] of slots.entries()) {
      end += start.length;
      this.shape.writeUInt32LE(child, SLOT_BYTES * at);
      this.shape.writeUInt32LE(end, SLOT_BYTES * at + 4);
      this.counts.writeUInt32LE(count, COUNT_BYTES * at);
    }
    this.changed = "shape";
  }

  #startOffset(at: number): number {
    return at === 0 ? SLOT_BYTES * this.length : readU32(this.shape, SLOT_BYTES * at - 4);
  }

  #isBefore(sortKey: Key, at: number): boolean {
    const from = this.#startOffset(at);
    const length = this.#startOffset(at + 1) - from;
    for (let i = 0; i < length; i++) {
      if (i === sortKey.length) return true;
      const difference = sortKey.charCodeAt(i) - (this.shape[from + i] as number);
      if (difference !== 0) return difference < 0;
    }
    return false;
  }
}
