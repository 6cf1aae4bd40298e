/**
 * A table of all characters and contractions, sorted by their base letters in the order of a
 * locale.
 */
import { partitionPoint } from "../base/partition-point.ts";
import type { StringComparator } from "../bson/compare.ts";
import { allCharactersInEnglishOrder, IGNORABLE_SEPARATOR } from "./collation-characters.ts";

/** ICU sorts this character after all others. */
export const HIGHEST_CHARACTER = "\uffff";

export class CollationAlphabet {
  readonly #compare: StringComparator;
  readonly #characters: readonly string[];
  /** One character for each base letter: "a", but neither "A" nor "æ". */
  readonly #letters: string[] = [];

  constructor(compareBase: StringComparator, contractions: readonly string[]) {
    this.#compare = compareBase;
    this.#characters = allCharactersInEnglishOrder().concat(contractions).sort(compareBase);
    let end = IGNORABLE_SEPARATOR;
    for (const character of this.#characters) {
      // Skip a character that begins with the previous base letter, which is the case if it sorts
      // no later than `end`.
      if (compareBase(character, end) <= 0) continue;
      this.#letters.push(character);
      end = character + HIGHEST_CHARACTER;
    }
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
