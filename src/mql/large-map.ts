/**
 * A map for hundreds of thousands of keys. A Map grows by moving all of its entries at once, which
 * then takes tens of milliseconds; here later keys are spread over many small ones.
 */

/** Keys of the first Map. Most never have more, and need no hash of their own. */
const FIRST_KEYS = 16_384;
const PART_BITS = 8;
/** Characters at the end of a key that choose its part. */
const HASHED_MAX = 64;

export class LargeMap<T> {
  readonly #first = new Map<string, T>();
  #later: { readonly parts: readonly Map<string, T>[]; readonly values: T[] } | undefined;

  get size(): number {
    return this.#first.size + (this.#later?.values.length ?? 0);
  }

  get(key: string): T | undefined {
    const first = this.#first.get(key);
    return first === undefined ? this.#later?.parts[partOf(key)]?.get(key) : first;
  }

  /** The key must be new, and the value not undefined. */
  add(key: string, value: T): void {
    if (this.#first.size < FIRST_KEYS) {
      this.#first.set(key, value);
      return;
    }
    this.#later ??= { parts: Array.from({ length: 2 ** PART_BITS }, () => new Map()), values: [] };
    this.#later.parts[partOf(key)]?.set(key, value);
    this.#later.values.push(value);
  }

  /** In the order in which they were added. */
  values(): T[] {
    const first = [...this.#first.values()];
    return this.#later === undefined ? first : first.concat(this.#later.values);
  }
}

/** By FNV-1a. */
function partOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = Math.max(0, key.length - HASHED_MAX); at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return hash >>> (32 - PART_BITS);
}
