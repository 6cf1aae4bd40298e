/** Defines the order of events in an ordered group, and a binary heap that uses this order. */

export interface EventSortKey {
  readonly due: number;
  readonly partition: number;
  readonly offset: number;
  /**
   * Orders the events of a partition that have the same due time. Offsets cannot, because a
   * rescheduled event keeps its offset. Events that an earlier release has parked have no rank.
   */
  readonly rank: number | undefined;
}

/** A retry or a dead letter has had its turn, so it precedes the events that have not started. */
export const STARTED_RANK = 0;

/** Returns the rank of an event that has not started, from its sequence in the fired log. */
export function firingRank(sequence: number): number {
  return sequence + 1;
}

export function eventSortsBefore(a: EventSortKey, b: EventSortKey): boolean {
  const byRank = a.rank === undefined || b.rank === undefined ? 0 : a.rank - b.rank;
  return (a.due - b.due || a.partition - b.partition || byRank || a.offset - b.offset) < 0;
}

export class EventOrderHeap<Item extends EventSortKey> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  get first(): Item | undefined {
    return this.#items[0];
  }

  push(item: Item): void {
    const items = this.#items;
    let index = items.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (!eventSortsBefore(item, items[parent] as Item)) break;
      items[index] = items[parent] as Item;
      index = parent;
    }
    items[index] = item;
  }

  removeFirst(): void {
    const items = this.#items;
    const last = items.pop();
    if (last === undefined || items.length === 0) return;
    let index = 0;
    for (let child = 1; child < items.length; child = 2 * index + 1) {
      const right = items[child + 1];
      if (right !== undefined && eventSortsBefore(right, items[child] as Item)) child++;
      if (!eventSortsBefore(items[child] as Item, last)) break;
      items[index] = items[child] as Item;
      index = child;
    }
    items[index] = last;
  }

  retain(isKept: (item: Item) => boolean): void {
    for (const item of this.#items.splice(0)) if (isKept(item)) this.push(item);
  }
}
