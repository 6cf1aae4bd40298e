/** Unites sets of series ids. Large unions are computed in steps, and small ones at once. */
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { SeriesIds } from "./series-ids.ts";
import { emptySeriesIds, IDS_PER_STEP, mergeIds } from "./series-ids.ts";

/** The minimum number of ids for sorting with a bitmap, provided that they are dense enough. */
const BITS_FROM = 4096;
/** The maximum average gap between ids for sorting with a bitmap within one step. */
const SPARSE_MAX = 256;
/** After this many sets, smaller ones are copied, because a million arrays slow down the GC. */
const KEPT_SETS_MAX = 256;
const KEPT_IDS_MIN = 256;

export class SeriesIdUnion {
  /** The ids in the order in which they were added. A part may consist of several sets. */
  readonly #parts: Uint32Array[] = [];
  #copied: number[] = [];
  #count = 0;
  #min = Number.POSITIVE_INFINITY;
  #max = -1;
  #isAscending = true;

  /** Adds a set, which must not change afterwards. The time does not depend on its size. */
  add(ids: SeriesIds): void {
    if (ids.length === 0) return;
    const first = ids[0] as number;
    if (first <= this.#max) this.#isAscending = false;
    this.#min = Math.min(this.#min, first);
    this.#max = Math.max(this.#max, ids[ids.length - 1] as number);
    this.#count += ids.length;
    if (this.#parts.length < KEPT_SETS_MAX || ids.length >= KEPT_IDS_MIN) {
      this.#endCopiedPart();
      this.#parts.push(ids);
      return;
    }
    for (let i = 0; i < ids.length; i++) this.#copied.push(ids[i] as number);
    if (this.#copied.length >= IDS_PER_STEP) this.#endCopiedPart();
  }

  /** Returns the ids that are in any of the sets. The result may be one of the sets. */
  *finish(): Steps<SeriesIds> {
    this.#endCopiedPart();
    const parts = this.#parts;
    const [first = emptySeriesIds, second] = parts;
    if (second === undefined) return first;
    const isSmall = this.#count <= IDS_PER_STEP;
    if (isSmall && parts.length === 2) return mergeIds(first, second);
    const all = new Uint32Array(this.#count);
    if (!isSmall && !this.#isAscending) {
      return yield* sortWithBitmap(parts, { min: this.#min, max: this.#max, into: all });
    }
    let end = 0;
    yield* forEachPiece(parts, (piece) => {
      all.set(piece, end);
      end += piece.length;
    });
    return this.#isAscending ? all : sortAndDeduplicateIds(all);
  }

  #endCopiedPart(): void {
    if (this.#copied.length === 0) return;
    this.#parts.push(new Uint32Array(this.#copied));
    this.#copied = [];
  }
}

/** Returns the ids that are in any of the sets. The result may be one of the sets. */
export function* unionIdsInSteps(sets: Iterable<SeriesIds>): Steps<SeriesIds> {
  const union = new SeriesIdUnion();
  let work = 0;
  for (const set of sets) {
    union.add(set);
    // `sets` may read each set from storage, which takes time in proportion to its size.
    work += SET_COST + set.length;
    if (work < IDS_PER_STEP) continue;
    work = 0;
    yield;
  }
  return yield* union.finish();
}

/** Reading a set takes about as long as reading this many ids. */
export const SET_COST = 64;

/** Sorts and deduplicates ids in one step. The argument may be overwritten. */
export function sortAndDeduplicateIds(ids: Uint32Array): SeriesIds {
  if (ids.length >= BITS_FROM) {
    let min = Number.POSITIVE_INFINITY;
    let max = 0;
    for (let i = 0; i < ids.length; i++) {
      min = Math.min(min, ids[i] as number);
      max = Math.max(max, ids[i] as number);
    }
    const isDense = max - min <= ids.length * SPARSE_MAX;
    if (isDense) return finishSteps(sortWithBitmap([ids], { min, max, into: ids }));
  }
  ids.sort();
  return ids.filter((id, index) => index === 0 || id !== ids[index - 1]);
}

/** Sorts and deduplicates ids from `min` to `max`, and returns the used part of `into`. */
function* sortWithBitmap(
  parts: readonly Uint32Array[],
  { min, max, into }: { readonly min: number; readonly max: number; readonly into: Uint32Array },
): Steps<SeriesIds> {
  const bits = new Uint32Array(((max - min) >>> 5) + 1);
  yield* forEachPiece(parts, (piece) => setBits(bits, piece, min));
  let count = 0;
  for (let word = 0, work = 0; word < bits.length; word += WORDS_PER_PIECE) {
    const words = bits.subarray(word, word + WORDS_PER_PIECE);
    const found = listBits(words, min + word * 32, into.subarray(count));
    count += found;
    work += words.length + found;
    if (work < IDS_PER_STEP) continue;
    work = 0;
    yield;
  }
  return into.subarray(0, count);
}

const WORDS_PER_PIECE = IDS_PER_STEP / 32;

function setBits(bits: Uint32Array, ids: Uint32Array, min: number): void {
  for (let i = 0; i < ids.length; i++) {
    const bit = (ids[i] as number) - min;
    bits[bit >>> 5] = (bits[bit >>> 5] as number) | (1 << (bit & 31));
  }
}

/** Writes the ids of the set bits, where the first bit stands for `firstId`. Returns their count. */
function listBits(words: Uint32Array, firstId: number, into: Uint32Array): number {
  let count = 0;
  for (let word = 0; word < words.length; word++) {
    for (let rest = (words[word] as number) | 0; rest !== 0; rest &= rest - 1) {
      into[count++] = firstId + word * 32 + 31 - Math.clz32(rest & -rest);
    }
  }
  return count;
}

/** Visits the parts in pieces of at most IDS_PER_STEP ids. */
function* forEachPiece(
  parts: readonly Uint32Array[],
  visit: (piece: Uint32Array) => void,
): Steps<void> {
  let work = 0;
  for (const part of parts) {
    for (let at = 0; at < part.length; at += IDS_PER_STEP) {
      const piece = part.length <= IDS_PER_STEP ? part : part.subarray(at, at + IDS_PER_STEP);
      visit(piece);
      work += piece.length;
      if (work < IDS_PER_STEP) continue;
      work = 0;
      yield;
    }
  }
}
