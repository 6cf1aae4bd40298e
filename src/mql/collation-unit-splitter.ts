/**
 * Spells a short text in the smallest units that a collator knows: "ß" is "s", "s" if accents do
 * not count. A unit is a character, or a contraction such as "ch" in Czech.
 *
 * Intl does not reveal the weights of characters, so the units are searched for by comparing
 * candidates with the text. Equal texts give the same results of comparisons, and so get the same
 * units. Each sensitivity refines the spelling of a coarser one: letters first, then accents, then
 * case.
 *
 * Invariant: the units, with IGNORABLE_SEPARATOR between them, compare as equal to the text.
 */
import type { StringComparator } from "../bson/compare.ts";
import { HIGHEST_CHARACTER } from "./collation-alphabet.ts";
import type { CollationAlphabet } from "./collation-alphabet.ts";
import { compareByLengthThenCode, IGNORABLE_SEPARATOR } from "./collation-characters.ts";
import { possibleContractionsOf } from "./collation-contractions.ts";
import { findCollationUnits } from "./collation-search.ts";
import type { CollationUnitCandidate } from "./collation-search.ts";

export interface UnitSplitterOptions {
  readonly compare: StringComparator;
  /**
   * The instance for the next coarser sensitivity, or undefined if `compare` considers only base
   * letters.
   */
  readonly coarser: CollationUnitSplitter | undefined;
  /**
   * Returns the alphabet. It is built lazily, because building is slow and ASCII strings do not
   * need it.
   */
  readonly alphabet: () => CollationAlphabet;
}

/**
 * The maximum length of a string that is split into units, and its maximum number of base letters.
 * "ﷺ" has 18.
 */
const TEXT_LENGTH_MAX = 32;
const LETTERS_MAX = 32;
/** The maximum number of results in each cache. */
const CACHE_ENTRIES_MAX = 20_000;

const ascii = Array.from({ length: 0x80 }, (_, code) => String.fromCharCode(code));
const ACCENT = "\u0301";

export class CollationUnitSplitter {
  readonly compare: StringComparator;
  readonly #coarser: CollationUnitSplitter | undefined;
  readonly #alphabet: () => CollationAlphabet;
  readonly #spellings = new Map<string, readonly string[]>();
  readonly #variants = new Map<string, readonly string[]>();

  constructor({ compare, coarser, alphabet }: UnitSplitterOptions) {
    this.compare = compare;
    this.#coarser = coarser;
    this.#alphabet = alphabet;
  }

  spell(text: string): readonly string[] {
    return cached(this.#spellings, text, () => this.#spell(text));
  }

  /**
   * Returns whether accents after `text` are ignored, as they are after punctuation with
   * `alternate: "shifted"`.
   */
  hidesAccents(text: string): boolean {
    if (this.compare(ACCENT, "") === 0) return false;
    return this.compare(text + IGNORABLE_SEPARATOR + ACCENT, text) === 0;
  }

  #spell(text: string): readonly string[] {
    if (this.compare(text, "") === 0) return [];
    if (text.length > TEXT_LENGTH_MAX) return [text];
    if (ascii.includes(text)) return [ascii.find((each) => this.compare(each, text) === 0) ?? text];
    const contractions = possibleContractionsOf(text, this.compare);
    const units = this.#split(text, contractions);
    if (units !== undefined) return units.flatMap((unit) => this.spell(unit));
    const simplestOf = (candidates: readonly string[]): string | undefined => {
      const equal = candidates.filter((each) => this.compare(each, text) === 0);
      return equal.sort((a, b) => this.#comparePreference(a, b))[0];
    };
    const known = simplestOf(this.#alphabet().equalTo(text));
    if (known !== undefined) return [known];
    // A contraction that is not in the alphabet can only be compared with its own normalized and
    // upper-case forms.
    return [simplestOf(contractions.flatMap((each) => [each, each.toUpperCase()])) ?? text];
  }

  /**
   * Returns two or more units that together are equal to `text`, or undefined if it cannot be
   * split.
   */
  #split(text: string, contractions: readonly string[]): readonly string[] | undefined {
    const coarser = this.#coarser;
    const parts = contractions.filter((each) => this.compare(each, text) !== 0);
    if (coarser === undefined) return this.#letters(text, parts, []);
    const outline = coarser.spell(text);
    const candidatesAt = (start: number, firstEnd = start): CollationUnitCandidate[] => {
      const found: CollationUnitCandidate[] = [];
      for (let end = firstEnd; end <= outline.length; end++) {
        const span = outline.slice(start, end).join(IGNORABLE_SEPARATOR);
        const fitting = parts.filter((each) => coarser.compare(each, span) === 0);
        for (const unit of [...this.#variantsOf(span, coarser), ...fitting]) {
          const isWhole = end - start === outline.length && this.compare(unit, text) === 0;
          if (!isWhole) found.push({ unit, end });
        }
      }
      return found;
    };
    // Accents alone cannot spell a letter. This spares most ideographs a search among hundreds.
    if (outline.length === 1 && candidatesAt(0, 1).length === 0) return undefined;
    const candidates = Array.from({ length: outline.length + 1 }, (_, at) => candidatesAt(at));
    return findCollationUnits(text, candidates, this.compare);
  }

  /** Returns the base letters of `text`. `found` holds the leading letters found so far. */
  #letters(
    text: string,
    contractions: readonly string[],
    found: readonly string[],
  ): readonly string[] | undefined {
    const start = found.map((letter) => letter + IGNORABLE_SEPARATOR).join("");
    if (this.compare(start, text) === 0) return found.length > 1 ? found : undefined;
    if (found.length === LETTERS_MAX) return undefined;
    const next = [this.#alphabet().letterAfter(start, text), ...contractions].find((letter) => {
      if (letter === undefined || this.compare(letter, "") === 0) return false;
      const longer = start + letter;
      return this.compare(longer, text) <= 0 && this.compare(text, longer + HIGHEST_CHARACTER) < 0;
    });
    return next === undefined ? undefined : this.#letters(text, contractions, [...found, next]);
  }

  /**
   * Returns the characters that are equal to `text` at the coarser sensitivity. Characters that are
   * also equal to each other at this sensitivity are listed once.
   */
  #variantsOf(text: string, coarser: CollationUnitSplitter): readonly string[] {
    return cached(this.#variants, text, () => {
      const sorted = this.#alphabet()
        .equalTo(text)
        .filter((each) => this.compare(each, "") !== 0 && coarser.compare(each, text) === 0)
        .sort((a, b) => this.compare(a, b) || this.#comparePreference(a, b));
      return sorted.filter((each, at) => this.compare(each, sorted[at - 1] ?? "") !== 0);
    });
  }

  /**
   * Orders equal candidates by preference. A character that hides accents comes last, because it
   * cannot replace one that does not.
   */
  #comparePreference(a: string, b: string): number {
    return (
      Number(this.hidesAccents(a)) - Number(this.hidesAccents(b)) || compareByLengthThenCode(a, b)
    );
  }
}

function cached<T>(known: Map<string, T>, text: string, make: () => T): T {
  let value = known.get(text);
  if (value === undefined) {
    value = make();
    if (known.size >= CACHE_ENTRIES_MAX) known.clear();
    known.set(text, value);
  }
  return value;
}
