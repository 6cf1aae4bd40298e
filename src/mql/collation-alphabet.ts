/**
 * A table of all characters and contractions, sorted by their base letters in the order of a
 * locale.
 */
import { partitionPoint } from "../base/partition-point.ts";
import type { Steps } from "../base/steps.ts";
import type { StringComparator } from "../bson/compare.ts";
import {
  allCharactersInEnglishOrder,
  IGNORABLE_SEPARATOR,
  sortCharacters,
  STEP_CHARACTERS,
} from "./collation-characters.ts";
import { localeContractions } from "./collation-contractions.ts";

/** ICU sorts this character after all others. */
export const HIGHEST_CHARACTER = "\uffff";

export class CollationAlphabet {
  readonly #compare: StringComparator;
  readonly #characters: readonly string[];
  /** One character for each base letter: "a", but neither "A" nor "æ". */
  readonly #letters: readonly string[];

  private constructor(
    compareBase: StringComparator,
    characters: readonly string[],
    letters: readonly string[],
  ) {
    this.#compare = compareBase;
    this.#characters = characters;
    this.#letters = letters;
  }

  static *build(
    compareBase: StringComparator,
    compareVariant: StringComparator,
  ): Steps<CollationAlphabet> {
    const contractions = yield* localeContractions(compareVariant);
    const all = yield* allCharactersInEnglishOrder.inSteps();
    const sorted = yield* sortCharacters(all.slice(), compareBase);
    const characters = yield* withContractions(sorted, contractions, compareBase);
    const letters: string[] = [];
    let end = IGNORABLE_SEPARATOR;
    for (const [at, character] of characters.entries()) {
      if (at % STEP_CHARACTERS === 0) yield;
      // Skip a character that begins with the previous base letter, which is the case if it sorts
      // no later than `end`.
      if (compareBase(character, end) <= 0) continue;
      letters.push(character);
      end = character + HIGHEST_CHARACTER;
    }
    return new CollationAlphabet(compareBase, characters, letters);
  }

  /** Returns the characters that have the same base letters as `text`. */
  equalTo(text: string): readonly string[] {
    const characters = this.#characters;
    const start = partitionPoint(characters, (each) => this.#compare(each, text) < 0);
    let end = start;
    while (end < characters.length && this.#compare(characters[end] as string, text) === 0) end++;
    return characters.slice(start, end);
  }

  /**
   * Returns the base letter that follows `start` in `text`. The text must begin with the letters of
   * `start`.
   */
  letterAfter(start: string, text: string): string | undefined {
    const count = partitionPoint(this.#letters, (each) => this.#compare(start + each, text) <= 0);
    return this.#letters[count - 1];
  }
}

/** Inserts each contraction after its equals. A merge would compare all characters again. */
function* withContractions(
  sorted: readonly string[],
  contractions: readonly string[],
  compare: StringComparator,
): Steps<readonly string[]> {
  const all: string[] = [];
  let copied = 0;
  for (const contraction of yield* sortCharacters([...contractions], compare)) {
    const end = partitionPoint(sorted, (each) => compare(each, contraction) <= 0);
    while (copied < end) all.push(sorted[copied++] as string);
    all.push(contraction);
    yield;
  }
  return all.concat(sorted.slice(copied));
}
