/**
 * Computes ranks in a sorted set. The ordered rows are divided into *blocks* of consecutive sort
 * keys, and a B-tree counts the members of each block. A rank is the sum along one path, plus a
 * scan of one block.
 *
 *   state in the header   nothing while there is one block; otherwise
 *                         u32 root, u32 next id, i8 head delta, u16 length and bytes of the end of
 *                         the first block, the lowest sort keys (lowest-sort-keys.ts)
 *
 * Queues pop from the first block. Changes to its count accumulate in the header as the *head
 * delta*, so most of them read and write no node.
 *
 * Invariants: every block but the first has a member. Empty blocks and nodes are removed; sparse
 * ones are not merged, since they only make scans shorter.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { decodeLatin1 } from "../../../base/buffer-view.ts";
import { CronosError } from "../../../base/errors.ts";
import { encodeKeyU32, commonPrefixLength } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import { LowestSortKeyCache } from "./lowest-sort-keys.ts";
import { RankIndexNode } from "./rank-index-node.ts";
import type { RankIndexNodeEntry } from "./rank-index-node.ts";

export const RANK_BLOCK_MEMBERS_MAX = 128;
const SLOTS_MAX = 48;
/** The sizes of the blocks and nodes of an index that is built at once. They leave room to grow. */
export const BUILT_BLOCK_MEMBERS = 96;
const BUILT_SLOTS = 36;
const HEAD_DELTA_MAX = 48;
const HEAD_END_AT = 11;

/** The byte after a sorted set's prefix that identifies each kind of row. */
export const sortedSetRowKinds = { counts: "c", member: "m", shape: "n", order: "s" } as const;
/** An upper bound for all sort keys. No score's encoding starts with these bytes. */
export const sortKeyUpperBound: Key = "\xff\xff";

const noBytes = Buffer.alloc(0);

interface Step {
  readonly node: RankIndexNode;
  readonly at: number;
}

/** The start of a block, and the number of members before it. */
export interface RankIndexBlockStart {
  readonly start: Key;
  readonly rank: number;
}

export class RankIndex {
  /** The cache of the lowest sort keys. It is stored only while the set has several blocks. */
  readonly first = new LowestSortKeyCache();
  readonly #view: ReadView;
  readonly #collection: CollectionKeyHandle;
  /** The nodes that this command has read or created, by id. */
  #nodes: Map<number, RankIndexNode> | undefined;
  /** The id of the root node, or 0 while the set has only one block. */
  #root = 0;
  #nextId = 1;
  #headDelta = 0;
  #headEnd: Key = "";

  constructor(view: ReadView, collection: CollectionKeyHandle) {
    this.#view = view;
    this.#collection = collection;
    const { state } = collection;
    if (state.length === 0) return;
    this.#root = state.readUInt32LE(0);
    this.#nextId = state.readUInt32LE(4);
    this.#headDelta = state.readInt8(8);
    const firstAt = HEAD_END_AT + state.readUInt16LE(9);
    this.#headEnd = decodeLatin1(state, HEAD_END_AT, firstAt);
    this.first.load(state, firstAt);
  }

