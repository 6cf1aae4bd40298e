/**
 * A timing wheel, which holds items by due time so that the scheduler knows what to wake when.
 *
 * The near future, `slots` ticks from the base tick, is a ring of slots. Later items wait in an
 * overflow heap and move into the ring as the base tick advances.
 *
 *   tick = floor(at / tickMs)      slot = tick mod slots
 *
 *            base tick                          base tick + slots
 *   ring     ├──────────────────────────────────┤
 *   overflow                                    ├───────────────────────────────>
 *
 * Invariants: every item in the ring has base <= tick < base + slots, except that items from before
 * the base tick (scheduled in the past, or while the clock is set back) are in the base slot. Every
 * item in the overflow is later than all items in the ring. Positions depend only on absolute time:
 * expire() jumps to `now` in one step, however far, and compares each item's own `at`, so the width
 * of a slot never makes an item early or late.
 *
 * schedule(), cancel() and nextTime() are O(1) in the ring and O(log n) in the overflow; nextTime()
 * rescans a slot after its earliest item was removed. expire() is O(fired items), plus one bit test
 * per passed slot.
 */
import { assert } from "../../../base/assert.ts";
import { DueHeap } from "../../../base/due-heap.ts";
import type { HeapEntry } from "../../../base/due-heap.ts";
import { WheelSlotBitmap } from "./wheel-slot-bitmap.ts";

export interface TimingWheelOptions {
  /** The width of a slot in milliseconds. */
  readonly tickMs: number;
  readonly slots: number;
  /**
   * The start time of the ring in Unix ms. A wrong value only costs speed until the first expire().
   */
  readonly now: number;
}

/** The special values of Entry.slot for entries that are not in the ring. */
const inOverflow = -1;
const inFiring = -2;

interface Entry<T> extends HeapEntry {
  readonly item: T;
  at: number;
  /** A counter that orders items with the same time by their schedule() calls. */
  sequence: number;
  slot: number;
}

export class TimingWheel<T> {
  readonly #tickMs: number;
  readonly #ring: readonly Entry<T>[][];
  /**
   * The smallest `at` of each slot: Infinity if the slot is empty, NaN if it must be recomputed.
   */
  readonly #earliest: Float64Array;
  readonly #occupied: WheelSlotBitmap;
  readonly #overflow = new DueHeap<Entry<T>>();
  readonly #entries = new Map<T, Entry<T>>();
  #baseTick: number;
  #sequence = 0;
  #isFiring = false;

  constructor(options: TimingWheelOptions) {
    const { tickMs, slots } = options;
    assert(Number.isInteger(tickMs) && tickMs > 0, "Tick must be an integer of ms above 0");
    assert(Number.isInteger(slots) && slots > 0, "Slots must be an integer above 0");
    this.#tickMs = tickMs;
    this.#ring = Array.from({ length: slots }, () => []);
    this.#earliest = new Float64Array(slots).fill(Infinity);
    this.#occupied = new WheelSlotBitmap(slots);
    this.#baseTick = this.#tickOf(options.now);
  }

  /** The number of scheduled items. */
  get size(): number {
    return this.#entries.size;
  }

  /** Schedules `item` for `at` (Unix ms), replacing its previous due time. */
  schedule(item: T, at: number): void {
    assert(Number.isSafeInteger(at), "Due time must be a safe integer");
    const sequence = this.#sequence++;
    const known = this.#entries.get(item);
    if (known !== undefined) {
      if (known.at === at && known.slot !== inFiring) return;
      this.#removeEntry(known);
      known.at = at;
      known.sequence = sequence;
      return this.#insertEntry(known);
    }
    const entry: Entry<T> = { item, at, sequence, slot: inFiring, index: 0 };
    this.#entries.set(item, entry);
    this.#insertEntry(entry);
  }

  /** Removes `item`, and returns whether it was scheduled. */
  cancel(item: T): boolean {
    const entry = this.#entries.get(item);
    if (entry === undefined) return false;
    this.#removeEntry(entry);
    return this.#entries.delete(item);
  }

  /** Returns the due time of `item`, or undefined if it is not scheduled. */
  timeOf(item: T): number | undefined {
    return this.#entries.get(item)?.at;
  }

  /** Returns the earliest due time, or undefined if the wheel is empty. */
  nextTime(): number | undefined {
    const baseSlot = this.#slotOf(this.#baseTick);
    const ahead = this.#occupied.first(baseSlot, this.#ring.length);
    const slot = ahead >= 0 ? ahead : this.#occupied.first(0, baseSlot);
    return slot >= 0 ? this.#earliestOf(slot) : this.#overflow.peek()?.at;
  }

