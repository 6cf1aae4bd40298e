/**
 * An ordered in-memory map. It is a copy-on-write B+ tree, so a snapshot costs one pointer.
 *
 *   - `capture()` returns the root, which is immutable from then on. Later writes copy the nodes on
 *     their path, once per capture.
 *   - A tree changes a node in place only if the node carries its edit token, and capture() drops
 *     the token. Tokens are objects, so two trees that share nodes never have the same token.
 *   - Branch keys are lower bounds: keys[i] <= every key in children[i]. keys[0] is never read.
 *   - Appending to a full node splits it at its end, so ascending keys fill nodes completely.
 *   - Removing a range drops empty nodes but does not rebalance. Most callers remove whole ranges
 *     and store single deletions as tombstones, and each range leaves at most two underfull leaves.
 *
 * docs/design/store.md explains where this tree is used.
 */
import { must } from "../base/assert.ts";
import type { Key } from "../base/key.ts";

/**
 * The maximum number of keys per node. 32 keeps path copies cheap and searches short, and 64 was no
 * faster.
 */
const nodeKeysMax = 32;

/** Identifies the tree that may change a node in place. Tokens are compared by identity. */
type EditToken = object;

/**
 * A node of the tree, which is a leaf if `children` is undefined. Other modules treat it as opaque.
 */
export class TreeNode<V> {
  readonly edit: EditToken;
  readonly keys: Key[];
  readonly values: V[];
  readonly children: TreeNode<V>[] | undefined;

  constructor(edit: EditToken, content: Omit<TreeNode<V>, "edit">) {
    this.edit = edit;
    this.keys = content.keys;
    this.values = content.values;
    this.children = content.children;
  }
}

function emptyLeaf<V>(): TreeNode<V> {
  return new TreeNode<V>({}, { keys: [], values: [], children: undefined });
}

/** Returns the first position whose key is >= `key`. */
export function lowerBound(keys: readonly Key[], key: Key): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as Key) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the position of the child in which `key` belongs. */
function childPosition(keys: readonly Key[], key: Key): number {
  let low = 1;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as Key) <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Inserts an item by shifting the tail, which is faster than splice() for small arrays. */
function insertAt<T>(array: T[], position: number, item: T): void {
  array.push(item);
  for (let i = array.length - 1; i > position; i--) array[i] = array[i - 1] as T;
  array[position] = item;
}

/** The value of `key` in the tree under `root`. */
export function treeGet<V>(root: TreeNode<V>, key: Key): V | undefined {
  let node = root;
  while (node.children !== undefined) {
    node = node.children[childPosition(node.keys, key)] as TreeNode<V>;
  }
  const at = lowerBound(node.keys, key);
  return node.keys[at] === key ? node.values[at] : undefined;
}

/** The value of the greatest key that is <= `key` in the tree under `root`. */
export function treeFloor<V>(root: TreeNode<V>, key: Key): V | undefined {
  let node = root;
  let left: TreeNode<V> | undefined;
  while (node.children !== undefined) {
    const position = childPosition(node.keys, key);
    if (position > 0) left = node.children[position - 1];
    node = node.children[position] as TreeNode<V>;
  }
  const at = lowerBound(node.keys, key);
  if (node.keys[at] === key) return node.values[at];
  if (at > 0) return node.values[at - 1];
  // All keys in this leaf are greater than `key`, so use the last value of the previous leaf. This
  // happens after deletions, which can leave a leaf's lower bound in its parent below the leaf's
  // first key.
  while (left?.children !== undefined) left = left.children[left.children.length - 1];
  return left?.values[left.values.length - 1];
}

/** The smallest key that is >= `key` in the tree under `root`. */
export function treeCeiling<V>(root: TreeNode<V>, key: Key): Key | undefined {
  let node = root;
  let right: TreeNode<V> | undefined;
  while (node.children !== undefined) {
    const position = childPosition(node.keys, key);
    if (position + 1 < node.children.length) right = node.children[position + 1];
    node = node.children[position] as TreeNode<V>;
  }
  const at = lowerBound(node.keys, key);
  if (at < node.keys.length) return node.keys[at];
  while (right?.children !== undefined) right = right.children[0];
  return right?.keys[0];
}

export class OrderedTree<V> {
  #root: TreeNode<V>;
  #edit: EditToken | undefined;
  #size: number;
  #replaced: V | undefined = undefined;

