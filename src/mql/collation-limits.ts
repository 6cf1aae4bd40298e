/**
 * Limits the collation work that runs without yielding to the event loop. The limits do not apply
 * to index keys, because a stored document must always have its keys.
 */
import { finishSteps } from "../base/steps.ts";
import type { Steps } from "../base/steps.ts";
import type { StringComparator } from "../bson/compare.ts";
import { createMultiLevelComparator } from "./collation-order.ts";
import type { CollationLevel } from "./collation-order.ts";
import { mqlError } from "./mql-error.ts";
import { shouldYieldAfter } from "./pauses.ts";

/** The maximum number of characters that are folded without yielding to the event loop. */
export const SYNC_FOLD_CHARACTERS_MAX = 131_072;
/**
 * The maximum number of characters that are compared or normalized without yielding to the event
 * loop. Both are faster than folding.
 */
export const SYNC_COMPARE_CHARACTERS_MAX = 1_048_576;
/** The longest run of combining marks in Unicode's stream-safe text format. */
const MARK_RUN = 30;
/**
 * The maximum number of marks per string in runs longer than MARK_RUN. ICU sorts each run in
 * quadratic time.
 */
const MARKS_MAX = 2_048;
const MARKS_START = 0x300;

/** Throws if `count` exceeds `max`. `what` names the counted items in the error message. */
export function checkCollationLimit(count: number, max: number, what: string): void {
  if (count <= max) return;
  const text = `Collation cannot process ${count} ${what}: expected at most ${max}`;
  throw mqlError("ExceededMemoryLimit", text, { kind: "TOO_LARGE" });
}

/**
 * Works like createMultiLevelComparator(), but throws instead of reading all of a very long string.
 */
export function createLengthLimitedComparator(levels: readonly CollationLevel[]): StringComparator {
  const compare = createMultiLevelComparator(levels);
  const hidesSpace = levels.some((level) => level.hidesSpace);
  const max = SYNC_COMPARE_CHARACTERS_MAX;
  /**
   * Returns whether the prefixes alone prove that `a` sorts before `b`. U+FFFF sorts after all
   * letters, so it stands in for the rest of `a`.
   */
  const beginsBefore = (a: string, b: string): boolean => {
    return compare(a.length > max ? `${a.slice(0, max)}\uffff` : a, b.slice(0, max)) < 0;
  };
  return (a, b) => {
    const length = Math.max(a.length, b.length);
    if (hidesSpace) {
      checkCollationLimit(length, max, 'characters in one comparison with maxVariable "space"');
    } else if (length > max && !beginsBefore(a, b) && !beginsBefore(b, a)) {
      checkCollationLimit(length, max, "characters of strings that begin with the same letters");
    }
    return compare(a, b);
  };
}

/**
 * Matches the run of combining marks around a position. Group 1 captures the marks before the
 * position.
 */
const marksAround = new RegExp(`(?=\\p{M})(?<=(\\p{M}*))\\p{M}{1,${MARKS_MAX + 1}}`, "uy");

/**
 * Throws if a string has too many combining marks in long runs. Sampling at intervals of MARK_RUN
 * is enough to hit every long run.
 */
export function checkCombiningMarkLimit(text: string): void {
  if (text.length > MARKS_MAX) finishSteps(checkMarks(text, () => false));
}

export function checkCombiningMarkLimitInSteps(text: string): Steps<void> {
  return checkMarks(text, () => shouldYieldAfter(2));
}

function* checkMarks(text: string, mustYield: () => boolean): Steps<void> {
  let count = 0;
  for (let at = 0; at < text.length; at += MARK_RUN) {
    if (text.charCodeAt(at) < MARKS_START) continue;
    if (mustYield()) yield;
    marksAround.lastIndex = at;
    const match = marksAround.exec(text);
    if (match === null) continue;
    at = marksAround.lastIndex;
    const length = match[0].length + (match[1] as string).length;
    if (length <= MARK_RUN) continue;
    count += length;
    checkCollationLimit(
      count,
      MARKS_MAX,
      `or more combining marks in runs longer than ${MARK_RUN}`,
    );
  }
}
