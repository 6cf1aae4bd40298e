/**
 * A queue of received events that no handler has started, ordered by priority and then by arrival.
 */
import { Fifo } from "../base/fifo.ts";

interface Level<T> {
  readonly priority: number;
  readonly items: Fifo<T>;
  /** The arrival sequence number of each item. */
  readonly arrivals: Fifo<number>;
}

export class PrefetchBuffer<T> {
  /** One queue per priority, highest first. Empty queues are kept, since there are at most 19. */
  #levels: Level<T>[] = [];
  #size = 0;
  #arrived = 0;

  get size(): number {
    return this.#size;
  }

  /** Whether the next item, because of its priority, is ahead of an item that arrived earlier. */
  get isNextOvertaking(): boolean {
    let next: number | undefined;
    for (const { arrivals } of this.#levels) {
      const arrival = arrivals.peek();
      if (next === undefined) next = arrival;
      else if (arrival !== undefined && arrival < next) return true;
    }
    return false;
  }

  *[Symbol.iterator](): Iterator<T> {
    for (const { items } of this.#levels) yield* items;
  }

  push(item: T, priority: number): void {
    const { items, arrivals } = this.#levelOf(priority);
    items.push(item);
    arrivals.push(this.#arrived++);
    this.#size++;
  }

  shift(): T | undefined {
    for (const { items, arrivals } of this.#levels) {
      if (items.size === 0) continue;
      this.#size--;
      arrivals.shift();
      return items.shift();
    }
    return undefined;
  }

  clear(): void {
    this.#levels = [];
    this.#size = 0;
  }

  #levelOf(priority: number): Level<T> {
    for (const level of this.#levels) if (level.priority === priority) return level;
    const level = { priority, items: new Fifo<T>(), arrivals: new Fifo<number>() };
    this.#levels = [...this.#levels, level].sort((a, b) => b.priority - a.priority);
    return level;
  }
}