  /** Creates an empty tree, or a tree that starts from a captured root with `size` keys. */
  constructor(root: TreeNode<V> = emptyLeaf<V>(), size = 0) {
    this.#root = root;
    this.#size = size;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * The root, which is valid until the next write. Unlike capture(), it does not force that write
   * to copy nodes.
   */
  get current(): TreeNode<V> {
    return this.#root;
  }

  /** Returns an immutable snapshot of the tree. */
  capture(): TreeNode<V> {
    this.#edit = undefined;
    return this.#root;
  }

  get(key: Key): V | undefined {
    return treeGet(this.#root, key);
  }

  /** The value of the greatest key that is <= `key`. */
  floor(key: Key): V | undefined {
    return treeFloor(this.#root, key);
  }

  /** Sets the value of `key` and returns the one it replaced, if any. */
  set(key: Key, value: V): V | undefined {
    this.#edit ??= {};
    const root = this.#makeMutable(this.#root);
    const right = this.#setIn(root, key, value);
    if (right === undefined) {
      this.#root = root;
    } else {
      const keys = ["", right.keys[0] as Key];
      this.#root = new TreeNode(this.#edit, { keys, values: [], children: [root, right] });
    }
    const replaced = this.#replaced;
    this.#replaced = undefined;
    return replaced;
  }

  /**
   * Removes the keys with start <= key < end, and calls `onRemoved` for each. An undefined `end`
   * means that there is no upper bound.
   */
  deleteRange(start: Key, end: Key | undefined, onRemoved: (key: Key, value: V) => void): void {
    if (end !== undefined && end <= start) return;
    // Most ranges of a transaction have none of its writes, and then no node is copied or spliced.
    const first = treeCeiling(this.#root, start);
    if (first === undefined || (end !== undefined && first >= end)) return;
    this.#edit ??= {};
    let root = this.#makeMutable(this.#root);
    this.#removeIn(root, { start, end, onRemoved });
    while (root.children !== undefined && root.children.length === 1) {
      root = root.children[0] as TreeNode<V>;
    }
    this.#root = root.keys.length === 0 ? emptyLeaf<V>() : root;
  }

  #makeMutable(node: TreeNode<V>): TreeNode<V> {
    const edit = this.#edit as EditToken;
    if (node.edit === edit) return node;
    return new TreeNode(edit, {
      keys: node.keys.slice(),
      values: node.values.slice(),
      children: node.children?.slice(),
    });
  }

  /**
   * Sets a key under a mutable node. Returns the node's new right sibling if it had to be split.
   */
  #setIn(node: TreeNode<V>, key: Key, value: V): TreeNode<V> | undefined {
    if (node.children === undefined) return this.#setInLeaf(node, key, value);
    const position = childPosition(node.keys, key);
    const before = node.children[position] as TreeNode<V>;
    const child = this.#makeMutable(before);
    if (child !== before) node.children[position] = child;
    const right = this.#setIn(child, key, value);
    if (right === undefined) return undefined;
    const at = position + 1;
    const sibling = node.keys.length < nodeKeysMax ? undefined : this.#split(node, at);
    const inLeft = sibling === undefined || at < node.keys.length;
    const target = inLeft ? node : sibling;
    const insertIndex = inLeft ? at : at - node.keys.length;
    insertAt(target.keys, insertIndex, right.keys[0] as Key);
    insertAt(must(target.children), insertIndex, right);
    return sibling;
  }

  #setInLeaf(leaf: TreeNode<V>, key: Key, value: V): TreeNode<V> | undefined {
    const at = lowerBound(leaf.keys, key);
    if (leaf.keys[at] === key) {
      this.#replaced = leaf.values[at] as V;
      leaf.values[at] = value;
      return undefined;
    }
    this.#size++;
    const sibling = leaf.keys.length < nodeKeysMax ? undefined : this.#split(leaf, at);
    const inLeft = sibling === undefined || at < leaf.keys.length;
    const target = inLeft ? leaf : sibling;
    const insertIndex = inLeft ? at : at - leaf.keys.length;
    insertAt(target.keys, insertIndex, key);
    insertAt(target.values, insertIndex, value);
    return sibling;
  }

  /**
   * Moves the right half of a full, mutable node to a new node. If the insertion point `at` is the
   * node's end, the new node starts empty.
   */
  #split(node: TreeNode<V>, at: number): TreeNode<V> {
    const from = at === node.keys.length ? at : nodeKeysMax >>> 1;
    return new TreeNode(this.#edit as EditToken, {
      keys: node.keys.splice(from),
      values: node.values.splice(from),
      children: node.children?.splice(from),
    });
  }

  #removeIn(node: TreeNode<V>, range: RemovedRange<V>): void {
    const { start, end } = range;
    if (node.children === undefined) {
      const from = lowerBound(node.keys, start);
      const to = end === undefined ? node.keys.length : lowerBound(node.keys, end);
      this.#reportRemoved(node, { from, to, onRemoved: range.onRemoved });
      node.keys.splice(from, to - from);
      node.values.splice(from, to - from);
      return;
    }
    const first = childPosition(node.keys, start);
    const last = end === undefined ? node.keys.length - 1 : childPosition(node.keys, end);
    let kept = first;
    for (let i = first; i <= last; i++) {
      let child = node.children[i] as TreeNode<V>;
      if (i > first && i < last) {
        this.#reportAllRemoved(child, range.onRemoved);
        continue;
      }
      child = this.#makeMutable(child);
      this.#removeIn(child, range);
      if (child.keys.length === 0) continue;
      node.keys[kept] = node.keys[i] as Key;
      node.children[kept] = child;
      kept++;
    }
    node.keys.splice(kept, last + 1 - kept);
    node.children.splice(kept, last + 1 - kept);
  }

  #reportRemoved(leaf: TreeNode<V>, removed: RemovedSlots<V>): void {
    for (let i = removed.from; i < removed.to; i++) {
      removed.onRemoved(leaf.keys[i] as Key, leaf.values[i] as V);
    }
    this.#size -= removed.to - removed.from;
  }

  #reportAllRemoved(node: TreeNode<V>, onRemoved: (key: Key, value: V) => void): void {
    if (node.children !== undefined) {
      for (const child of node.children) this.#reportAllRemoved(child, onRemoved);
    } else {
      this.#reportRemoved(node, { from: 0, to: node.keys.length, onRemoved });
    }
  }
}