  /**
   * Removes every item with at <= now and passes it to `fire`, in time order. `fire` may schedule
   * and cancel items. An item that it cancels or moves is not fired by this call, and an item that
   * it schedules waits for the next expire(). If `fire` throws, the remaining items stay scheduled.
   */
  expire(now: number, fire: (item: T) => void): void {
    assert(!this.#isFiring, "A fired item must not call expire()");
    assert(Number.isFinite(now), "Time must be a number of ms");
    const due = this.#removeDue(now);
    if (due.length === 0) return;
    due.sort((a, b) => a.at - b.at || a.sequence - b.sequence);
    this.#isFiring = true;
    try {
      for (const entry of due) {
        if (!this.#waitsToFire(entry)) continue;
        this.#entries.delete(entry.item);
        fire(entry.item);
      }
    } finally {
      this.#isFiring = false;
      for (const entry of due) if (this.#waitsToFire(entry)) this.#insertEntry(entry);
    }
  }

  /**
   * Returns whether the entry was selected for firing and has not been fired, moved or cancelled.
   */
  #waitsToFire(entry: Entry<T>): boolean {
    return entry.slot === inFiring && this.#entries.get(entry.item) === entry;
  }

  /** Moves the ring to `now`, and removes and returns the due entries. */
  #removeDue(now: number): Entry<T>[] {
    const due: Entry<T>[] = [];
    const tick = this.#tickOf(now);
    if (tick >= this.#baseTick) this.#advance(tick, due);
    else if (this.#baseTick - tick >= this.#ring.length) this.#rewind(tick);
    const slot = this.#slotOf(this.#baseTick);
    const entries = this.#ring[slot] ?? [];
    for (let at = entries.length - 1; at >= 0; at--) {
      const entry = entries[at];
      if (entry === undefined || entry.at > now) continue;
      this.#removeEntry(entry);
      due.push(entry);
    }
    return due;
  }

  /**
   * Advances the ring to start at `tick`. Moves the entries of the passed slots to `due`, and moves
   * the entries that now fit in the ring out of the overflow heap.
   */
  #advance(tick: number, due: Entry<T>[]): void {
    const slots = this.#ring.length;
    const from = this.#slotOf(this.#baseTick);
    const to = from + Math.min(tick - this.#baseTick, slots);
    this.#emptySlots(from, Math.min(to, slots), due);
    this.#emptySlots(0, to - slots, due);
    this.#baseTick = tick;
    for (;;) {
      const entry = this.#overflow.peek();
      if (entry === undefined || this.#tickOf(entry.at) >= tick + slots) return;
      this.#overflow.remove(entry);
      this.#insertEntry(entry);
    }
  }

  #emptySlots(from: number, to: number, due: Entry<T>[]): void {
    let slot = this.#occupied.first(from, to);
    for (; slot >= 0; slot = this.#occupied.first(slot + 1, to)) {
      for (const entry of this.#ring[slot]?.splice(0) ?? []) {
        entry.slot = inFiring;
        due.push(entry);
      }
      this.#earliest[slot] = Infinity;
      this.#occupied.clear(slot);
    }
  }

  /** Rebuilds the ring to start at `tick`, after the clock was set back by a revolution or more. */
  #rewind(tick: number): void {
    const entries: Entry<T>[] = [];
    this.#emptySlots(0, this.#ring.length, entries);
    this.#baseTick = tick;
    for (const entry of entries) this.#insertEntry(entry);
  }

  #insertEntry(entry: Entry<T>): void {
    const tick = Math.max(this.#tickOf(entry.at), this.#baseTick);
    if (tick >= this.#baseTick + this.#ring.length) {
      entry.slot = inOverflow;
      return this.#overflow.push(entry);
    }
    const slot = this.#slotOf(tick);
    const entries = this.#ring[slot];
    assert(entries !== undefined, "Slot must be of the ring");
    entry.slot = slot;
    entry.index = entries.push(entry) - 1;
    this.#occupied.set(slot);
    // Update the slot's cached earliest time. If it is NaN (marked for recomputation), Math.min
    // keeps it NaN.
    this.#earliest[slot] = Math.min(this.#earliest[slot] ?? NaN, entry.at);
  }

  /** Removes the entry from the ring or the overflow; one that is being fired is in neither. */
  #removeEntry(entry: Entry<T>): void {
    const { slot, index } = entry;
    if (slot === inOverflow) this.#overflow.remove(entry);
    entry.slot = inFiring;
    if (slot < 0) return;
    const entries = this.#ring[slot] ?? [];
    const last = entries.pop();
    if (last !== undefined && last !== entry) {
      entries[index] = last;
      last.index = index;
    }
    if (entries.length === 0) {
      this.#occupied.clear(slot);
      this.#earliest[slot] = Infinity;
    } else if (this.#earliest[slot] === entry.at) {
      this.#earliest[slot] = NaN;
    }
  }

  #earliestOf(slot: number): number {
    const known = this.#earliest[slot] ?? NaN;
    if (!Number.isNaN(known)) return known;
    let earliest = Infinity;
    for (const entry of this.#ring[slot] ?? []) earliest = Math.min(earliest, entry.at);
    this.#earliest[slot] = earliest;
    return earliest;
  }

  #tickOf(at: number): number {
    return Math.floor(at / this.#tickMs);
  }

  /** Returns the slot of a tick, which may be negative for times before 1970. */
  #slotOf(tick: number): number {
    const slots = this.#ring.length;
    return ((tick % slots) + slots) % slots;
  }
}
