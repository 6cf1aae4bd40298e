/**
 * Keeps a memtable's keys sorted, as a B+ tree of key ids in one Int32Array. Keys are never
 * removed.
 *
 *   node    count, prefix, low, high, previous, next; then the slots
 *   slot    head, key id; in a branch also the child, whose keys are >= that key
 *
 * `low` and `high` are the key ids of the node's bounds, or 0 if it is unbounded. Every key in the
 * node shares its first `prefix` bytes with them. A slot's head holds the four key bytes after that
 * prefix. The head decides most comparisons without reading the key, which would be a cache miss.
 *
 * Invariant: only the root can be empty.
 */
import { sortableKeyWord, packKey, sharedPrefixLength, unpackKey } from "../packed-key.ts";
import type { PackedKey } from "../packed-key.ts";
import { prefetchSink } from "../prefetch.ts";
import { GrowableInt32Array } from "./growable-int32-array.ts";

const COUNT = 0;
const PREFIX = 1;
const LOW = 2;
const HIGH = 3;
const PREVIOUS = 4;
const NEXT = 5;
const SLOTS = 6;

const HEAD = 0;
const ID = 1;
const CHILD = 2;
const LEAF_SLOT = 2;
const BRANCH_SLOT = 3;
const SLOTS_MAX = 32;

export class SortedKeyIndex {
  readonly keys: GrowableInt32Array;
  readonly nodes: GrowableInt32Array;
  /**
   * The number of keys that went into a different leaf than the previous key. It is low for sorted
   * input.
   */
  jumps: number;
  #lastLeaf = 0;
  /** Whether the last two keys went into the same leaf, in which case that leaf is tried first. */
  #isInRun = false;
  #root: number;
  /** The number of branch levels above the leaves. */
  #height: number;

  /** Creates an empty tree, or a copy of `original`. */
  constructor(keys: GrowableInt32Array, original?: SortedKeyIndex) {
    this.keys = keys;
    this.nodes = new GrowableInt32Array(original?.nodes);
    this.jumps = original?.jumps ?? 0;
    this.#root = original === undefined ? this.#newNode(LEAF_SLOT) : original.#root;
    this.#height = original === undefined ? 0 : original.#height;
  }

  /** Makes room for about `count` more keys, in nodes that are half full. */
  reserve(count: number): void {
    this.nodes.reserve(Math.ceil(count / (SLOTS_MAX / 2)) * (SLOTS + SLOTS_MAX * LEAF_SLOT));
  }

  /** Adds a key that is not in the tree yet. */
  add(key: PackedKey, id: number): void {
    const last = this.#lastLeaf;
    const leaf = this.#isInRun && this.#fitsInLeaf(last, key) ? last : this.#leafWithRoom(key);
    this.#isInRun = leaf === last;
    if (leaf !== last) this.jumps++;
    this.#lastLeaf = leaf;
    const slot = this.#slotAfter(leaf, key, LEAF_SLOT);
    this.#openSlot(leaf, slot, LEAF_SLOT);
    this.#fillSlot(leaf, slot, id);
  }

