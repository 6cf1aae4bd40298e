/**
 * Finds the open deliveries that may contain an event. Only late responses need that, so the index is
 * built by the first of them, and is dropped once keeping it has cost as much as building it again.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Delivery } from "../groups/group.ts";

export class OpenEventIndex {
  readonly #open: ReadonlySet<Delivery>;
  /** It keeps deliveries that have ended, and events that a seek has removed. */
  #byOffset: Map<number, Delivery[]> | undefined;
  #changesLeft = 0;

  constructor(open: ReadonlySet<Delivery>) {
    this.#open = open;
  }

  /** Must be called after a delivery was added to the set, or was removed from it. */
  changed(delivery: Delivery): void {
    if (this.#byOffset === undefined) return;
    if (--this.#changesLeft <= 0) this.#byOffset = undefined;
    else if (this.#open.has(delivery)) addEvents(this.#byOffset, delivery);
  }

  /** Returns the open deliveries that were given an event with this offset, in any partition. */
  withOffset(offset: number): readonly Delivery[] {
    if (this.#byOffset === undefined) {
      this.#byOffset = new Map();
      this.#changesLeft = this.#open.size;
      for (const delivery of this.#open) addEvents(this.#byOffset, delivery);
    }
    return this.#byOffset.get(offset)?.filter((delivery) => this.#open.has(delivery)) ?? [];
  }
}

function addEvents(byOffset: Map<number, Delivery[]>, delivery: Delivery): void {
  for (const { offset } of delivery.events) getOrCreate(byOffset, offset, () => []).push(delivery);
}
