/** Reads the characters, escapes and bracketed classes of a pattern as PCRE2 does. */
import {
  CharSet,
  charTestForClassEscape,
  toCaseInsensitiveTest,
  createRangeTest,
  posixClasses,
  charTestForUnicodeProperty,
} from "./char-set.ts";
import type { CharTest, CodePointRange } from "./char-set.ts";
import { invalidPatternError } from "./syntax.ts";

const controls: Readonly<Record<string, number>> = { a: 7, e: 27, f: 12, n: 10, r: 13, t: 9 };
const BACKSPACE = 8;

export class PatternReader {
  readonly text: string;
  at = 0;
  /** Whether (*UCP) is in effect, which makes \d, \s, \w and \b use Unicode properties. */
  isUnicode = false;
  /** Whether the reader is between \Q and \E. */
  isQuoted = false;

  constructor(text: string) {
    this.text = text;
  }

  get isAtEnd(): boolean {
    return this.at >= this.text.length;
  }

  /** Consumes `wanted` if it comes next, and returns whether it did. */
  take(wanted: string): boolean {
    if (!this.text.startsWith(wanted, this.at)) return false;
    this.at += wanted.length;
    return true;
  }

  /** Consumes and returns a match of the sticky regular expression `token`, if it matches here. */
  match(token: RegExp): RegExpExecArray | undefined {
    token.lastIndex = this.at;
    const found = token.exec(this.text) ?? undefined;
    if (found !== undefined) this.at = token.lastIndex;
    return found;
  }

  point(): number {
    const point = this.text.codePointAt(this.at) as number;
    this.at += point > 0xffff ? 2 : 1;
    return point;
  }

  /** Consumes any \Q and \E markers and updates `isQuoted`. */
  skipQuotes(): void {
    for (;;) {
      if (this.take("\\E")) this.isQuoted = false;
      else if (!this.isQuoted && this.take("\\Q")) this.isQuoted = true;
      else return;
    }
  }

  /**
   * Parses an escape after its backslash. Returns a code point, or the test for a class such as \d.
   */
  escape(ignoresCase: boolean): number | CharTest {
    if (this.isAtEnd) throw invalidPatternError("\\ at end of pattern");
    const code = this.#code();
    if (code !== undefined) return code;
    const point = this.point();
    const letter = String.fromCodePoint(point);
    if (!/^[a-z]$/i.test(letter)) return point;
    const small = letter.toLowerCase();
    const test =
      small === "p" ? this.#property(ignoresCase) : charTestForClassEscape(small, this.isUnicode);
    if (test !== undefined) return small === letter ? test : (each) => !test(each);
    const control = controls[letter];
    if (control !== undefined) return control;
    if ("FLlUuN".includes(letter)) {
      throw invalidPatternError(String.raw`PCRE2 does not support \F, \L, \l, \N{name}, \U, or \u`);
    }
    if ("CX".includes(letter)) throw invalidPatternError(`\\${letter} is not supported`);
    throw invalidPatternError(`unrecognized character follows \\: ${letter}`);
  }

  /** Parses a character class after its opening "[". */
  bracketClass(ignoresCase: boolean): CharSet {
    const isNegated = this.take("^");
    const ranges: CodePointRange[] = [];
    const tests = new Set<CharTest>();
    for (let isFirst = true; ; isFirst = false) {
      this.skipQuotes();
      if (!isFirst && !this.isQuoted && this.take("]")) break;
      const first = this.#member(ignoresCase);
      this.skipQuotes();
      if (typeof first !== "number") tests.add(first);
      else if (this.isQuoted || !this.match(/-(?!\])/y)) ranges.push([first, first]);
      else ranges.push([first, this.#rangeEnd(first)]);
    }
    const all = [
      ignoresCase ? toCaseInsensitiveTest(createRangeTest(ranges)) : createRangeTest(ranges),
      ...tests,
    ];
    return new CharSet((point) => all.some((test) => test(point)) !== isNegated, all.length);
  }

  #rangeEnd(first: number): number {
    this.skipQuotes();
    const last = this.#member(false);
    if (typeof last !== "number") throw invalidPatternError("invalid range in character class");
    if (last < first) throw invalidPatternError("range out of order in character class");
    return last;
  }

  #member(ignoresCase: boolean): number | CharTest {
    if (this.isAtEnd) throw invalidPatternError("missing terminating ] for character class");
    if (this.isQuoted) return this.point();
    if (this.take("\\b")) return BACKSPACE;
    if (this.take("\\")) return this.escape(ignoresCase);
    const [, negation, name] = this.match(/\[:(\^?)(\w{1,20}):\]/y) ?? [];
    if (name === undefined) return this.point();
    const isCased = name === "lower" || name === "upper";
    const test = posixClasses.get(ignoresCase && isCased ? "alpha" : name);
    if (test === undefined) throw invalidPatternError(`unknown POSIX class name: ${name}`);
    return negation === "" ? test : (point) => !test(point);
  }

  /** Parses a control, hexadecimal or octal escape and returns its code point. */
  #code(): number | undefined {
    const control = this.match(/c([ -~])/y)?.[1];
    if (control !== undefined) return control.toUpperCase().charCodeAt(0) ^ 0x40;
    const hex = this.match(/(?:x\{|N\{U\+)([\da-fA-F]+)\}|x(?!\{)([\da-fA-F]{0,2})/y);
    const octal = hex ? undefined : this.match(/o\{([0-7]+)\}|([0-7]{1,3})/y);
    const digits = hex ?? octal;
    if (digits === undefined) return undefined;
    const code = Number.parseInt(`0${digits[1] ?? digits[2]}`, hex ? 16 : 8);
    if (code <= 0x10ffff) return code;
    throw invalidPatternError(String.raw`character code point value in \x{} or \o{} is too large`);
  }

  #property(ignoresCase: boolean): CharTest {
    const [, negation, long, short] = this.match(/\{(\^?)([^}]{0,90})\}|([a-zA-Z])/y) ?? [];
    const name = long ?? short;
    if (name === undefined) throw invalidPatternError(String.raw`malformed \P or \p sequence`);
    const test = charTestForUnicodeProperty(ignoresCase && /^L[lut]$/.test(name) ? "L&" : name);
    if (test === undefined) throw invalidPatternError(`unknown property after \\P or \\p: ${name}`);
    return negation === "^" ? (point) => !test(point) : test;
  }
}
