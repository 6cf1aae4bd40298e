/**
 * Builds the comparison and the folding function of a collation together, so that they agree:
 * foldText(a) === foldText(b) exactly when compareText(a, b) === 0.
 *
 * Strings with the same folded form are equal for the collators, because folding verifies its
 * result with the collators. Strings that the collators find equal are then compared by their
 * folded forms. So if folding misses an equality, perhaps one added by a later ICU version, the two
 * strings are consistently different in filters, sorts, groups and indexes.
 */
import { memoize } from "../base/maps.ts";
import { SharedSteps } from "../base/steps.ts";
import { countCpuWork } from "../base/work-meter.ts";
import { compareUtf8 } from "../bson/compare.ts";
import type { StringComparator } from "../bson/compare.ts";
import { CollationAlphabet } from "./collation-alphabet.ts";
import { finishTable } from "./collation-characters.ts";
import { CollationKeyBuilder } from "./collation-fold.ts";
import {
  checkCollationLimit,
  checkCombiningMarkLimit,
  checkCombiningMarkLimitInSteps,
  SYNC_COMPARE_CHARACTERS_MAX,
  SYNC_FOLD_CHARACTERS_MAX,
  createLengthLimitedComparator,
} from "./collation-limits.ts";
import { comparatorForLevel, stripWhitespace } from "./collation-order.ts";
import type { CollationLevel, Sensitivity } from "./collation-order.ts";
import {
  transformTextInChunks,
  foldTextInChunks,
  FOLD_CHUNK_CHARACTERS,
} from "./collation-chunks.ts";
import { PiecewiseComparator } from "./collation-pieces.ts";
import { CollationUnitSplitter } from "./collation-unit-splitter.ts";
import type { Collation } from "./collation.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import type { Pausable } from "./steps.ts";

type Fold = (text: string) => string;
type Equality = Pick<Collation, "compareText" | "foldText" | "foldInSteps" | "prepare">;

export function createCollationFunctions(
  levels: readonly CollationLevel[],
  strength: number,
): Equality {
  if (strength > 4) return identicalEquality(levels);
  const compare = createLengthLimitedComparator(levels);
  const folders = levels.map(folderOf);
  const folds = foldsOf(levels, folders);
  const foldAll = foldOf(folds);
  const foldText: Fold = (text) => {
    countCpuWork(folds.length * text.length);
    return foldAll(text);
  };
  const foldInSteps = (text: string): Pausable<string> => foldLevels(text, levels, folds);
  const recentFold = cachedFold(foldText);
  const [only] = levels.length === 1 && levels[0]?.hidesSpace === false ? folders : [];
  const compareFolded: CountedCompare = (a, b, spent) => {
    const what = "characters of equal but not identical strings in one comparison";
    checkCollationLimit(spend(a, b, spent), SYNC_FOLD_CHARACTERS_MAX, what);
    const left = recentFold(a);
    const right = recentFold(b);
    return left === right ? 0 : compareUtf8(left, right);
  };
  const atOnce: CountedCompare = (a, b, spent) => {
    countCpuWork(Math.min(a.length, b.length) >> 4);
    if (a === b) return 0;
    // For long strings, call the collator before areSameAscii(), because the collator skips a long
    // common prefix faster.
    const isLong = a.length > FOLD_CHUNK_CHARACTERS;
    if (!isLong && only?.areSameAscii(a, b) === true) return 0;
    checkCombiningMarkLimit(a);
    checkCombiningMarkLimit(b);
    const order = compare(a, b);
    if (order !== 0 || (isLong && only?.areSameAscii(a, b) === true)) return order;
    return compareFolded(a, b, spent);
  };
  const compareLong = levelsInSteps(levels);
  function* inSteps(a: string, b: string): Pausable<number> {
    const order = yield* compareLong(a, b);
    if (order !== 0 || only?.areSameAscii(a, b) === true) return order;
    return compareUtf8(yield* foldInSteps(a), yield* foldInSteps(b));
  }
  const prepare = (): Pausable<void> => buildAlphabets(levels);
  return { compareText: compareTextOf(atOnce, inSteps), foldText, foldInSteps, prepare };
}

