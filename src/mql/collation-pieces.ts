/**
 * Compares long strings piece by piece, with the result of one collator call.
 *
 * Both strings are cut before a letter that does not combine with what precedes it, into pairs of
 * pieces with the same base letters. The first difference in accents then decides, or else the first
 * in case. An accent outweighs the letter that begins the next piece (UTS #10, WF2), so later pieces
 * cannot change a pair's order. Where no such pair is found, the remainders are the last one. The
 * collator reads them only up to their first different base letter.
 */
import { getOrCreate } from "../base/maps.ts";
import { countCpuWork } from "../base/work-meter.ts";
import type { StringComparator } from "../bson/compare.ts";
import { FOLD_CHUNK_CHARACTERS } from "./collation-chunks.ts";
import { CONTRACTION_LENGTH_MAX, isContractionPair } from "./collation-contractions.ts";
import { comparatorForLevel } from "./collation-order.ts";
import type { CollationLevel, Sensitivity } from "./collation-order.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import type { Pausable } from "./steps.ts";

/**
 * Letters that no locale ignores: Latin, Greek, Cyrillic, Armenian, Hebrew, Arabic, Devanagari, Thai,
 * Georgian, kana, Chinese characters and Hangul.
 */
const letter =
  /[A-Za-zÀ-ÖØ-öø-žΑ-ΡΣ-Ωα-ωЀ-џԱ-Ֆա-ֆ\u05d0-\u05ea\u0628-\u063a\u0641-\u0648क-हก-ฮა-ჰぁ-ゖァ-ヺ一-龥가-힣]/g;
const CUT_ATTEMPTS_MAX = 16;
const WORD_LENGTH_MAX = 64;

/** Each of these also finds the differences of those before it. */
const refinements: Readonly<Record<Sensitivity, readonly Sensitivity[]>> = {
  base: ["base"],
  accent: ["base", "accent"],
  case: ["base", "case"],
  variant: ["base", "accent", "variant"],
};

export class PiecewiseComparator {
  readonly #level: CollationLevel;
  readonly #length: number;
  readonly #collators = new Map<Sensitivity, StringComparator>();

  constructor(level: CollationLevel, length = 2 * FOLD_CHUNK_CHARACTERS) {
    this.#level = level;
    this.#length = length;
  }

  *compare(left: string, right: string): Pausable<number> {
    let [a, b] = [left, right];
    /** The sensitivities at which all pieces so far are equal. */
    let open = refinements[this.#level.options.sensitivity];
    let order = 0;
    for (let cut = this.#findCut(a, b); cut !== undefined; cut = this.#findCut(a, b)) {
      const difference = this.#findDifference(a.slice(0, cut.a), b.slice(0, cut.b), open);
      if (difference?.at === 0) break;
      if (difference !== undefined)
        [order, open] = [difference.order, open.slice(0, difference.at)];
      [a, b] = [a.slice(cut.a), b.slice(cut.b)];
      countCpuWork(Math.min(cut.a, cut.b) >> 2);
      if (shouldYieldToEventLoop()) yield undefined;
    }
    countCpuWork(Math.min(a.length, b.length) >> 4);
    return this.#collator(open.at(-1))(a, b) || order;
  }

  /** Returns the order of two pieces, and the position of the first sensitivity that detects it. */
  #findDifference(a: string, b: string, open: readonly Sensitivity[]) {
    const order = a === b ? 0 : this.#collator(open.at(-1))(a, b);
    if (order === 0) return undefined;
    return { order, at: open.findIndex((each) => this.#collator(each)(a, b) !== 0) };
  }

  /** Returns positions at which the strings can be cut, and which probably correspond. */
  #findCut(a: string, b: string): { readonly a: number; readonly b: number } | undefined {
    // Canadian French compares accents from right to left.
    if (/^fr\b.*\bCA\b/i.test(this.#level.locale)) return undefined;
    for (let from = this.#length, left = CUT_ATTEMPTS_MAX; left > 0; left--) {
      letter.lastIndex = from + a.slice(from, from + WORD_LENGTH_MAX).indexOf(" ") + 1;
      const at = letter.exec(a)?.index;
      if (at === undefined) return undefined;
      const other = correspondingPosition(a.slice(0, at), b);
      if (this.#canCut(a, at) && this.#canCut(b, other)) return { a: at, b: other };
      // Another attempt would read a long stretch without letters again.
      if (at - from > FOLD_CHUNK_CHARACTERS) return undefined;
      from = at + 1;
    }
    return undefined;
  }

  #canCut(text: string, at: number): boolean {
    const after = text.slice(at, at + CONTRACTION_LENGTH_MAX);
    if (after.search(letter) !== 0) return false;
    const first = Math.max(0, at - CONTRACTION_LENGTH_MAX);
    // The tests below could split a surrogate pair.
    if (/[\ud800-\udfff]/.test(text.slice(first, at) + after)) return false;
    for (let start = first; start < at; start++)
      if (isContractionPair(text.slice(start, at), after, this.#collator("variant"))) return false;
    return true;
  }

  #collator(sensitivity: Sensitivity = "base"): StringComparator {
    return getOrCreate(this.#collators, sensitivity, () => {
      return comparatorForLevel({
        ...this.#level,
        options: { ...this.#level.options, sensitivity },
      });
    });
  }
}

/** Counts words, because equal ones can differ in length, as "Maß" and "MASS" do. */
function correspondingPosition(piece: string, other: string): number {
  let [at, otherAt] = [0, 0];
  for (let space = piece.indexOf(" "); space >= 0; space = piece.indexOf(" ", at)) {
    at = space + 1;
    otherAt = other.indexOf(" ", otherAt) + 1;
    if (otherAt === 0) return piece.length;
  }
  return otherAt + piece.length - at;
}
