/**
 * Folds a long string piece by piece while yielding to the event loop. The string is split only
 * between characters that do not affect each other, so the result is the same as folding it whole.
 * A stretch without such positions is one piece, whose length is limited.
 */
import { countCpuWork } from "../base/work-meter.ts";
import { checkCollationLimit, SYNC_FOLD_CHARACTERS_MAX } from "./collation-limits.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import type { Pausable } from "./steps.ts";

type Fold = (text: string) => string;

/**
 * The number of characters that are folded between two yields to the event loop, which takes about
 * a millisecond.
 */
export const FOLD_CHUNK_CHARACTERS = 8_192;
/**
 * The number of characters tested on each side of a split position. It exceeds the length of any
 * contraction.
 */
const CONTEXT_LENGTH = 16;
/** The prefix that marks a string that could not be folded; see collation-fold.ts. */
const UNFOLDED = "\u0003";

/**
 * Matches characters that can start a piece. Accents, most control characters and iteration marks
 * are excluded, because they depend on the preceding character.
 */
const independent = /[\p{Lu}\p{Ll}\p{Lo}\p{N}\p{P}\p{S}\p{Z}\t\n\r]/gu;
let baseCollator: Intl.Collator | undefined;

/**
 * Folds a long string while yielding to the event loop. `fold` must be the folding function of a
 * single level.
 */
export function* foldTextInChunks(
  text: string,
  fold: Fold,
  length = FOLD_CHUNK_CHARACTERS,
): Pausable<string> {
  const pieces: string[] = [];
  for (let start = 0, end = 0; start < text.length;) {
    if (shouldYieldToEventLoop()) yield undefined;
    independent.lastIndex = end + length;
    end = independent.exec(text)?.index ?? text.length;
    checkUncut(end - start);
    if (end < text.length && !canCut(text, end, fold)) continue;
    countCpuWork(end - start);
    const piece = fold(text.slice(start, end));
    if (piece.startsWith(UNFOLDED)) {
      checkUncut(text.length);
      return fold(text);
    }
    pieces.push(piece);
    start = end;
  }
  return pieces.join("");
}

function checkUncut(length: number): void {
  checkCollationLimit(
    length,
    SYNC_FOLD_CHARACTERS_MAX,
    "characters of a string that cannot be split",
  );
}

const noMark = /\P{M}/gu;

/**
 * Applies `change` to a long string while yielding to the event loop. `change` must treat each
 * character and its combining marks independently, and the string must have passed
 * checkCombiningMarkLimit().
 */
export function* transformTextInChunks(
  text: string,
  change: Fold,
  length = FOLD_CHUNK_CHARACTERS,
): Pausable<string> {
  const pieces: string[] = [];
  for (let start = 0, end = 0; start < text.length; start = end) {
    if (shouldYieldToEventLoop()) yield undefined;
    noMark.lastIndex = start + length;
    end = noMark.exec(text)?.index ?? text.length;
    countCpuWork((end - start) >> 1);
    pieces.push(change(text.slice(start, end)));
  }
  return pieces.join("");
}

/**
 * Returns whether splitting at `at` preserves the folded form. The one-character context catches
 * runs such as Danish "aaaa", whose letters may pair differently in the longer context.
 */
function canCut(text: string, at: number, fold: Fold): boolean {
  countCpuWork(8 * CONTEXT_LENGTH);
  const after = text.slice(at, at + CONTEXT_LENGTH);
  // Never split before a symbol that the collator ignores, because characters beyond the tested
  // context could affect each other across it.
  baseCollator ??= new Intl.Collator("en", { sensitivity: "base" });
  if (baseCollator.compare([...after][0] ?? "", "") === 0) return false;
  return [1, CONTEXT_LENGTH].every((length) => {
    const before = text.slice(Math.max(0, at - length), at);
    return fold(before + after) === fold(before) + fold(after);
  });
}
