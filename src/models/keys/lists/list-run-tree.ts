/**
 * The order of a list's elements: a sequence of pieces, each a run of consecutive positions in one
 * lane. The pieces are the leaves of a B-tree that counts elements. Its root is in the key's
 * header, so a list with few pieces has no other nodes.
 *
 *   state   height u8, next id u48, the entries of the root
 *   node    row key: prefix, id u48; value: its entries
 *   entry   elements u48, id u48 (of a lane at height 0, otherwise of a node), first position u32
 *
 * Nodes are removed when they are empty, and are not merged before that.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { CronosError } from "../../../base/errors.ts";
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { readU48, writeU48 } from "../../../base/little-endian.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";

/** The maximum number of entries in a node. It is small because every change rewrites the root. */
const ENTRIES_MAX = 16;
const ENTRY_BYTES = 16;
const ROOT_AT = 7;

export interface ListElementRun {
  readonly count: number;
  /**
   * In a leaf, the id in the elements' row keys (their lane; see list.ts). In an inner node, the id
   * of the child node.
   */
  readonly id: number;
  readonly start: number;
}

type Entries = readonly ListElementRun[];

/** Indexes of elements: from <= index < to. */
export interface ListIndexRange {
  readonly from: number;
  readonly to: number;
}

interface Splice extends ListIndexRange {
  /** The piece to insert. It may be set only if the index range to remove is empty. */
  readonly inserted: ListElementRun | undefined;
  readonly removed: ListElementRun[];
}

export class ListRunTree {
  readonly #view: ReadView;
  readonly #prefix: Key;
  #height: number;
  #nextId: number;
  #root: Entries;
  /** Nodes that save() must write, or delete if they are empty. */
  #changed: Map<number, Entries> | undefined;

  constructor(view: ReadView, prefix: Key, state: Buffer) {
    this.#view = view;
    this.#prefix = prefix;
    this.#height = state[0] ?? 0;
    this.#nextId = state.length === 0 ? 0 : readU48(state, 1);
    this.#root = decode(state, ROOT_AT);
  }

  /** Allocates an id for a new tree node or a new range of element rows (a lane; see list.ts). */
  newId(): number {
    return this.#nextId++;
  }

  /**
   * Returns the piece that contains the element at `index`, and the element's offset in that piece.
   */
  find(index: number): { readonly piece: ListElementRun; readonly offset: number } {
    let entries = this.#root;
    let offset = index;
    for (let height = this.#height, at = 0; ;) {
      const piece = entries[at++];
      if (piece === undefined) throw corruptListError(`no piece has index ${index}`);
      if (offset >= piece.count) offset -= piece.count;
      else if (height-- === 0) return { piece, offset };
      else {
        entries = this.#node(piece.id);
        at = 0;
      }
    }
  }