/**
 * The number of characters that one comparison of arrays or documents has folded or normalized so
 * far.
 */
interface ProcessedLength {
  length: number;
}

type CountedCompare = (a: string, b: string, spent?: ProcessedLength) => number;
type CompareInSteps = (a: string, b: string) => Pausable<number>;

/** Adds the length of the longer string to `spent` and returns the new total. */
function spend(a: string, b: string, spent: ProcessedLength = { length: 0 }): number {
  return (spent.length += Math.max(a.length, b.length));
}

function compareTextOf(atOnce: CountedCompare, inSteps: CompareInSteps): StringComparator {
  const unlessLong: StringComparator = (a, b) => {
    return Math.max(a.length, b.length) > FOLD_CHUNK_CHARACTERS && a !== b
      ? Number.NaN
      : atOnce(a, b);
  };
  const forParts = (): StringComparator => {
    const spent = { length: 0 };
    return (a, b) => atOnce(a, b, spent);
  };
  return Object.assign(atOnce, { unlessLong, inSteps, forParts });
}

/** Works like createMultiLevelComparator(), but yields to the event loop between collator calls. */
function levelsInSteps(levels: readonly CollationLevel[]): CompareInSteps {
  const collators = levels.map((level) => [level, new PiecewiseComparator(level)] as const);
  return function* (a, b) {
    yield* checkCombiningMarkLimitInSteps(a);
    yield* checkCombiningMarkLimitInSteps(b);
    for (const [level, pieces] of collators) {
      const order = yield* pieces.compare(
        yield* visibleText(a, level),
        yield* visibleText(b, level),
      );
      if (shouldYieldToEventLoop()) yield undefined;
      if (order !== 0) return order;
    }
    return 0;
  };
}

function* visibleText(text: string, { hidesSpace }: CollationLevel): Pausable<string> {
  return hidesSpace ? yield* transformTextInChunks(text, stripWhitespace) : text;
}

function decomposed(text: string): string {
  return text.normalize("NFD");
}

/**
 * Matches characters from U+0300 up. Different strings without such characters have different
 * normal forms.
 */
const fromAccents = /[\u0300-\uffff]/;

/**
 * Implements strength 5, at which strings are equal if their normal forms are equal. ICU does not
 * always detect this.
 */
function identicalEquality(levels: readonly CollationLevel[]): Equality {
  const compare = createLengthLimitedComparator(levels);
  const compareLong = levelsInSteps(levels);
  const foldText: Fold = (text) => {
    countCpuWork(text.length >> 2);
    return decomposed(text);
  };
  const atOnce: CountedCompare = (a, b, spent) => {
    countCpuWork(Math.min(a.length, b.length) >> 4);
    if (a === b) return 0;
    const isPlain = arePlain(a, b);
    const order = isPlain ? compare(a, b) : 0;
    if (order !== 0) return order;
    const what = "characters in one comparison at strength 5";
    checkCollationLimit(spend(a, b, spent), SYNC_COMPARE_CHARACTERS_MAX, what);
    checkCombiningMarkLimit(a);
    checkCombiningMarkLimit(b);
    const left = foldText(a);
    const right = foldText(b);
    return (isPlain ? 0 : compare(left, right)) || compareUtf8(left, right);
  };
  function* foldInSteps(text: string): Pausable<string> {
    checkCombiningMarkLimit(text);
    return yield* transformTextInChunks(text, decomposed);
  }
  function* inSteps(a: string, b: string): Pausable<number> {
    const isPlain = arePlain(a, b);
    const order = isPlain ? yield* compareLong(a, b) : 0;
    if (order !== 0) return order;
    const left = yield* foldInSteps(a);
    const right = yield* foldInSteps(b);
    if (left === right) return 0;
    return (isPlain ? 0 : yield* compareLong(left, right)) || compareUtf8(left, right);
  }
  return { compareText: compareTextOf(atOnce, inSteps), foldText, foldInSteps };
}

function arePlain(a: string, b: string): boolean {
  return !fromAccents.test(a) && !fromAccents.test(b);
}

function foldsOf(
  levels: readonly CollationLevel[],
  folders: readonly CollationKeyBuilder[],
): Fold[] {
  return folders.map((folder, at): Fold => {
    if (levels[at]?.hidesSpace === true) return (text) => folder.fold(stripWhitespace(text));
    return (text) => folder.fold(text);
  });
}