  #fitsInLeaf(leaf: number, key: PackedKey): boolean {
    const { words } = this.nodes;
    const low = words[leaf + LOW] as number;
    const high = words[leaf + HIGH] as number;
    if (words[leaf + COUNT] === SLOTS_MAX) return false;
    if (low !== 0 && key.compare(this.keys.words, low) < 0) return false;
    return high === 0 || key.compare(this.keys.words, high) < 0;
  }

  /**
   * Returns the leaf for a new key. Full nodes are split on the way down, so a parent always has a
   * free slot.
   */
  #leafWithRoom(key: PackedKey): number {
    if (this.nodes.words[this.#root + COUNT] === SLOTS_MAX) this.#addRoot();
    let node = this.#root;
    for (let level = this.#height; level > 0;) {
      const slot = this.#slotAfter(node, key, BRANCH_SLOT) - BRANCH_SLOT;
      const { words } = this.nodes;
      const child = words[slot + CHILD] as number;
      if (level <= 2) prefetchNode(words, child);
      if (words[child + COUNT] === SLOTS_MAX) {
        this.#splitChild(node, slot, level === 1 ? LEAF_SLOT : BRANCH_SLOT);
      } else {
        node = child;
        level--;
      }
    }
    return node;
  }

  /** Returns the leaf in which `key` belongs, or the last leaf if `key` is undefined. */
  leafOf(key: PackedKey | undefined): number {
    let node = this.#root;
    for (let level = this.#height; level > 0; level--) {
      const slot = this.#slotAfter(node, key, BRANCH_SLOT) - BRANCH_SLOT;
      node = this.nodes.words[slot + CHILD] as number;
    }
    return node;
  }

  /** Returns the first slot of the leaf whose key is >= `key`, or the end of the leaf. */
  slotFrom(leaf: number, key: PackedKey | undefined): number {
    const slot = this.#slotAfter(leaf, key, LEAF_SLOT);
    if (key === undefined || slot === leaf + SLOTS) return slot;
    const before = slot - LEAF_SLOT;
    return key.equals(this.keys.words, this.nodes.words[before + ID] as number) ? before : slot;
  }

  /**
   * Returns the first slot whose key is greater than `key`. A branch's first key counts as minus
   * infinity.
   */
  #slotAfter(node: number, key: PackedKey | undefined, slotWords: number): number {
    const { words } = this.nodes;
    let high = words[node + COUNT] as number;
    if (key === undefined) return node + SLOTS + high * slotWords;
    let low = slotWords === BRANCH_SLOT ? 1 : 0;
    const prefix = words[node + PREFIX] as number;
    const head = sortableKeyWord(key.words, 0, prefix);
    while (low < high) {
      const middle = (low + high) >> 1;
      const slot = node + SLOTS + middle * slotWords;
      const other = words[slot + HEAD] as number;
      const isBefore =
        head === other
          ? key.compare(this.keys.words, words[slot + ID] as number, prefix + 4) < 0
          : head < other;
      if (isBefore) high = middle;
      else low = middle + 1;
    }
    return node + SLOTS + low * slotWords;
  }

  #newNode(slotWords: number): number {
    return this.nodes.append(SLOTS + SLOTS_MAX * slotWords);
  }

  #addRoot(): void {
    const root = this.#newNode(BRANCH_SLOT);
    this.nodes.words[root + COUNT] = 1;
    this.nodes.words[root + SLOTS + CHILD] = this.#root;
    this.#root = root;
    this.#height++;
  }

  #openSlot(node: number, slot: number, slotWords: number): void {
    const { words } = this.nodes;
    const count = words[node + COUNT] as number;
    for (let at = node + SLOTS + count * slotWords - 1; at >= slot; at--) {
      words[at + slotWords] = words[at] as number;
    }
    words[node + COUNT] = count + 1;
  }

  #fillSlot(node: number, slot: number, id: number): void {
    const { words } = this.nodes;
    words[slot + HEAD] = sortableKeyWord(this.keys.words, id, words[node + PREFIX] as number);
    words[slot + ID] = id;
  }

  #splitChild(parent: number, slot: number, slotWords: number): void {
    const right = this.#newNode(slotWords);
    const { words } = this.nodes;
    const left = words[slot + CHILD] as number;
    const half = (SLOTS_MAX >> 1) * slotWords;
    words.copyWithin(right + SLOTS, left + SLOTS + half, left + SLOTS + 2 * half);
    const separator = words[right + SLOTS + ID] as number;
    const next = words[left + NEXT] as number;
    words[left + COUNT] = words[right + COUNT] = SLOTS_MAX >> 1;
    words[right + PREFIX] = words[left + PREFIX] as number;
    words[right + HIGH] = words[left + HIGH] as number;
    words[left + HIGH] = words[right + LOW] = separator;
    words[left + NEXT] = right;
    words[right + PREVIOUS] = left;
    words[right + NEXT] = next;
    if (next !== 0) words[next + PREVIOUS] = right;
    this.#extendPrefix(left, slotWords);
    this.#extendPrefix(right, slotWords);
    this.#openSlot(parent, slot + BRANCH_SLOT, BRANCH_SLOT);
    this.#fillSlot(parent, slot + BRANCH_SLOT, separator);
    words[slot + BRANCH_SLOT + CHILD] = right;
  }

  /**
   * Recomputes the prefix that all keys of a node share, and the four key bytes after it that each
   * slot caches. A split narrows the node's key range, so the prefix may have become longer.
   */
  #extendPrefix(node: number, slotWords: number): void {
    const { words } = this.nodes;
    const low = words[node + LOW] as number;
    const high = words[node + HIGH] as number;
    const prefix = low === 0 || high === 0 ? 0 : sharedPrefixLength(this.keys.words, low, high);
    if (prefix === words[node + PREFIX]) return;
    words[node + PREFIX] = prefix;
    const end = node + SLOTS + (words[node + COUNT] as number) * slotWords;
    for (let slot = node + SLOTS; slot < end; slot += slotWords) {
      this.#fillSlot(node, slot, words[slot + ID] as number);
    }
  }
}

