/**
 * Draws random documents of a bucket without reading all of them.
 *
 * The table divides all possible id keys into ranges, and gives each range at least as many slots
 * as it has documents. A draw picks a slot at random and reads the document at that position in the
 * range, or is repeated if the range has too few documents. Each document has exactly one slot, so
 * all have the same chance, however the ids are distributed. Inserts must add a slot. Updates and
 * deletes need no bookkeeping.
 */
import { must } from "../../../base/assert.ts";
import type { Key } from "../../../base/key.ts";
import { partitionPoint } from "../../../base/partition-point.ts";
import type { Pausable } from "../../../mql/steps.ts";
import type { Random } from "../../../ports/random.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { rangeWithStops } from "../../../store/tombstone-limited-scan.ts";
import { readBucketTotals } from "../bucket-totals.ts";
import { documentRowPrefix, ROW_PREFIX_BYTES, rowRangeOfPrefix } from "../rows.ts";
import { ROWS_PER_YIELD } from "./competing-sources.ts";
import type { BucketReadContext } from "./read-entries.ts";

const RANGE_DOCUMENTS_MIN = 4;
const RANGES_MAX = 16_384;
/** The estimated memory of a range, without the characters of its key. */
const RANGE_BYTES = 64;
/** The factor by which inserts may slow down a draw before the table should be rebuilt. */
const SLOWDOWN_MAX = 16;
/** Smaller buckets are scanned, which takes less than a millisecond. */
const DOCUMENTS_MIN = 500;
/** A sample of more than one in this many documents is taken by a scan, as in MongoDB. */
const DOCUMENTS_PER_DRAW_MIN = 20;

function rangeSizeFor(documents: number): number {
  return Math.max(RANGE_DOCUMENTS_MIN, Math.ceil(documents / RANGES_MAX));
}

/** Returns true if drawing `size` of a bucket's `documents` is cheaper than scanning them. */
export function isSmallSample(size: number, documents: number): boolean {
  const cost = size * Math.max(DOCUMENTS_PER_DRAW_MIN, rangeSizeFor(documents));
  return documents >= DOCUMENTS_MIN && cost < documents;
}

export interface SampleRequest {
  readonly size: number;
  /** The number of documents in the bucket. */
  readonly documents: number;
  readonly random: Random;
}

export class SampleTable {
  /** The estimated memory of the table. */
  bytes = 0;
  /** The first id key of each range. A range ends where the next one starts. */
  readonly #starts: Key[] = [""];
  readonly #slots: number[] = [0];
  /** The running totals of `#slots`, or undefined if an insert has changed them. */
  #slotEnds: readonly number[] | undefined;
  #total = 0;
  /** The sum of the squares of `#slots`. Divided by `#total`, it is the size of a drawn range. */
  #squares = 0;

  static *build(view: ReadView, bucketId: number): Pausable<SampleTable> {
    const table = new SampleTable();
    const rangeSize = rangeSizeFor(readBucketTotals(view, bucketId).documents);
    let steps = 0;
    for (const found of rangeWithStops(view, rowRangeOfPrefix(documentRowPrefix(bucketId)))) {
      if (++steps % ROWS_PER_YIELD === 0) yield undefined;
      if (found === undefined) continue;
      const [row] = found;
      if (table.#slots.at(-1) === rangeSize) {
        table.#starts.push(row.slice(ROW_PREFIX_BYTES));
        table.#slots.push(0);
        table.bytes += RANGE_BYTES + row.length;
      }
      table.#addSlot(table.#slots.length - 1);
    }
    return table;
  }

  inserted(idKey: Key): void {
    this.#addSlot(partitionPoint(this.#starts, (start) => start <= idKey) - 1);
  }

  #addSlot(range: number): void {
    const before = must(this.#slots[range]);
    this.#slots[range] = before + 1;
    this.#squares += 2 * before + 1;
    this.#total++;
    this.#slotEnds = undefined;
  }

  /** Returns false if draws have become slow, because ranges have grown or most slots are empty. */
  isEfficientFor(documents: number): boolean {
    const isEven = this.#squares / this.#total <= SLOWDOWN_MAX * rangeSizeFor(documents);
    return isEven && documents <= this.#total && this.#total <= 2 * documents;
  }

  /** Returns the id keys of a sample, or undefined if that takes more reads than a scan. */
  *draw(
    { size, documents, random }: SampleRequest,
    { view, bucketId, counts }: BucketReadContext,
  ): Pausable<ReadonlySet<Key> | undefined> {
    const { start: head, end } = rowRangeOfPrefix(documentRowPrefix(bucketId));
    // These values stay fixed, although inserts add slots while this generator is paused.
    const total = this.#total;
    let sum = 0;
    const slotEnds = (this.#slotEnds ??= this.#slots.map((slots) => (sum += slots)));
    const idKeys = new Set<Key>();
    for (let steps = 0; idKeys.size < size;) {
      if (steps > documents) return undefined;
      if (++steps % ROWS_PER_YIELD === 0) yield undefined;
      const slot = random.below(total);
      const range = partitionPoint(slotEnds, (slotEnd) => slotEnd <= slot);
      const next = this.#starts[range + 1];
      const from = head + must(this.#starts[range]);
      const limit = slot - (slotEnds[range - 1] ?? 0) + 1;
      let position = 0;
      const span = { start: from, end: next === undefined ? end : head + next };
      for (const row of rangeWithStops(view, span, { limit })) {
        if (++steps % ROWS_PER_YIELD === 0) yield undefined;
        if (row === undefined) continue;
        counts.keys++;
        if (++position === limit) idKeys.add(row[0].slice(ROW_PREFIX_BYTES));
      }
    }
    return idKeys;
  }
}
