/** A queue that takes one item from each owner in turn, and keeps the order of an owner's items. */
import { Fifo } from "./fifo.ts";

interface OwnedItems<T> {
  readonly owner: unknown;
  readonly items: Fifo<T>;
}

export class RotatingQueue<T extends object> {
  readonly #byOwner = new Map<unknown, OwnedItems<T>>();
  readonly #order = new Fifo<OwnedItems<T>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  push(owner: unknown, item: T): void {
    let owned = this.#byOwner.get(owner);
    if (owned === undefined) {
      owned = { owner, items: new Fifo() };
      this.#byOwner.set(owner, owned);
      this.#order.push(owned);
    }
    owned.items.push(item);
    this.#size++;
  }

  shift(): T | undefined {
    const owned = this.#order.shift();
    if (owned === undefined) return undefined;
    const item = owned.items.shift();
    if (owned.items.size > 0) this.#order.push(owned);
    else this.#byOwner.delete(owned.owner);
    this.#size--;
    return item;
  }
}