/**
 * Loads the node's cache lines in parallel. A binary search would wait for them one after another.
 */
function prefetchNode(words: Int32Array, node: number): void {
  const front = (words[node + 16] as number) ^ (words[node + 32] as number);
  prefetchSink.sum = (front ^ (words[node + 48] as number) ^ (words[node + 64] as number)) & 1;
}

/** Walks the keys in one direction. Keys may be added between its steps. */
export class SortedKeyCursor {
  /** The id of the current key, or 0 at the end. */
  id = 0;
  readonly #order: SortedKeyIndex;
  readonly #reverse: boolean;
  #leaf = 0;
  #slot = 0;

  constructor(order: SortedKeyIndex, reverse: boolean) {
    this.#order = order;
    this.#reverse = reverse;
  }

  /**
   * Moves to the first key >= `bound`, or in reverse to the last key < `bound`. An undefined bound
   * is greater than all keys.
   */
  seek(bound: PackedKey | undefined): void {
    this.#locate(bound);
    if (!this.#reverse) this.#slot -= LEAF_SLOT;
    this.#step();
  }

  advance(): void {
    const { nodes, keys } = this.#order;
    const hasMoved = this.#slot >= this.#leafEnd() || nodes.words[this.#slot + ID] !== this.id;
    if (hasMoved) this.#locate(packKey(unpackKey(keys.words, this.id)));
    this.#step();
  }

  /**
   * Copies ids from the current key on, until `ids` is full or the key `stop` is reached, and returns
   * their number. The cursor must be a forward one, and no key may have been added since it moved.
   */
  take(ids: Int32Array, stop: number): number {
    const { words } = this.#order.nodes;
    let count = 0;
    while (this.id !== stop && count < ids.length) {
      const end = Math.min(this.#leafEnd(), this.#slot + (ids.length - count) * LEAF_SLOT);
      let slot = this.#slot;
      for (; slot < end && words[slot + ID] !== stop; slot += LEAF_SLOT)
        ids[count++] = words[slot + ID] as number;
      this.#slot = slot - LEAF_SLOT;
      this.#step();
    }
    return count;
  }

  #locate(key: PackedKey | undefined): void {
    this.#leaf = this.#order.leafOf(key);
    this.#slot = this.#order.slotFrom(this.#leaf, key);
  }

  #leafEnd(): number {
    const count = this.#order.nodes.words[this.#leaf + COUNT] as number;
    return this.#leaf + SLOTS + count * LEAF_SLOT;
  }

  #step(): void {
    const { words } = this.#order.nodes;
    this.#slot += this.#reverse ? -LEAF_SLOT : LEAF_SLOT;
    if (this.#slot < this.#leaf + SLOTS) {
      this.#leaf = words[this.#leaf + PREVIOUS] as number;
      this.#slot = this.#leafEnd() - LEAF_SLOT;
    } else if (this.#slot >= this.#leafEnd()) {
      this.#leaf = words[this.#leaf + NEXT] as number;
      this.#slot = this.#leaf + SLOTS;
    }
    this.id = this.#leaf === 0 ? 0 : (words[this.#slot + ID] as number);
  }
}
