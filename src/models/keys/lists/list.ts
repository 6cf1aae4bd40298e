/**
 * Gives one command access to a list by index. Each element is a row that never moves:
 *
 *   row key: prefix, lane u48, position u32      value: the element
 *
 * A *lane* is an independent range of positions, and list-run-tree.ts stores the order of elements
 * across lanes. A new element takes a free position next to one of its neighbours, or else starts a
 * new lane.
 *
 * Invariant: within a lane, positions are in list order. So the positions beyond both ends of the
 * list are free, and a span of the list is one range of rows in each lane.
 */
import { joinKey, encodeKeyU32, encodeKeyU48, readKeyU32 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { StepMeter } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { ValueSearch } from "../../../store/value-search.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import { corruptListError, ListRunTree } from "./list-run-tree.ts";
import type { ListElementRun, ListIndexRange } from "./list-run-tree.ts";

/**
 * The number of positions in a lane (an independently numbered range of element rows), chosen to
 * fit V8's small integers. A lane fills from the middle.
 */
const POSITIONS = 2 ** 30;
/** For up to this many rows, point reads are cheaper than opening a range. */
const POINT_READS_MAX = 8;
/**
 * Up to this many rows are deleted singly, because range deletes slow down all reads until the next
 * flush.
 */
const POINT_DELETES_MAX = 64;
/** The number of runs that one step removes. */
const STEP_RUNS = 128;
/** What a row that a search has skipped counts towards a step. */
const SKIPPED_ROW_BYTES = 256;

export interface ListScan {
  readonly value: Uint8Array;
  readonly reverse: boolean;
  /** Receives the index of each match, and returns whether the scan continues. */
  readonly visit: (index: number) => boolean;
}

export class List {
  readonly #view: ReadView;
  readonly #collection: CollectionKeyHandle;
  readonly #pieces: ListRunTree;

  constructor(view: ReadView, collection: CollectionKeyHandle) {
    this.#view = view;
    this.#collection = collection;
    this.#pieces = new ListRunTree(view, collection.prefix, collection.state);
  }

  get length(): number {
    return this.#collection.count;
  }

  get(index: number): Uint8Array {
    const { piece, offset } = this.#pieces.find(index);
    return this.#read(piece.id, piece.start + offset);
  }

  set(tx: Transaction, index: number, value: Uint8Array): void {
    const { piece, offset } = this.#pieces.find(index);
    tx.put(this.#row(piece.id, piece.start + offset), value);
  }

  /** Yields the elements in an index range. The list must not be modified during the iteration. */
  *values({ from, to }: ListIndexRange, reverse: boolean): Generator<Uint8Array, void> {
    for (let done = 0; done < to - from;) {
      const { piece, offset } = this.#pieces.find(reverse ? to - 1 - done : from + done);
      const position = piece.start + offset;
      const count = Math.min(to - from - done, reverse ? offset + 1 : piece.count - offset);
      // Start with point reads, because a search often ends at one of the first elements.
      if (count <= POINT_READS_MAX || done === 0) {
        for (let n = 0; n < Math.min(count, POINT_READS_MAX); n++, done++) {
          yield this.#read(piece.id, reverse ? position - n : position + n);
        }
        continue;
      }
      const start = reverse ? position + 1 - count : position;
      const first = this.#row(piece.id, start);
      const end = this.#row(piece.id, start + count);
      const expected = done + count;
      for (const row of this.#view.range(first, end, { reverse })) {
        done++;
        yield row[1];
      }
      if (done < expected) throw corruptListError(`${expected - done} elements are missing`);
    }
  }

  /** Looks for a value in an index range. It is much faster than comparing all values(). */
  *search({ from, to }: ListIndexRange, { value, reverse, visit }: ListScan): Steps<void> {
    const meter = new StepMeter();
    const search = new ValueSearch(value);
    for (let done = 0; done < to - from;) {
      const index = reverse ? to - 1 - done : from + done;
      const { piece, offset } = this.#pieces.find(index);
      const position = piece.start + offset;
      const count = Math.min(to - from - done, reverse ? offset + 1 : piece.count - offset);
      // Start with point reads, because a search often ends at one of the first elements.
      if (count <= POINT_READS_MAX || done === 0) {
        for (let n = 0; n < Math.min(count, POINT_READS_MAX); n++, done++) {
          const distance = reverse ? -n : n;
          const element = this.#read(piece.id, position + distance);
          if (search.matches(element) && !visit(index + distance)) return;
          if (meter.add(element.length)) yield;
        }
        continue;
      }
      const start = reverse ? position + 1 - count : position;
      const first = this.#row(piece.id, start);
      const end = this.#row(piece.id, start + count);
      let missing = count;
      for (const row of this.#view.range(first, end, { reverse, search })) {
        const element = row[1];
        if (search.matches(element) && !visit(index + positionOf(row[0]) - position)) return;
        const skipped = search.takeSkipped();
        missing -= 1 + skipped;
        if (meter.add(element.length + skipped * SKIPPED_ROW_BYTES)) yield;
      }
      if (missing > 0) throw corruptListError(`${missing} elements are missing`);
      done += count;
    }
  }

  /** Inserts before the element at `index`. Several values may only go to an end of the list. */
  insert(tx: Transaction, index: number, values: readonly Uint8Array[]): void {
    const piece = this.#allocate(index, values.length);
    let position = piece.start;
    for (const value of values) tx.put(this.#row(piece.id, position++), value);
    this.#pieces.insert(index, piece);
    this.#collection.count += values.length;
  }

  remove(tx: Transaction, span: ListIndexRange): void {
    if (span.to <= span.from) return;
    const pieces = this.#pieces.remove(span);
    const count = span.to - span.from;
    for (const { id, start, count: rows } of count > POINT_DELETES_MAX ? byLane(pieces) : pieces) {
      const end = start + rows;
      if (rows > POINT_DELETES_MAX) tx.deleteRange(this.#row(id, start), this.#row(id, end));
      else for (let at = start; at < end; at++) tx.delete(this.#row(id, at));
    }
    this.#collection.count -= count;
  }

  /** Works like remove(). The work grows with the number of runs, and not of elements. */
  *removeInSteps(tx: Transaction, { from, to }: ListIndexRange): Steps<void> {
    for (let left = to - from; left > 0;) {
      let count = left <= STEP_RUNS ? left : 0;
      for (let runs = 0; runs < STEP_RUNS && count < left; runs++) {
        const { piece, offset } = this.#pieces.find(from + count);
        count = Math.min(left, count + piece.count - offset);
      }
      this.remove(tx, { from, to: from + count });
      if ((left -= count) > 0) yield* this.saveOrderAndPause(tx);
    }
  }

  /** Writes the changed nodes of the element order, so that save() has little left to do. */
  *saveOrderAndPause(tx: Transaction): Steps<void> {
    this.#pieces.save(tx);
    yield;
  }

  /**
   * Writes the element order (list-run-tree.ts) and the header, and queues the keyspace
   * notification.
   */
  save(tx: Transaction, event: string | undefined): void {
    this.#collection.state = this.#pieces.save(tx);
    this.#collection.save(tx, event);
  }

  #allocate(index: number, count: number): ListElementRun {
    const isAtEnd = index === 0 || index === this.length;
    if (index > 0) {
      const { piece, offset } = this.#pieces.find(index - 1);
      const after = { count, id: piece.id, start: piece.start + offset + 1 };
      if (after.start + count <= POSITIONS && (isAtEnd || this.#isFree(after))) return after;
    }
    if (index < this.length) {
      const { piece, offset } = this.#pieces.find(index);
      const before = { count, id: piece.id, start: piece.start + offset - count };
      if (before.start >= 0 && (isAtEnd || this.#isFree(before))) return before;
    }
    return { count, id: this.#pieces.newId(), start: POSITIONS / 2 };
  }

  #isFree({ id, start }: ListElementRun): boolean {
    return this.#view.get(this.#row(id, start)) === undefined;
  }

  #read(lane: number, position: number): Uint8Array {
    const value = this.#view.get(this.#row(lane, position));
    if (value === undefined)
      throw corruptListError(`element ${position} of lane ${lane} is missing`);
    return value;
  }

  #row(lane: number, position: number): Key {
    return joinKey(this.#collection.prefix, elementKeySuffix(lane, position));
  }
}

export function elementKeySuffix(lane: number, position: number): Key {
  return encodeKeyU48(lane) + encodeKeyU32(position);
}

function positionOf(row: Key): number {
  return readKeyU32(row, row.length - 4);
}

/**
 * Merges the pieces (runs of consecutive elements) that have the same lane id into one range of
 * rows, from the first piece to the last.
 */
function byLane(pieces: readonly ListElementRun[]): readonly ListElementRun[] {
  const lanes = new Map<number, ListElementRun>();
  for (const { count, id, start } of pieces) {
    const first = lanes.get(id)?.start ?? start;
    lanes.set(id, { count: start + count - first, id, start: first });
  }
  return [...lanes.values()];
}
