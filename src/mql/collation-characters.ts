/** Lists the Unicode characters from which the collation tables are built. */
import { SharedSteps, sortInSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";

/**
 * A control character that every collation ignores. Between two characters it prevents a
 * contraction, and ends a number.
 */
export const IGNORABLE_SEPARATOR = "\u0001";

/** Later planes have only ideographs without equivalents, ignorable characters and private use. */
const CODES_END = 0x30000;
const hangul = { first: 0xac00, last: 0xd7a3 };
const isLeftOut = /^[\p{Cn}\p{Co}\p{Cs}]$/u;

/** The number of characters that one step of building a table lists or compares. */
export const STEP_CHARACTERS = 4_096;

/**
 * All characters in English sort order. Other locales have nearly the same order, so
 * sorting the list again is fast.
 */
export const allCharactersInEnglishOrder = new SharedSteps(sortAllCharacters());

function* sortAllCharacters(): Steps<readonly string[]> {
  const characters: string[] = [];
  for (let code = 0; code < CODES_END; code++) {
    if (code % STEP_CHARACTERS === 0) yield;
    // Hangul syllables are skipped: each syllable is equal to its letters, which are in the table.
    if (code === hangul.first) code = hangul.last + 1;
    const character = String.fromCodePoint(code);
    if (!isLeftOut.test(character)) characters.push(character);
  }
  return yield* sortCharacters(
    characters,
    new Intl.Collator("en", { sensitivity: "base" }).compare,
  );
}

/** Whether the caller of the running steps cannot pause. */
let isUrgent = false;

/** Returns a table at once, and builds what is missing of it. */
export function finishTable<T>(table: SharedSteps<T>): T {
  isUrgent = true;
  try {
    return table.finish();
  } finally {
    isUrgent = false;
  }
}

/** The built-in sort gives the same stable order in half the time, but cannot pause. */
export function* sortCharacters(
  characters: string[],
  compare: (a: string, b: string) => number,
): Steps<readonly string[]> {
  return isUrgent ? characters.sort(compare) : yield* sortInSteps(characters, compare);
}

/**
 * Orders strings by length, then by code units. This order picks one representative among strings
 * that collate as equal.
 */
export function compareByLengthThenCode(a: string, b: string): number {
  return a.length - b.length || (a < b ? -1 : Number(a > b));
}
