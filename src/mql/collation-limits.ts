/**
 * Limits for the work of a collation that cannot pause. They do not apply to index keys, because
 * a stored document must always have its keys.
 */
import type { CompareText } from "../bson/compare.ts";
import { compareLevels } from "./collation-order.ts";
import type { CollationLevel } from "./collation-order.ts";
import { mqlError } from "./mql-error.ts";

/** Characters that are folded without a pause. */
export const FOLDED_LENGTH_MAX = 131_072;
/** Characters that are compared or normalized without a pause, which is faster. */
export const COMPARED_LENGTH_MAX = 1_048_576;
/** The longest run of combining marks in Unicode's stream-safe text format. */
const MARK_RUN = 30;
/** Marks in longer runs, in one text. ICU sorts each run in quadratic time. */
const MARKS_MAX = 2_048;
const MARKS_START = 0x300;

/** `what` follows the count in the message. */
export function checkCollated(count: number, max: number, what: string): void {
  if (count <= max) return;
  const text = `Collation cannot process ${count} ${what}: expected at most ${max}`;
  throw mqlError("ExceededMemoryLimit", text, { kind: "TOO_LARGE" });
}

/** As compareLevels(), but it throws instead of reading all of a very long text. */
export function limitedCompare(levels: readonly CollationLevel[]): CompareText {
  const compare = compareLevels(levels);
  const hidesSpace = levels.some((level) => level.hidesSpace);
  const max = COMPARED_LENGTH_MAX;
  /** Whatever follows the beginning of `a`: U+FFFF is after all letters. */
  const beginsBefore = (a: string, b: string): boolean => {
    return compare(a.length > max ? `${a.slice(0, max)}\uffff` : a, b.slice(0, max)) < 0;
  };
  return (a, b) => {
    const length = Math.max(a.length, b.length);
    if (hidesSpace) {
      checkCollated(length, max, 'characters in one comparison with maxVariable "space"');
    } else if (length > max && !beginsBefore(a, b) && !beginsBefore(b, a)) {
      checkCollated(length, max, "characters of strings that begin with the same letters");
    }
    return compare(a, b);
  };
}

/** The marks before and from a position. */
const marksAround = new RegExp(`(?=\\p{M})(?<=(\\p{M}*))\\p{M}{1,${MARKS_MAX + 1}}`, "uy");

/** Every long run contains one of the positions that this looks at. */
export function checkMarks(text: string): void {
  if (text.length <= MARKS_MAX) return;
  let count = 0;
  for (let at = 0; at < text.length; at += MARK_RUN) {
    if (text.charCodeAt(at) < MARKS_START) continue;
    marksAround.lastIndex = at;
    const match = marksAround.exec(text);
    if (match === null) continue;
    at = marksAround.lastIndex;
    const length = match[0].length + (match[1] as string).length;
    if (length <= MARK_RUN) continue;
    count += length;
    checkCollated(count, MARKS_MAX, `or more combining marks in runs longer than ${MARK_RUN}`);
  }
}
