/**
 * The comparison and the folding of a collation, made together so that they agree:
 * foldText(a) === foldText(b) exactly when compareText(a, b) === 0.
 *
 * Texts with the same folded text are equal for the collators, because folding checks its result
 * with them. Texts that are equal for the collators are then compared by their folded texts. So if
 * folding misses an equality, perhaps of a later version of ICU, the two texts are different
 * everywhere: in filters, sorts, groups and indexes.
 */
import { memoize } from "../base/maps.ts";
import { countWork } from "../base/work-meter.ts";
import { compareUtf8 } from "../bson/compare.ts";
import type { CompareText } from "../bson/compare.ts";
import { Alphabet } from "./collation-alphabet.ts";
import { contractionsOf } from "./collation-contractions.ts";
import { TextFolder } from "./collation-fold.ts";
import { collatorOf, compareLevels, withoutSpace } from "./collation-order.ts";
import type { CollationLevel, Sensitivity } from "./collation-order.ts";
import { foldInPieces, PIECE_LENGTH } from "./collation-pieces.ts";
import { Speller } from "./collation-speller.ts";
import type { Collation } from "./collation.ts";
import { isTurnDue } from "./pauses.ts";
import type { Working } from "./steps.ts";

type Fold = (text: string) => string;

export function compareAndFold(
  levels: readonly CollationLevel[],
  strength: number,
): Pick<Collation, "compareText" | "foldText" | "foldInSteps"> {
  const compare = compareLevels(levels);
  if (strength > 4) return { compareText: compareIdentical(compare), foldText: decomposed };
  const folders = levels.map(folderOf);
  const folds = foldsOf(levels, folders);
  const foldAll = foldOf(folds);
  const foldText: Fold = (text) => {
    countWork(folds.length * text.length);
    return foldAll(text);
  };
  const foldInSteps = (text: string): Working<string> => foldLevels(text, levels, folds);
  const recentFold = remembering(foldText);
  const [only] = levels.length === 1 && levels[0]?.hidesSpace === false ? folders : [];
  const compareFolded: CompareText = (a, b) => {
    const [left, right] = [recentFold(a), recentFold(b)];
    return left === right ? 0 : compareUtf8(left, right);
  };
  const compareText: CompareText = (a, b) => {
    countWork(Math.min(a.length, b.length) >> 4);
    if (a.length > PIECE_LENGTH && a !== b) {
      // The collator skips a long common prefix faster than the test for ASCII does.
      return compare(a, b) || (only?.areSameAscii(a, b) === true ? 0 : compareFolded(a, b));
    }
    if (a.length === b.length && (a === b || only?.areSameAscii(a, b) === true)) return 0;
    return compare(a, b) || compareFolded(a, b);
  };
  const unlessLong: CompareText = (a, b) => {
    return Math.max(a.length, b.length) > PIECE_LENGTH && a !== b ? Number.NaN : compareText(a, b);
  };
  function* inSteps(a: string, b: string): Working<number> {
    countWork(Math.min(a.length, b.length) >> 4);
    // The collator needs whole texts: a letter at the end outweighs an accent at the beginning.
    const order = compare(a, b);
    if (isTurnDue()) yield undefined;
    if (order !== 0 || only?.areSameAscii(a, b) === true) return order;
    return compareUtf8(yield* foldInSteps(a), yield* foldInSteps(b));
  }
  const withSteps = Object.assign(compareText, { unlessLong, inSteps });
  return { compareText: withSteps, foldText, foldInSteps };
}

function decomposed(text: string): string {
  return text.normalize("NFD");
}

/** Below this, different texts have different normal forms. */
const fromAccents = /[\u0300-\uffff]/;

/** Strength 5: texts are equal if their normal forms are, which ICU does not always see. */
function compareIdentical(compare: CompareText): CompareText {
  return (a, b) => {
    const isPlain = !fromAccents.test(a) && !fromAccents.test(b);
    const order = isPlain ? compare(a, b) : compare(decomposed(a), decomposed(b));
    return order || compareUtf8(decomposed(a), decomposed(b));
  };
}

function foldsOf(levels: readonly CollationLevel[], folders: readonly TextFolder[]): Fold[] {
  return folders.map((folder, at): Fold => {
    if (levels[at]?.hidesSpace === true) return (text) => folder.fold(withoutSpace(text));
    return (text) => folder.fold(text);
  });
}

/** One text for all levels: each of them tells texts apart that are equal to the others. */
function foldOf(folds: readonly Fold[]): Fold {
  const [first, ...others] = folds;
  if (first !== undefined && others.length === 0) return first;
  return (text) => folds.map((fold) => fold(text)).join("\0");
}

function* foldLevels(
  text: string,
  levels: readonly CollationLevel[],
  folds: readonly Fold[],
): Working<string> {
  const folded: string[] = [];
  for (const [at, fold] of folds.entries()) {
    // A number or a contraction continues across any number of hidden spaces.
    const own = levels[at]?.hidesSpace === true ? yield* foldInPieces(text, withoutSpace) : text;
    folded.push(yield* foldInPieces(own, fold));
  }
  return folded.join("\0");
}

/** Folded texts that are remembered for each collation, and the length of each. */
const RECENT_MAX = 2_000;
const RECENT_LENGTH_MAX = 100;

/** A sort or a filter compares the same texts again and again. */
function remembering(fold: Fold): Fold {
  const cached = memoize(RECENT_MAX, fold);
  return (text) => (text.length > RECENT_LENGTH_MAX ? fold(text) : cached(text));
}

const coarser: Readonly<Record<Sensitivity, Sensitivity | undefined>> = {
  base: undefined,
  accent: "base",
  case: "base",
  variant: "accent",
};

function folderOf(level: CollationLevel): TextFolder {
  // The search for units needs accents that count from the beginning. Equality is the same.
  const locale = level.locale.replace(/^fr\b.*?(?=-u-|$)/, "fr");
  const compareBy = (sensitivity: Sensitivity): CompareText => {
    return collatorOf({ ...level, locale, options: { ...level.options, sensitivity } });
  };
  const { sensitivity, numeric = false, ignorePunctuation } = level.options;
  const name = JSON.stringify([locale, numeric, ignorePunctuation]);
  const alphabet = (): Alphabet => alphabetOf(name, compareBy);
  const spellerOf = (own: Sensitivity): Speller => {
    const next = coarser[own];
    return new Speller({ compare: compareBy(own), coarser: next && spellerOf(next), alphabet });
  };
  const speller = spellerOf(sensitivity);
  const compareBase = compareBy("base");
  return new TextFolder({ compare: collatorOf(level), compareBase, speller, hasNumbers: numeric });
}

/** Alphabets that are kept: each takes 2 MB, and a tenth of a second to make. */
const ALPHABETS_MAX = 64;
const alphabets = new Map<string, Alphabet>();

function alphabetOf(name: string, compareBy: (own: Sensitivity) => CompareText): Alphabet {
  let alphabet = alphabets.get(name);
  if (alphabet === undefined) {
    alphabet = new Alphabet(compareBy("base"), contractionsOf(compareBy("variant")));
    if (alphabets.size >= ALPHABETS_MAX) alphabets.delete(alphabets.keys().next().value as string);
    alphabets.set(name, alphabet);
  }
  return alphabet;
}
