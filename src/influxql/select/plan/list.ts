/**
 * Lazy sequences: an item is created when it is requested. A query over very many series holds a
 * few numbers for each; the objects of a series only exist while it is read.
 */
import { stableSortIndexes } from "../../functions/stable-sort.ts";
import { endsStep } from "./pacer.ts";
import type { PausableWork } from "./pacer.ts";

export interface RandomAccessList<T> extends Iterable<T> {
  readonly length: number;
  at(place: number): T | undefined;
  /** Returns an item's position in storage. Reading all items is fastest in that order. */
  readonly storedAt?: ((place: number) => number) | undefined;
}

export class LazyList<T> implements RandomAccessList<T> {
  readonly length: number;
  readonly storedAt: RandomAccessList<T>["storedAt"];
  readonly #make: (place: number) => T;

  constructor(
    length: number,
    make: (place: number) => T,
    storedAt?: RandomAccessList<T>["storedAt"],
  ) {
    this.length = length;
    this.#make = make;
    this.storedAt = storedAt;
  }

  at(place: number): T | undefined {
    return place < this.length ? this.#make(place) : undefined;
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let place = 0; place < this.length; place++) yield this.#make(place);
  }
}

/** Returns a lazy list of the items at the given indexes. The items are not cached. */
export function selectByIndexes<T>(
  list: RandomAccessList<T>,
  places: Uint32Array,
): RandomAccessList<T> {
  return mapList(new LazyList(places.length, (at) => places[at] ?? 0), (place) => {
    return list.at(place) as T;
  });
}

export function mapList<T, U>(
  list: RandomAccessList<T>,
  change: (item: T) => U,
): RandomAccessList<U> {
  return new LazyList(list.length, (place) => change(list.at(place) as T));
}

export function reversedList<T>(list: RandomAccessList<T>): RandomAccessList<T> {
  if (Array.isArray(list)) return (list as readonly T[]).toReversed();
  const last = list.length - 1;
  const { storedAt } = list;
  return new LazyList(
    list.length,
    (place) => list.at(last - place) as T,
    storedAt === undefined ? undefined : (place) => storedAt(last - place),
  );
}

/** Returns the indexes of all items in storage order. */
export function* indexesInStorageOrder(list: RandomAccessList<unknown>): PausableWork<Uint32Array> {
  const places = new Uint32Array(list.length);
  for (let place = 0; place < places.length; place++) places[place] = place;
  const { storedAt } = list;
  if (storedAt === undefined) return places;
  const stored = new Float64Array(places.length);
  for (let place = 0; place < places.length; place++) {
    stored[place] = storedAt(place);
    if (endsStep(place)) yield;
  }
  return yield* stableSortIndexes(places, (a, b) => (stored[a] ?? 0) - (stored[b] ?? 0));
}
