/**
 * Finds contractions: sequences of characters that collate as one unit, such as "aa" in Danish.
 * Intl does not list them, so candidates are tested with the collator.
 */
import type { Steps } from "../base/steps.ts";
import type { StringComparator } from "../bson/compare.ts";
import {
  compareByLengthThenCode,
  IGNORABLE_SEPARATOR,
  STEP_CHARACTERS,
} from "./collation-characters.ts";

/** The maximum number of characters in an ICU contraction. */
export const CONTRACTION_LENGTH_MAX = 8;

/**
 * Returns whether two strings collate differently when they are adjacent than when they are
 * separated.
 */
export function isContractionPair(
  first: string,
  second: string,
  compare: StringComparator,
): boolean {
  return compare(first + second, first + IGNORABLE_SEPARATOR + second) !== 0;
}

function isContraction(characters: readonly string[], compare: StringComparator): boolean {
  return compare(characters.join(""), characters.join(IGNORABLE_SEPARATOR)) !== 0;
}

/**
 * Returns the contractions that characters of `text` can form, shortest first. The characters need
 * not be adjacent, because a contraction can skip an accent.
 */
export function possibleContractionsOf(text: string, compare: StringComparator): readonly string[] {
  const characters = [...text.normalize("NFD")];
  if (characters.length > CONTRACTION_LENGTH_MAX) return [];
  const found = new Set<string>();
  for (let chosen = 1; chosen < 2 ** characters.length; chosen++) {
    const some = characters.filter((_, at) => (chosen & (1 << at)) !== 0);
    if (some.length > 1 && isContraction(some, compare)) found.add(some.join(""));
  }
  return [...found].sort(compareByLengthThenCode);
}

/** Returns the characters from `first` to `last`, inclusive. */
function range(first: number, last: number): readonly string[] {
  return Array.from({ length: last - first + 1 }, (_, at) => String.fromCodePoint(first + at));
}

const asciiLetters = [...range(0x41, 0x5a), ...range(0x61, 0x7a)];
const accents = range(0x300, 0x331);

/**
 * Returns whether the locale treats an accented Latin letter as a separate letter, as Danish does
 * with "å".
 */
export function treatsAccentedAsOwnLetters(locale: string): boolean {
  const { compare } = new Intl.Collator(locale, { sensitivity: "base" });
  const all = (between: string): string => {
    const starts = asciiLetters.map((letter) => letter + between);
    return starts.map((start) => start + accents.join(start)).join("");
  };
  return compare(all(""), all(IGNORABLE_SEPARATOR)) !== 0;
}

/** A pattern of candidate contractions: the possible strings at each position. */
type Shape = readonly (readonly string[])[];

/**
 * Returns patterns for the contractions that are equal to another contraction in some locale, such
 * as "o'" and "oʻ" in Uzbek. Such an equivalent cannot be derived from the input string.
 * Contractions without an equivalent need no pattern.
 */
function shapes(): readonly Shape[] {
  const latin = [...asciiLetters, ..."ŊŋĦħ'ʻʼ‘’"];
  const kana = [...range(0x3041, 0x30fa), ...range(0x31f0, 0x31ff), ...range(0xff66, 0xff9d)];
  const burmeseVowels = ["", ...range(0x1023, 0x1031), "\u102d\u102f", "\u1031\u102b"];
  const tibetanPrefixes = ["", ..."\u0f42\u0f51\u0f56\u0f58\u0f60\u0f68"];
  const adlam = range(0x1e900, 0x1e946);
  const skinTones = ["", ...range(0x1f3fb, 0x1f3ff)];
  return [
    [latin, [...latin, ...accents]],
    [[..."CcDdNn"], [..."'ʼ’GgZz"], [..."BbHhSs\u030c"]],
    [kana, ["", "\u3099", "\u309a"], [..."ーゝヽ"], ["", "\u3099"]],
    [burmeseVowels, ["", "\u102c"], range(0x1000, 0x1021), ["\u1039", "\u103a", "\u103a\u1039"]],
    [burmeseVowels, range(0x102b, 0x103f)],
    [tibetanPrefixes, range(0xf40, 0xf6a), ["\u0f58", "\u0f7e"]],
    [tibetanPrefixes, ["\u0f62", "\u0f6a"], ["\u0f78", ...range(0xf90, 0xfb3)]],
    [range(0xc95, 0xcb9), ["\u0ccd"]], // Kannada
    [range(0x1780, 0x17b3), ["\u17cc"]], // Khmer
    [adlam, adlam],
    [[..."👫👬👭"], skinTones],
    [[..."👨👩"], skinTones, ["\u200d🤝\u200d"], [..."👨👩"]],
  ];
}

/** Returns the contractions of a locale that match a pattern from shapes(). */
export function* localeContractions(compare: StringComparator): Steps<readonly string[]> {
  const append = (starts: readonly string[], ends: readonly string[]): readonly string[] => {
    return starts.flatMap((start) => ends.map((end) => start + end));
  };
  const found: string[] = [];
  for (const shape of shapes()) {
    for (const [at, candidate] of shape.reduce(append).entries()) {
      if (at % STEP_CHARACTERS === 0) yield;
      if (isContraction([...candidate], compare)) found.push(candidate);
    }
  }
  return found;
}
