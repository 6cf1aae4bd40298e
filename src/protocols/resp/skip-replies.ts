/** Finds the boundaries of RESP replies without decoding them. */

const CR = 0x0d;
const LINE = new Set("+-:,#_(".split("").map((type) => type.charCodeAt(0)));
const BYTES = new Set("$=!".split("").map((type) => type.charCodeAt(0)));
const PAIRS = new Set("%|".split("").map((type) => type.charCodeAt(0)));

/** Returns the offset after the first `count` replies, or undefined if they are incomplete. */
export function findOffsetAfterReplies(bytes: Buffer, count: number): number | undefined {
  let at = 0;
  // `left` counts the remaining values, including nested elements.
  for (let left = count; left > 0; left--) {
    const lineEnd = bytes.indexOf(CR, at);
    if (lineEnd < 0 || lineEnd + 2 > bytes.length) return undefined;
    const type = bytes[at] as number;
    const length = Number(bytes.toString("latin1", at + 1, lineEnd));
    at = lineEnd + 2;
    if (LINE.has(type) || length < 0) continue;
    if (BYTES.has(type)) at += length + 2;
    else left += PAIRS.has(type) ? 2 * length : length;
    if (at > bytes.length) return undefined;
  }
  return at;
}
