/**
 * Remembers when keys were last used, in a table of a fixed size that all caches share. Time is the
 * number of uses so far. Each key has two slots, and the older one counts, as in a count-min sketch.
 * So a key can appear newer than it is, but never older.
 */
import type { Key } from "../../base/key.ts";

/** 8 MB, which distinguishes about a million recently used keys. Unused pages cost nothing. */
const SLOT_BITS = 21;

export class KeyRecency {
  readonly #slots = new Uint32Array(2 ** SLOT_BITS);
  #now = 0;

  use(namespaceId: number, key: Key): void {
    const hash = hashOf(namespaceId, key);
    this.#slots[firstSlot(hash)] = this.#slots[secondSlot(hash)] = ++this.#now;
  }

  /** Returns the time of the key's last use, or 0 if it was not used since the start. */
  lastUse(namespaceId: number, key: Key): number {
    const hash = hashOf(namespaceId, key);
    return Math.min(this.#timeIn(firstSlot(hash)), this.#timeIn(secondSlot(hash)));
  }

  /** A slot holds only the low 32 bits of a time. */
  #timeIn(slot: number): number {
    return this.#now - ((this.#now - (this.#slots[slot] as number)) >>> 0);
  }
}

/** FNV-1a. */
function hashOf(namespaceId: number, key: Key): number {
  let hash = Math.imul(0x811c9dc5 ^ namespaceId, 0x01000193);
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 15);
}

function firstSlot(hash: number): number {
  return Math.imul(hash, 0x85ebca6b) >>> (32 - SLOT_BITS);
}

function secondSlot(hash: number): number {
  return Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35) >>> (32 - SLOT_BITS);
}
