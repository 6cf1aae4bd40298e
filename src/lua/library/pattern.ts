/**
 * A backtracking matcher for Lua patterns. All of its work is charged against the script's step
 * limit.
 */
import { chargeSteps, chargeStepsForBytes } from "../runtime/meter.ts";
import { truncateAtNul, isSpace } from "../runtime/numbers.ts";
import { libraryCallError } from "../runtime/state.ts";
import type { Value } from "../runtime/values.ts";
import { substring } from "./text-builder.ts";

const NO_MATCH = -1;
const CAPTURES_MAX = 32;

interface Capture {
  readonly start: number;
  end: number | "open" | "position";
}

const between = (low: number, high: number) => (byte: number) => byte >= low && byte <= high;
const isDigit = between(0x30, 0x39);
export const isUpper = between(0x41, 0x5a);
export const isLower = between(0x61, 0x7a);
const isLetter = (byte: number): boolean => isLower(byte) || isUpper(byte);
const isWord = (byte: number): boolean => isLetter(byte) || isDigit(byte);

/**
 * Byte membership tables for the character classes, indexed by the code of the letter after `%`.
 */
const classes = new Array<readonly boolean[] | undefined>(256);
for (const [letter, has] of Object.entries<(byte: number) => boolean>({
  a: isLetter,
  c: (byte) => byte < 0x20 || byte === 0x7f,
  d: isDigit,
  l: isLower,
  p: (byte) => byte > 0x20 && byte < 0x7f && !isWord(byte),
  s: isSpace,
  u: isUpper,
  w: isWord,
  x: (byte) => isDigit(byte) || (isLetter(byte) && (byte | 0x20) <= 0x66),
  z: (byte) => byte === 0,
})) {
  const members = Array.from({ length: 256 }, (_, byte) => has(byte));
  classes[letter.charCodeAt(0)] = members;
  classes[letter.toUpperCase().charCodeAt(0)] = members.map((isMember) => !isMember);
}

function isInClass(byte: number, letter: number): boolean {
  return classes[letter]?.[byte] ?? byte === letter;
}

/** Matches a pattern against a text. `at` is always a text offset, and `item` a pattern offset. */
export class PatternMatcher {
  /** The start offset of the most recent match. */
  start = 0;
  end = 0;
  readonly isAnchored: boolean;
  readonly #text: string;
  readonly #pattern: string;
  #captures: Capture[] = [];

  constructor(text: string, pattern: string, mayAnchor = true) {
    chargeStepsForBytes(pattern.length);
    this.#text = text;
    this.#pattern = truncateAtNul(pattern);
    this.isAnchored = mayAnchor && pattern.startsWith("^");
  }

  /** Finds the first match that starts at or after `from`. */
  search(from: number): boolean {
    this.#captures = [];
    const last = this.isAnchored ? from : this.#text.length;
    for (let at = from; at <= last; at++) {
      const end = this.#match(at, Number(this.isAnchored));
      if (end === NO_MATCH) continue;
      this.start = at;
      this.end = end;
      return true;
    }
    return false;
  }

  /** Where to search for the next match. */
  get resumeAt(): number {
    return Math.max(this.end, this.start + 1);
  }

