/** A hash map keyed by short encoded BSON values. Lookups do not copy or decode the key. */
import type { RawValue } from "../../bson/read.ts";

const FIRST_SLOTS = 256;

interface Entry<T> {
  readonly hash: number;
  readonly type: number;
  readonly key: Buffer;
  readonly value: T;
}

export class BytesMap<T> {
  /** The hash table, which uses open addressing with linear probing. */
  #slots: (Entry<T> | undefined)[] = new Array(FIRST_SLOTS).fill(undefined);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: RawValue): T | undefined {
    const hash = hashOf(key);
    const slots = this.#slots;
    const mask = slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const entry = slots[slot];
      if (entry === undefined) return undefined;
      if (entry.hash === hash && entry.type === key.type && isSame(entry.key, key)) {
        return entry.value;
      }
    }
  }

  /** Adds an entry. The key must not be in the map yet. */
  add(key: RawValue, value: T): void {
    if (2 * ++this.#size > this.#slots.length) this.#grow();
    const { bytes, type, at, end } = key;
    const own = Buffer.from(bytes.subarray(at, end));
    insertEntry(this.#slots, { hash: hashOf(key), type, key: own, value });
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Array(2 * old.length).fill(undefined);
    for (const entry of old) if (entry !== undefined) insertEntry(this.#slots, entry);
  }
}

function insertEntry<T>(slots: (Entry<T> | undefined)[], entry: Entry<T>): void {
  const mask = slots.length - 1;
  let slot = entry.hash & mask;
  while (slots[slot] !== undefined) slot = (slot + 1) & mask;
  slots[slot] = entry;
}

/** Hashes a value's type and bytes with a variant of FNV-1a. */
function hashOf({ bytes, type, at, end }: RawValue): number {
  let hash = type;
  for (let each = at; each < end; each++) {
    hash = Math.imul(hash ^ (bytes[each] as number), 0x01000193);
  }
  return hash ^ (hash >>> 15);
}

function isSame(key: Buffer, { bytes, at, end }: RawValue): boolean {
  const { length } = key;
  if (length !== end - at) return false;
  for (let each = 0; each < length; each++) if (key[each] !== bytes[at + each]) return false;
  return true;
}