interface RemovedRange<V> {
  readonly start: Key;
  readonly end: Key | undefined;
  readonly onRemoved: (key: Key, value: V) => void;
}

interface RemovedSlots<V> {
  readonly from: number;
  readonly to: number;
  readonly onRemoved: (key: Key, value: V) => void;
}

/**
 * A bidirectional cursor over a captured tree that allocates nothing per step. `key` and `value`
 * are undefined once it has moved past either end.
 */
export class TreeCursor<V> {
  key: Key | undefined = undefined;
  value: V | undefined = undefined;
  readonly #root: TreeNode<V>;
  readonly #branches: TreeNode<V>[] = [];
  readonly #positions: number[] = [];
  #leaf: TreeNode<V>;
  #at = 0;

  constructor(root: TreeNode<V>) {
    this.#root = root;
    this.#leaf = root;
  }

  /** Goes to the first key >= `start`. */
  seek(start: Key): void {
    this.#descend(start);
    this.#at = lowerBound(this.#leaf.keys, start) - 1;
    this.next();
  }

  /** Goes to the last key < `end`, or to the tree's last key if `end` is undefined. */
  seekBefore(end: Key | undefined): void {
    this.#descend(end);
    const keys = this.#leaf.keys;
    this.#at = end === undefined ? keys.length : lowerBound(keys, end);
    this.previous();
  }

  next(): void {
    while (++this.#at >= this.#leaf.keys.length) {
      if (!this.#nextLeaf(1)) return;
      this.#at = -1;
    }
    this.#read();
  }

  previous(): void {
    while (--this.#at < 0) {
      if (!this.#nextLeaf(-1)) return;
      this.#at = this.#leaf.keys.length;
    }
    this.#read();
  }

  #read(): void {
    this.key = this.#leaf.keys[this.#at];
    this.value = this.#leaf.values[this.#at];
  }

  /** Descends to the leaf in which `key` belongs, or to the last leaf if `key` is undefined. */
  #descend(key: Key | undefined): void {
    let node = this.#root;
    // All leaves have the same depth, so this overwrites the whole previous path.
    for (let level = 0; node.children !== undefined; level++) {
      const position = key === undefined ? node.keys.length - 1 : childPosition(node.keys, key);
      this.#branches[level] = node;
      this.#positions[level] = position;
      node = node.children[position] as TreeNode<V>;
    }
    this.#leaf = node;
  }

  /** Moves to the adjacent leaf. If there is none, it clears the position and returns false. */
  #nextLeaf(step: 1 | -1): boolean {
    for (let level = this.#branches.length - 1; level >= 0; level--) {
      const position = (this.#positions[level] as number) + step;
      const child = this.#branches[level]?.children?.[position];
      if (child === undefined) continue;
      this.#positions[level] = position;
      this.#enter(child, { level: level + 1, step });
      return true;
    }
    this.key = undefined;
    this.value = undefined;
    return false;
  }

  /**
   * Descends from `child`, which is at depth `level`, to its first leaf in the direction of `step`.
   */
  #enter(child: TreeNode<V>, traversal: { readonly level: number; readonly step: 1 | -1 }): void {
    let node = child;
    for (let level = traversal.level; node.children !== undefined; level++) {
      const position = traversal.step > 0 ? 0 : node.keys.length - 1;
      this.#branches[level] = node;
      this.#positions[level] = position;
      node = node.children[position] as TreeNode<V>;
    }
    this.#leaf = node;
  }
}