  get matched(): string {
    return substring(this.#text, this.start, this.end);
  }

  /** Without captures in the pattern, capture 0 is the whole match. */
  capture(index: number): string | number {
    const capture = this.#captures[index];
    if (capture === undefined) {
      if (index === 0) return this.matched;
      throw libraryCallError("invalid capture index");
    }
    const { start, end } = capture;
    if (end === "open") throw libraryCallError("unfinished capture");
    return end === "position" ? start + 1 : substring(this.#text, start, end);
  }

  captures(): Value[] {
    return this.#captures.map((_, index) => this.capture(index));
  }

  capturesOrMatch(): Value[] {
    return this.#captures.length === 0 ? [this.matched] : this.captures();
  }

  /** Matches the rest of the pattern, and returns where the match ends. */
  #match(from: number, firstItem: number): number {
    const pattern = this.#pattern;
    let at = from;
    for (let item = firstItem; at !== NO_MATCH;) {
      chargeSteps(2);
      if (item === pattern.length) break;
      const symbol = pattern[item];
      if (symbol === "(") return this.#open(at, item + 1);
      if (symbol === ")") return this.#close(at, item + 1);
      if (symbol === "$" && item + 1 === pattern.length) {
        return at === this.#text.length ? at : NO_MATCH;
      }
      const escaped = symbol === "%" ? pattern.charAt(item + 1) : "";
      if (escaped === "b") {
        at = this.#balanced(at, item + 2);
        item += 4;
      } else if (escaped === "f") {
        at = this.#frontier(at, item + 2);
        item = this.#endOfClass(item + 2);
      } else if (escaped !== "" && isDigit(escaped.charCodeAt(0))) {
        at = this.#backReference(at, Number(escaped) - 1);
        item += 2;
      } else {
        const end = this.#endOfClass(item);
        const suffix = pattern.charAt(end);
        if (suffix === "-") return this.#shortest(at, item, end);
        if (suffix === "*" || suffix === "+" || suffix === "?") return this.#longest(at, item, end);
        at = this.#accepts(at, item, end) ? at + 1 : NO_MATCH;
        item = end;
      }
    }
    return at;
  }

  #longest(from: number, item: number, end: number): number {
    const suffix = this.#pattern[end];
    const last = suffix === "?" ? from + 1 : this.#text.length;
    let at = from;
    while (at < last && this.#accepts(at, item, end)) at++;
    for (const first = suffix === "+" ? from + 1 : from; at >= first; at--) {
      const found = this.#match(at, end + 1);
      if (found !== NO_MATCH) return found;
    }
    return NO_MATCH;
  }

  #shortest(from: number, item: number, end: number): number {
    for (let at = from; ; at++) {
      const found = this.#match(at, end + 1);
      if (found !== NO_MATCH || !this.#accepts(at, item, end)) return found;
    }
  }

  #open(at: number, item: number): number {
    if (this.#captures.length === CAPTURES_MAX) throw libraryCallError("too many captures");
    const isPosition = this.#pattern[item] === ")";
    this.#captures.push({ start: at, end: isPosition ? "position" : "open" });
    const found = this.#match(at, isPosition ? item + 1 : item);
    if (found === NO_MATCH) this.#captures.pop();
    return found;
  }

  #close(at: number, item: number): number {
    const capture = this.#captures.findLast(({ end }) => end === "open");
    if (capture === undefined) throw libraryCallError("invalid pattern capture");
    capture.end = at;
    const found = this.#match(at, item);
    if (found === NO_MATCH) capture.end = "open";
    return found;
  }

  #balanced(from: number, item: number): number {
    const text = this.#text;
    const opener = this.#pattern[item];
    const closer = this.#pattern[item + 1];
    if (closer === undefined) throw libraryCallError("unbalanced pattern");
    if (text[from] !== opener) return NO_MATCH;
    for (let at = from + 1, level = 1; at < text.length; at++) {
      chargeSteps(1);
      if (text[at] === closer) level--;
      else if (text[at] === opener) level++;
      if (level === 0) return at + 1;
    }
    return NO_MATCH;
  }

  #frontier(at: number, item: number): number {
    if (this.#pattern[item] !== "[") throw libraryCallError("missing '[' after '%f' in pattern");
    const end = this.#endOfClass(item);
    const has = (offset: number) => this.#isInSet(this.#text.charCodeAt(offset) || 0, item, end);
    return !has(at - 1) && has(at) ? at : NO_MATCH;
  }

  #backReference(at: number, index: number): number {
    const { start = 0, end = "open" } = this.#captures[index] ?? {};
    if (end === "open") throw libraryCallError("invalid capture index");
    if (end === "position") return NO_MATCH;
    chargeSteps(end - start);
    return this.#text.startsWith(this.#text.slice(start, end), at) ? at + end - start : NO_MATCH;
  }

  #endOfClass(item: number): number {
    const pattern = this.#pattern;
    if (pattern[item] === "%") {
      if (item + 1 === pattern.length) throw libraryCallError("malformed pattern (ends with '%')");
      return item + 2;
    }
    if (pattern[item] !== "[") return item + 1;
    // Skip one character before looking for the closing bracket, because a set may start with a
    // literal "]".
    for (let end = pattern[item + 1] === "^" ? item + 2 : item + 1; end < pattern.length;) {
      chargeSteps(1);
      end += pattern[end] === "%" ? 2 : 1;
      if (pattern[end] === "]") return end + 1;
    }
    throw libraryCallError("malformed pattern (missing ']')");
  }

  #accepts(at: number, item: number, end: number): boolean {
    if (at >= this.#text.length) return false;
    chargeSteps(end - item);
    const pattern = this.#pattern;
    const byte = this.#text.charCodeAt(at);
    if (pattern[item] === "%") return isInClass(byte, pattern.charCodeAt(item + 1));
    if (pattern[item] === "[") return this.#isInSet(byte, item, end);
    return pattern[item] === "." || pattern.charCodeAt(item) === byte;
  }

  #isInSet(byte: number, item: number, end: number): boolean {
    const pattern = this.#pattern;
    const isNegated = pattern[item + 1] === "^";
    let isFound = false;
    for (let member = item + (isNegated ? 2 : 1); member < end - 1 && !isFound; member++) {
      const low = pattern.charCodeAt(member);
      if (pattern[member] === "%") isFound = isInClass(byte, pattern.charCodeAt(++member));
      else {
        if (pattern[member + 1] === "-" && member + 3 < end) member += 2;
        isFound = byte >= low && byte <= pattern.charCodeAt(member);
      }
    }
    return isFound !== isNegated;
  }
}
