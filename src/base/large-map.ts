/**
 * A map for hundreds of thousands of keys. A Map of that size blocks for tens of milliseconds when
 * it rehashes, so this class distributes later keys over many small Maps.
 */

/**
 * The number of keys in the first Map. Most instances never grow beyond it, and so avoid the extra
 * hashing.
 */
const FIRST_KEYS = 16_384;
const SUB_MAP_BITS = 8;
/** The number of trailing characters of a key that are hashed to select its Map. */
const HASHED_MAX = 64;

type Primitive = string | number | bigint | boolean;

export class LargeMap<T, K extends Primitive = string> {
  readonly #first = new Map<K, T>();
  #later: { readonly parts: readonly Map<K, T>[]; readonly values: T[] } | undefined;

  get size(): number {
    return this.#first.size + (this.#later?.values.length ?? 0);
  }

  get(key: K): T | undefined {
    const first = this.#first.get(key);
    return first === undefined ? this.#later?.parts[subMapIndexOf(key)]?.get(key) : first;
  }

  /** Adds an entry. The key must be new, and the value must not be undefined. */
  add(key: K, value: T): void {
    if (this.#first.size < FIRST_KEYS) {
      this.#first.set(key, value);
      return;
    }
    this.#later ??= {
      parts: Array.from({ length: 2 ** SUB_MAP_BITS }, () => new Map()),
      values: [],
    };
    this.#later.parts[subMapIndexOf(key)]?.set(key, value);
    this.#later.values.push(value);
  }

  /** Returns the values in insertion order. */
  values(): T[] {
    const first = [...this.#first.values()];
    return this.#later === undefined ? first : first.concat(this.#later.values);
  }
}

const float = new Float64Array(1);
const floatWords = new Uint32Array(float.buffer);

/** Selects the Map for a key with the FNV-1a hash. */
function subMapIndexOf(key: Primitive): number {
  let hash = 0x811c9dc5;
  if (typeof key === "number") {
    // A Map treats 0 and -0 as one key, and also all NaNs, although their bits differ.
    float[0] = key || 0;
    hash = Math.imul(hash ^ (floatWords[0] as number), 0x01000193);
    hash = Math.imul(hash ^ (floatWords[1] as number), 0x01000193);
  } else {
    const text = String(key);
    for (let at = Math.max(0, text.length - HASHED_MAX); at < text.length; at++) {
      hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
    }
  }
  return hash >>> (32 - SUB_MAP_BITS);
}
