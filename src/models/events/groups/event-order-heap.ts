/** Defines the order of events in an ordered group, and a binary heap that uses this order. */

export interface EventSortKey {
  readonly due: number;
  readonly partition: number;
  readonly offset: number;
}

export function eventSortsBefore(a: EventSortKey, b: EventSortKey): boolean {
  return (a.due - b.due || a.partition - b.partition || a.offset - b.offset) < 0;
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
