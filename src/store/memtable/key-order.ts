/**
 * The order of a memtable's keys: a B+ tree of their ids in one Int32Array. Keys are only added.
 *
 *   node    count, prefix, low, high, previous, next; then the slots
 *   slot    head, key id; in a branch also the child, whose keys are >= that key
 *
 * `low` and `high` are the ids of the node's bounds (0: none), so every key that reaches the node
 * shares `prefix` bytes with them. A head has the four bytes behind that prefix. It decides most
 * comparisons without a read of the key, which would be a cache miss.
 *
 * Invariant: only the root can be empty.
 */
import { keyHead, packed, sharedPrefix, unpackKey } from "../packed-key.ts";
import type { PackedKey } from "../packed-key.ts";
import { prefetched } from "../prefetch.ts";
import { WordList } from "./word-list.ts";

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

export class KeyOrder {
  readonly keys: WordList;
  readonly nodes: WordList;
  /** Keys that went into another leaf than the key before. Few do if they arrive sorted. */
  jumps: number;
  #lastLeaf = 0;
  /** The last two keys went into one leaf, so the next is tried there first. */
  #isInRun = false;
  #root: number;
  /** Levels of branches. */
  #height: number;

  /** An empty order, or a copy. */
  constructor(keys: WordList, original?: KeyOrder) {
    this.keys = keys;
    this.nodes = new WordList(original?.nodes);
    this.jumps = original?.jumps ?? 0;
    this.#root = original === undefined ? this.#newNode(LEAF_SLOT) : original.#root;
    this.#height = original === undefined ? 0 : original.#height;
  }

  /** Adds a new key. */
  add(key: PackedKey, id: number): void {
    const last = this.#lastLeaf;
    const leaf = this.#isInRun && this.#takes(last, key) ? last : this.#leafWithRoom(key);
    this.#isInRun = leaf === last;
    if (leaf !== last) this.jumps++;
    this.#lastLeaf = leaf;
    const slot = this.#slotAfter(leaf, key, LEAF_SLOT);
    this.#openSlot(leaf, slot, LEAF_SLOT);
    this.#fillSlot(leaf, slot, id);
  }

  #takes(leaf: number, key: PackedKey): boolean {
    const { words } = this.nodes;
    const low = words[leaf + LOW] as number;
    const high = words[leaf + HIGH] as number;
    if (words[leaf + COUNT] === SLOTS_MAX) return false;
    if (low !== 0 && key.compare(this.keys.words, low) < 0) return false;
    return high === 0 || key.compare(this.keys.words, high) < 0;
  }

  /** Full nodes are split on the way down, so a parent always has room. */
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

  /** The leaf where a key belongs; without a key the last one. */
  leafOf(key: PackedKey | undefined): number {
    let node = this.#root;
    for (let level = this.#height; level > 0; level--) {
      const slot = this.#slotAfter(node, key, BRANCH_SLOT) - BRANCH_SLOT;
      node = this.nodes.words[slot + CHILD] as number;
    }
    return node;
  }

  /** The first slot of the key's leaf with a key that is not smaller; it may be the leaf's end. */
  slotFrom(leaf: number, key: PackedKey | undefined): number {
    const slot = this.#slotAfter(leaf, key, LEAF_SLOT);
    if (key === undefined || slot === leaf + SLOTS) return slot;
    const before = slot - LEAF_SLOT;
    return key.equals(this.keys.words, this.nodes.words[before + ID] as number) ? before : slot;
  }

  /** The first slot with a greater key. The first key of a branch counts as the smallest. */
  #slotAfter(node: number, key: PackedKey | undefined, slotWords: number): number {
    const { words } = this.nodes;
    let high = words[node + COUNT] as number;
    if (key === undefined) return node + SLOTS + high * slotWords;
    let low = slotWords === BRANCH_SLOT ? 1 : 0;
    const prefix = words[node + PREFIX] as number;
    const head = keyHead(key.words, 0, prefix);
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
    words[slot + HEAD] = keyHead(this.keys.words, id, words[node + PREFIX] as number);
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

  /** After a split the bounds are closer, and may share more bytes. */
  #extendPrefix(node: number, slotWords: number): void {
    const { words } = this.nodes;
    const low = words[node + LOW] as number;
    const high = words[node + HIGH] as number;
    const prefix = low === 0 || high === 0 ? 0 : sharedPrefix(this.keys.words, low, high);
    if (prefix === words[node + PREFIX]) return;
    words[node + PREFIX] = prefix;
    const end = node + SLOTS + (words[node + COUNT] as number) * slotWords;
    for (let slot = node + SLOTS; slot < end; slot += slotWords) {
      this.#fillSlot(node, slot, words[slot + ID] as number);
    }
  }
}

/** A binary search would wait for the node's cache lines one after the other. */
function prefetchNode(words: Int32Array, node: number): void {
  const front = (words[node + 16] as number) ^ (words[node + 32] as number);
  prefetched.sum = (front ^ (words[node + 48] as number) ^ (words[node + 64] as number)) & 1;
}

/** Walks the keys in one direction. Keys may be added between its steps. */
export class OrderCursor {
  /** Of the current key; 0 at the end. */
  id = 0;
  readonly #order: KeyOrder;
  readonly #reverse: boolean;
  #leaf = 0;
  #slot = 0;

  constructor(order: KeyOrder, reverse: boolean) {
    this.#order = order;
    this.#reverse = reverse;
  }

  /** Goes to the first key >= `bound`, or in reverse to the last key < `bound`. None: infinity. */
  seek(bound: PackedKey | undefined): void {
    this.#locate(bound);
    if (!this.#reverse) this.#slot -= LEAF_SLOT;
    this.#step();
  }

  advance(): void {
    const { nodes, keys } = this.#order;
    const hasMoved = this.#slot >= this.#leafEnd() || nodes.words[this.#slot + ID] !== this.id;
    if (hasMoved) this.#locate(packed(unpackKey(keys.words, this.id)));
    this.#step();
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
