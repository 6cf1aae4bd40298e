/**
 * Folds a long text piece by piece, with pauses. The text is cut only where the collation sees no
 * connection, so the result is that of folding it at once. Text without such places is one piece,
 * whose length is limited.
 */
import { countWork } from "../base/work-meter.ts";
import { checkCollated, FOLDED_LENGTH_MAX } from "./collation-limits.ts";
import { isTurnDue } from "./pauses.ts";
import type { Working } from "./steps.ts";

type Fold = (text: string) => string;

/** Characters that are folded in one go: about a millisecond. */
export const PIECE_LENGTH = 8_192;
/** Characters on each side of a cut that are tested; more than a contraction has. */
const CONTEXT_LENGTH = 16;
/** Begins the folded form of a text without units; see collation-fold.ts. */
const UNFOLDED = "\u0003";

/** No accent, control character or mark of repetition, which depend on what is before them. */
const independent = /[\p{Lu}\p{Ll}\p{Lo}\p{N}\p{P}\p{S}\p{Z}\t\n\r]/gu;
let baseCollator: Intl.Collator | undefined;

/** `fold` is that of one level. */
export function* foldInPieces(text: string, fold: Fold, length = PIECE_LENGTH): Working<string> {
  const pieces: string[] = [];
  for (let start = 0, end = 0; start < text.length;) {
    if (isTurnDue()) yield undefined;
    independent.lastIndex = end + length;
    end = independent.exec(text)?.index ?? text.length;
    checkUncut(end - start);
    if (end < text.length && !canCut(text, end, fold)) continue;
    countWork(end - start);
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
  checkCollated(length, FOLDED_LENGTH_MAX, "characters of a string that cannot be split");
}

const noMark = /\P{M}/gu;

/** For a change that only connects a character with its marks, in a text after checkMarks(). */
export function* changeInPieces(
  text: string,
  change: Fold,
  length = PIECE_LENGTH,
): Working<string> {
  const pieces: string[] = [];
  for (let start = 0, end = 0; start < text.length; start = end) {
    if (isTurnDue()) yield undefined;
    noMark.lastIndex = start + length;
    end = noMark.exec(text)?.index ?? text.length;
    countWork((end - start) >> 1);
    pieces.push(change(text.slice(start, end)));
  }
  return pieces.join("");
}

/** The short context finds a run such as Danish "aaaa", where the long one may pair differently. */
function canCut(text: string, at: number, fold: Fold): boolean {
  countWork(8 * CONTEXT_LENGTH);
  const after = text.slice(at, at + CONTEXT_LENGTH);
  // A few symbols are ignored, so a connection could reach beyond the context.
  baseCollator ??= new Intl.Collator("en", { sensitivity: "base" });
  if (baseCollator.compare([...after][0] ?? "", "") === 0) return false;
  return [1, CONTEXT_LENGTH].every((length) => {
    const before = text.slice(Math.max(0, at - length), at);
    return fold(before + after) === fold(before) + fold(after);
  });
}