  /** Returns the block that contains `target`, which is either a sort key or a rank. */
  blockOf(target: Key | number): RankIndexBlockStart {
    let start = "";
    let rank = 0;
    for (let id = this.#root; id !== 0;) {
      const node = this.#node(id);
      const last = typeof target === "string" ? node.find(target) : node.length - 1;
      let at = 0;
      for (; at < last; at++) {
        const count = node.countAt(at) + (at === 0 && start === "" ? this.#headDelta : 0);
        if (typeof target === "number" && target < rank + count) break;
        rank += count;
      }
      if (at > 0) start = node.startAt(at);
      id = node.childAt(at);
    }
    return { start, rank };
  }

  /**
   * Updates the index for an added or removed member. The collection's count must already include
   * the change.
   */
  count(sortKey: Key, delta: 1 | -1): void {
    if (delta === 1) this.first.added(sortKey);
    else this.first.removed(sortKey);
    if (this.#root === 0) {
      const { count } = this.#collection;
      if (count <= RANK_BLOCK_MEMBERS_MAX) return;
      this.#root = this.#newNode([{ start: "", child: 0, count }]).child;
      return this.#change("", 0);
    }
    const isInHead = sortKey < this.#headEnd;
    if (isInHead) this.#headDelta += delta;
    if (isInHead && Math.abs(this.#headDelta) < HEAD_DELTA_MAX) return;
    this.applyHeadDelta();
    if (!isInHead) this.#change(sortKey, delta);
  }

  /** Moves the head delta into the nodes. Afterwards, removals split no block and read no rows. */
  applyHeadDelta(): void {
    if (this.#headDelta !== 0) this.#change("", this.#headDelta);
    this.#headDelta = 0;
  }

  /**
   * Builds the index of a new set. `starts` has the start of each block, and all blocks but the
   * last have BUILT_BLOCK_MEMBERS members.
   */
  build(starts: readonly Key[]): void {
    const size = this.#collection.count;
    if (size <= RANK_BLOCK_MEMBERS_MAX) return;
    let level: readonly RankIndexNodeEntry[] = starts.map((start, at) => {
      return {
        start,
        child: 0,
        count: Math.min(BUILT_BLOCK_MEMBERS, size - at * BUILT_BLOCK_MEMBERS),
      };
    });
    while (level.length > 1) {
      const below = level;
      level = Array.from({ length: Math.ceil(below.length / BUILT_SLOTS) }, (_, at) =>
        this.#newNode(below.slice(at * BUILT_SLOTS, (at + 1) * BUILT_SLOTS)),
      );
    }
    this.#root = level[0]?.child ?? 0;
    this.#headEnd = starts[1] ?? "";
  }

  /** Writes the nodes, and the collection's state. */
  save(tx: Transaction): void {
    for (const node of this.#nodes?.values() ?? []) this.#saveNode(tx, node);
    this.#collection.state = this.#root === 0 ? noBytes : this.#state();
  }

  /** Writes the nodes of a hidden set ahead of save(). */
  saveNodes(tx: Transaction): Steps<void> {
    return forEachInSteps(this.#nodes?.values() ?? [], (node) => {
      this.#saveNode(tx, node);
      return node.shape.length;
    });
  }

  #saveNode(tx: Transaction, node: RankIndexNode): void {
    if (node.changed === "nothing") return;
    const store = (kind: Key, value: Buffer): void => {
      if (node.length === 0) tx.delete(this.#rowOf(kind, node.id));
      else tx.put(this.#rowOf(kind, node.id), value);
    };
    store(sortedSetRowKinds.counts, node.counts);
    if (node.changed === "shape") store(sortedSetRowKinds.shape, node.shape);
    node.changed = "nothing";
  }

  #state(): Buffer {
    const end = this.#headEnd;
    const state = Buffer.allocUnsafe(HEAD_END_AT + end.length + this.first.byteLength);
    state.writeUInt32LE(this.#root, 0);
    state.writeUInt32LE(this.#nextId, 4);
    state.writeInt8(this.#headDelta, 8);
    state.writeUInt16LE(end.length, 9);
    this.first.copyTo(state, HEAD_END_AT + end.length);
    for (let at = 0; at < end.length; at++) state[HEAD_END_AT + at] = end.charCodeAt(at);
    return state;
  }

  #change(sortKey: Key, delta: number): void {
    const path = this.#pathTo(sortKey);
    for (const { node, at } of path) node.addToCount(at, delta);
    const block = path.at(-1);
    if (block === undefined) return;
    const count = block.node.countAt(block.at);
    if (count > 0 && count <= RANK_BLOCK_MEMBERS_MAX) return;
    this.#replace(path, count === 0 ? [] : this.#halves(path, count));
    while (this.#root !== 0 && this.#node(this.#root).length === 1) {
      const root = this.#node(this.#root);
      this.#root = root.childAt(0);
      root.slots = [];
    }
    this.#headEnd =
      this.#pathTo("")
        .findLast(({ node }) => node.length > 1)
        ?.node.startAt(1) ?? "";
  }

  #pathTo(sortKey: Key): Step[] {
    const path: Step[] = [];
    for (let id = this.#root; id !== 0;) {
      const node = this.#node(id);
      const at = node.find(sortKey);
      path.push({ node, at });
      id = node.childAt(at);
    }
    return path;
  }

  /** Splits a block, at the shortest key between its two middle rows. */
  #halves(path: readonly Step[], count: number): RankIndexNodeEntry[] {
    const bounded = path.findLast(({ at }) => at > 0);
    const start = bounded?.node.startAt(bounded.at) ?? "";
    const order = this.#collection.prefix + sortedSetRowKinds.order;
    const half = count >> 1;
    const rows = [
      ...this.#view.range(order + start, order + sortKeyUpperBound, { limit: half + 1 }),
    ];
    const before = rows[half - 1]?.[0];
    const after = rows[half]?.[0];
    if (before === undefined || after === undefined) throw this.#damaged();
    const middle = after.slice(order.length, commonPrefixLength(before, after) + 1);
    return [
      { start, child: 0, count: half },
      { start: middle, child: 0, count: count - half },
    ];
  }

  /**
   * Replaces the node entry at the end of `path` with zero or two entries, splitting or removing
   * nodes as needed.
   */
  #replace(path: readonly Step[], others: readonly RankIndexNodeEntry[]): void {
    const { node, at } = path.at(-1) as Step;
    const slots = node.slots.toSpliced(at, 1, ...others);
    const above = path.slice(0, -1);
    const half = slots.length > SLOTS_MAX ? slots.length >> 1 : slots.length;
    node.slots = slots.slice(0, half);
    if (slots.length === 0) return this.#replace(above, []);
    if (half === slots.length) return;
    const parent = above.at(-1);
    const start = parent?.node.startAt(parent.at) ?? "";
    const left = { start, child: node.id, count: sumOf(slots.slice(0, half)) };
    const halves = [left, this.#newNode(slots.slice(half))];
    if (parent === undefined) this.#root = this.#newNode(halves).child;
    else this.#replace(above, halves);
  }

  /** Creates a node and returns the entry that points to it from its parent. */
  #newNode(slots: readonly RankIndexNodeEntry[]): RankIndexNodeEntry {
    const node = new RankIndexNode(this.#nextId++, noBytes, noBytes);
    node.slots = slots;
    (this.#nodes ??= new Map()).set(node.id, node);
    return { start: slots[0]?.start ?? "", child: node.id, count: sumOf(slots) };
  }

  #node(id: number): RankIndexNode {
    const known = this.#nodes?.get(id);
    if (known !== undefined) return known;
    const shape = this.#view.get(this.#rowOf(sortedSetRowKinds.shape, id));
    const counts = this.#view.get(this.#rowOf(sortedSetRowKinds.counts, id));
    if (shape === undefined || counts === undefined) throw this.#damaged();
    const node = new RankIndexNode(id, asBuffer(shape), asBuffer(counts));
    (this.#nodes ??= new Map()).set(id, node);
    return node;
  }

  #rowOf(kind: Key, id: number): Key {
    return this.#collection.prefix + (kind + encodeKeyU32(id));
  }

  #damaged(): CronosError {
    const key = JSON.stringify(this.#collection.key.slice(0, 100));
    return new CronosError("CORRUPTION", `Ranks of the sorted set ${key} do not match its rows`);
  }
}

function sumOf(slots: readonly RankIndexNodeEntry[]): number {
  return slots.reduce((sum, { count }) => sum + count, 0);
}
