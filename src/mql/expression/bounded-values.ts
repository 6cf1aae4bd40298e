/**
 * Bounded collections for accumulators that keep n values of a group, such as $topN, $minN and
 * $lastN.
 */
import { partitionPoint } from "../../base/partition-point.ts";
import { countCpuWork } from "../../base/work-meter.ts";
import type { BsonValue } from "../../bson/types.ts";
import { shouldYieldToEventLoop } from "../pauses.ts";
import type { Pausable } from "../steps.ts";
import { measureValueMemory } from "../value-memory.ts";
import { checkElementCount } from "./expression-limits.ts";

/**
 * Keeps the `count` values with the smallest keys. Ties stay in insertion order. `compare` receives
 * the new key as its first argument.
 */
export class TopNByKey<Key> {
  readonly #count: number;
  readonly #compare: (a: Key, b: Key) => number;
  readonly #keys: Key[] = [];
  readonly #values: BsonValue[] = [];
  #bytes = 0;

  constructor(count: number, compare: (a: Key, b: Key) => number) {
    this.#count = count;
    this.#compare = compare;
  }

  get heldBytes(): number {
    return this.#bytes;
  }

  get values(): readonly BsonValue[] {
    countCpuWork(this.#values.length >> 3);
    return this.#values;
  }

  /** Returns whether a value with this key would be kept. */
  wouldKeep(key: Key): boolean {
    const keys = this.#keys;
    return keys.length < this.#count || this.#compare(key, keys.at(-1) as Key) < 0;
  }

  add(key: Key, valueOf: () => BsonValue): void {
    if (this.wouldKeep(key)) this.#insert(this.#insertPosition(key), key, valueOf());
  }

  /**
   * Works like add(), but yields to the event loop, for use with a large key. `compare` compares
   * the new key with a stored key.
   */
  *addInSteps(
    key: Key,
    value: BsonValue,
    compare: (other: Key) => Pausable<number>,
  ): Pausable<void> {
    let low = 0;
    let high = this.#keys.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((yield* compare(this.#keys[middle] as Key)) >= 0) low = middle + 1;
      else high = middle;
      if (shouldYieldToEventLoop()) yield undefined;
    }
    if (low < this.#count) this.#insert(low, key, value);
  }

  #insert(position: number, key: Key, value: BsonValue): void {
    const keys = this.#keys;
    const values = this.#values;
    countCpuWork(16 + ((keys.length - position) >> 4));
    keys.splice(position, 0, key);
    values.splice(position, 0, value);
    this.#bytes += 2 * measureValueMemory(value);
    if (keys.length <= this.#count) return;
    keys.pop();
    this.#bytes -= 2 * measureValueMemory(values.pop());
  }

  /**
   * Returns the insertion position, which is after all keys that are less than or equal to `key`.
   */
  #insertPosition(key: Key): number {
    return partitionPoint(this.#keys, (each) => this.#compare(key, each) >= 0);
  }
}

/** Keeps the last `count` values in a ring buffer. */
export class LastNValuesBuffer {
  readonly #count: number;
  readonly #ring: BsonValue[] = [];
  #next = 0;
  #bytes = 0;

  constructor(count: number) {
    this.#count = count;
  }

  get heldBytes(): number {
    return this.#bytes;
  }

  get values(): readonly BsonValue[] {
    countCpuWork(this.#ring.length >> 3);
    return this.#ring.slice(this.#next).concat(this.#ring.slice(0, this.#next));
  }

  add(value: BsonValue): void {
    this.#bytes += measureValueMemory(value);
    if (this.#ring.length < this.#count) {
      this.#ring.push(value);
      checkElementCount(this.#ring.length, "$lastN");
      return;
    }
    this.#bytes -= measureValueMemory(this.#ring[this.#next]);
    this.#ring[this.#next] = value;
    this.#next = (this.#next + 1) % this.#count;
  }
}