/**
 * Concatenates the folded forms of all levels, because each level distinguishes strings that are
 * equal at the other levels.
 */
function foldOf(folds: readonly Fold[]): Fold {
  const [first, ...others] = folds;
  if (first !== undefined && others.length === 0) return first;
  return (text) => folds.map((fold) => fold(text)).join("\0");
}

function* foldLevels(
  text: string,
  levels: readonly CollationLevel[],
  folds: readonly Fold[],
): Pausable<string> {
  checkCombiningMarkLimit(text);
  const folded: string[] = [];
  for (const [at, fold] of folds.entries()) {
    // Remove ignored spaces before splitting the text into pieces, because a number or a
    // contraction continues across any number of them.
    const own = yield* visibleText(text, levels[at] as CollationLevel);
    folded.push(yield* foldTextInChunks(own, fold));
  }
  return folded.join("\0");
}

/**
 * The maximum number of folded strings cached per collation, and the maximum length of a cached
 * string.
 */
const RECENT_MAX = 2_000;
const RECENT_LENGTH_MAX = 100;

/**
 * Caches the results of `fold`, because a sort or a filter compares the same strings repeatedly.
 */
function cachedFold(fold: Fold): Fold {
  const cached = memoize(RECENT_MAX, fold);
  return (text) => (text.length > RECENT_LENGTH_MAX ? fold(text) : cached(text));
}

const coarser: Readonly<Record<Sensitivity, Sensitivity | undefined>> = {
  base: undefined,
  accent: "base",
  case: "base",
  variant: "accent",
};

function comparatorOf(level: CollationLevel, sensitivity: Sensitivity): StringComparator {
  const options = { ...level.options, sensitivity };
  return comparatorForLevel({ ...level, locale: foldingLocaleOf(level), options });
}

/**
 * Uses plain French for all French locales. The search for collation units needs accents to be
 * compared from left to right, unlike in Canadian French, and the direction does not affect equality.
 */
function foldingLocaleOf({ locale }: CollationLevel): string {
  return locale.replace(/^fr\b.*?(?=-u-|$)/, "fr");
}

function folderOf(level: CollationLevel): CollationKeyBuilder {
  const compareBy = (own: Sensitivity): StringComparator => comparatorOf(level, own);
  const { sensitivity, numeric = false } = level.options;
  const name = alphabetNameOf(level);
  const alphabet = (): CollationAlphabet => finishTable(alphabetOf(name, level));
  const spellerOf = (own: Sensitivity): CollationUnitSplitter => {
    const next = coarser[own];
    return new CollationUnitSplitter({
      compare: compareBy(own),
      coarser: next && spellerOf(next),
      alphabet,
    });
  };
  const speller = spellerOf(sensitivity);
  const compareBase = compareBy("base");
  return new CollationKeyBuilder({
    compare: comparatorForLevel(level),
    compareBase,
    speller,
    hasNumbers: numeric,
  });
}

/** The maximum number of cached alphabets. Each takes 2 MB, and a tenth of a second to build. */
const ALPHABETS_MAX = 64;
const alphabets = new Map<string, SharedSteps<CollationAlphabet>>();

function alphabetNameOf(level: CollationLevel): string {
  const { numeric = false, ignorePunctuation } = level.options;
  return JSON.stringify([foldingLocaleOf(level), numeric, ignorePunctuation]);
}

function alphabetOf(name: string, level: CollationLevel): SharedSteps<CollationAlphabet> {
  let alphabet = alphabets.get(name);
  if (alphabet === undefined) {
    alphabet = new SharedSteps(
      CollationAlphabet.build(comparatorOf(level, "base"), comparatorOf(level, "variant")),
    );
    if (alphabets.size >= ALPHABETS_MAX) alphabets.delete(alphabets.keys().next().value as string);
    alphabets.set(name, alphabet);
  }
  return alphabet;
}

function* buildAlphabets(levels: readonly CollationLevel[]): Pausable<void> {
  for (const level of levels) yield* alphabetOf(alphabetNameOf(level), level).inSteps();
}
