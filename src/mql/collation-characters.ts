/** Lists the Unicode characters from which the collation tables are built. */

/**
 * A control character that every collation ignores. Between two characters it prevents a
 * contraction, and ends a number.
 */
export const IGNORABLE_SEPARATOR = "\u0001";

/** Later planes have only ideographs without equivalents, ignorable characters and private use. */
const CODES_END = 0x30000;
const hangul = { first: 0xac00, last: 0xd7a3 };
const isLeftOut = /^[\p{Cn}\p{Co}\p{Cs}]$/u;

let all: readonly string[] | undefined;

/**
 * Returns all characters in English sort order. Other locales have nearly the same order, so
 * sorting the list again is fast.
 */
export function allCharactersInEnglishOrder(): readonly string[] {
  if (all !== undefined) return all;
  const characters: string[] = [];
  for (let code = 0; code < CODES_END; code++) {
    // Hangul syllables are skipped: each syllable is equal to its letters, which are in the table.
    if (code === hangul.first) code = hangul.last + 1;
    const character = String.fromCodePoint(code);
    if (!isLeftOut.test(character)) characters.push(character);
  }
  all = characters.sort(new Intl.Collator("en", { sensitivity: "base" }).compare);
  return all;
}

/**
 * Orders strings by length, then by code units. This order picks one representative among strings
 * that collate as equal.
 */
export function compareByLengthThenCode(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : Number(a > b));
}