  /** Yields all pieces in order, with undefined in the place of each missing node. */
  *remainingPieces(
    entries = this.#root,
    height = this.#height,
  ): Generator<ListElementRun | undefined> {
    if (height === 0) return yield* entries;
    for (const { id } of entries) {
      if (this.#view.get(this.#prefix + encodeKeyU48(id)) === undefined) yield undefined;
      else yield* this.remainingPieces(this.#node(id), height - 1);
    }
  }

  insert(index: number, inserted: ListElementRun): void {
    this.#spliceRoot({ from: index, to: index, inserted, removed: [] });
  }

  /** Removes the elements in an index range, and returns their pieces in order. */
  remove({ from, to }: ListIndexRange): readonly ListElementRun[] {
    const removed: ListElementRun[] = [];
    this.#spliceRoot({ from, to, inserted: undefined, removed });
    return removed;
  }

  /** Writes the changed nodes; returns the state for the header. */
  save(tx: Transaction): Buffer {
    this.#changed?.forEach((entries, id) => {
      const row = this.#prefix + encodeKeyU48(id);
      if (entries.length === 0) tx.delete(row);
      else tx.put(row, encode(entries, 0));
    });
    this.#changed = undefined;
    const state = encode(this.#root, ROOT_AT);
    state[0] = this.#height;
    writeU48(state, this.#nextId, 1);
    return state;
  }

  #spliceRoot(splice: Splice): void {
    let root = this.#splice(this.#root, this.#height, splice);
    if (root.length > ENTRIES_MAX) {
      root = this.#store(this.newId(), root);
      this.#height++;
    }
    for (; this.#height > 0 && root.length <= 1; this.#height--) {
      const [only] = root;
      if (only === undefined) continue;
      root = this.#node(only.id);
      this.#store(only.id, []);
    }
    this.#root = root;
  }

  #splice(entries: Entries, height: number, splice: Splice): Entries {
    if (height === 0) return spliceRuns(entries, splice);
    const { inserted, removed } = splice;
    const result: ListElementRun[] = [];
    let { from, to } = splice;
    for (const entry of entries) {
      // An insertion between two nodes goes to the end of the first.
      const isAffected = inserted
        ? from <= entry.count && (from > 0 || result.length === 0)
        : from < entry.count && to > 0;
      if (isAffected) {
        const part = { from, to, inserted, removed };
        result.push(...this.#store(entry.id, this.#splice(this.#node(entry.id), height - 1, part)));
      } else result.push(entry);
      from -= entry.count;
      to -= entry.count;
    }
    return result;
  }

  /**
   * Stages a node and returns its parent's entries for it: none if it is empty, two if it was
   * split.
   */
  #store(id: number, entries: Entries): Entries {
    if (entries.length > ENTRIES_MAX) {
      const half = entries.length >> 1;
      const left = this.#store(id, entries.slice(0, half));
      return left.concat(this.#store(this.newId(), entries.slice(half)));
    }
    (this.#changed ??= new Map()).set(id, entries);
    const count = entries.reduce((sum, entry) => sum + entry.count, 0);
    return count === 0 ? [] : [{ count, id, start: 0 }];
  }

  #node(id: number): Entries {
    const changed = this.#changed?.get(id);
    if (changed !== undefined) return changed;
    const row = this.#view.get(this.#prefix + encodeKeyU48(id));
    if (row === undefined) throw corruptListError(`node ${id} is missing`);
    return decode(asBuffer(row), 0);
  }
}

export function corruptListError(reason: string): CronosError {
  return new CronosError("CORRUPTION", `Cannot read a list: ${reason}`);
}

function spliceRuns(pieces: Entries, splice: Splice): Entries {
  const result: ListElementRun[] = [];
  let { from, to, inserted } = splice;
  for (const { count, id, start } of pieces) {
    const cutFrom = Math.min(Math.max(from, 0), count);
    const cutTo = Math.min(Math.max(to, 0), count);
    if (cutFrom > 0) append(result, { count: cutFrom, id, start });
    if (cutTo > cutFrom) {
      splice.removed.push({ count: cutTo - cutFrom, id, start: start + cutFrom });
    }
    if (cutTo < count) {
      if (inserted !== undefined) append(result, inserted);
      inserted = undefined;
      append(result, { count: count - cutTo, id, start: start + cutTo });
    }
    from -= count;
    to -= count;
  }
  if (inserted !== undefined) append(result, inserted);
  return result;
}

/** Appends a piece, merging it into the last piece if the two are contiguous. */
function append(pieces: ListElementRun[], piece: ListElementRun): void {
  const last = pieces.at(-1);
  if (last?.id === piece.id && last.start + last.count === piece.start) {
    pieces[pieces.length - 1] = { count: last.count + piece.count, id: last.id, start: last.start };
  } else pieces.push(piece);
}

function decode(bytes: Buffer, from: number): Entries {
  const entries: ListElementRun[] = [];
  for (let at = from; at < bytes.length; at += ENTRY_BYTES) {
    const count = readU48(bytes, at);
    entries.push({ count, id: readU48(bytes, at + 6), start: bytes.readInt32LE(at + 12) });
  }
  return entries;
}

function encode(entries: Entries, from: number): Buffer {
  const bytes = Buffer.allocUnsafe(from + entries.length * ENTRY_BYTES);
  let at = from;
  for (const { count, id, start } of entries) {
    writeU48(bytes, count, at);
    writeU48(bytes, id, at + 6);
    at = bytes.writeInt32LE(start, at + 12);
  }
  return bytes;
}
