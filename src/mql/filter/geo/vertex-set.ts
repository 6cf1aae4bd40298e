/**
 * A hash set of a ring's vertices, with linear probing. Each slot holds a vertex index, or 0 if it
 * is empty.
 */
import { countCpuWork } from "../../../base/work-meter.ts";
import type { Pausable } from "../../steps.ts";
import { countWorkAndCheckYield } from "./geo-work.ts";
import type { Polyline } from "./path.ts";

const number = new Float64Array(1);
const words = new Int32Array(number.buffer);

export class VertexSet {
  readonly #ring: Polyline;
  readonly #slots: Int32Array;
  readonly #check: () => void;

  /** `check` is called for each collision, and may throw. */
  constructor(ring: Polyline, check: () => void) {
    this.#ring = ring;
    this.#check = check;
    this.#slots = new Int32Array(2 << (32 - Math.clz32(ring.size)));
  }

  /**
   * Adds the ring's vertices. Returns false if one occurs twice. The closing vertex and consecutive
   * repeats do not count.
   */
  *fill(): Pausable<boolean> {
    const ring = this.#ring;
    for (let at = 1, previous = -1; at < ring.size; at++) {
      if (previous < 0 && this.#isSame(0, ring, at)) continue;
      const slot = this.#slotOf(ring, at);
      if (slot !== previous && this.#slots[slot] !== 0) return false;
      previous = slot;
      this.#slots[slot] = at;
      if (countWorkAndCheckYield(0)) yield;
    }
    return true;
  }

  /** Returns the number of distinct vertices shared with another ring. */
  countShared(other: Polyline): number {
    const shared = new Set<number>();
    for (let at = 1; at < other.size; at++) {
      const slot = this.#slotOf(other, at);
      if (this.#slots[slot] !== 0) shared.add(slot);
    }
    return shared.size;
  }

  /** Returns the slot that holds this vertex, or the empty slot where it belongs. */
  #slotOf(path: Polyline, vertex: number): number {
    const mask = this.#slots.length - 1;
    const at = 3 * vertex;
    let hash = 0;
    for (let axis = 0; axis < 3; axis++) {
      // Adding 0 turns -0 into 0.
      number[0] = (path.coordinates[at + axis] as number) + 0;
      hash = Math.imul(hash ^ (words[0] as number) ^ (words[1] as number), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      countCpuWork(1);
      const found = this.#slots[slot] as number;
      if (found === 0 || this.#isSame(found, path, vertex)) return slot;
      this.#check();
    }
  }

  #isSame(own: number, { coordinates }: Polyline, vertex: number): boolean {
    for (let axis = 0; axis < 3; axis++) {
      if (this.#ring.coordinates[3 * own + axis] !== coordinates[3 * vertex + axis]) return false;
    }
    return true;
  }
}
