/**
 * Regular expressions of clients, in the syntax of PCRE. The matchers are in regex/. A regular
 * pattern takes time in proportion to the text. One with look-arounds, back-references or atomic
 * groups needs backtracking, which fails with an error after a number of steps.
 */
import { isCronosError } from "../base/errors.ts";
import { countBytes, countWork } from "../base/work-meter.ts";
import type { BsonRegex } from "../bson/types.ts";
import { mqlError } from "./mql-error.ts";
import { completed, finished, inFrame, isResumed } from "./pauses.ts";
import { isRegular, requiredText, withoutGroups } from "./regex/analyze.ts";
import { Backtracker } from "./regex/backtracker.ts";
import { Dfa } from "./regex/dfa.ts";
import { findLinearly } from "./regex/find-linearly.ts";
import { parsePattern } from "./regex/parse-pattern.ts";
import { compileProgram } from "./regex/program.ts";
import type { Program } from "./regex/program.ts";
import { Subject } from "./regex/subject.ts";
import { invalidPattern } from "./regex/syntax.ts";
import type { ParsedPattern } from "./regex/syntax.ts";
import type { Steps, Working } from "./steps.ts";

/** Compiling a pattern, and the first states of its DFA. */
const COMPILE_WORK = 8_000;

/** Longest pattern that is accepted, as in PCRE2 of MongoDB. */
const PATTERN_LENGTH_MAX = 16_384;
/** From so many bytes on, it pays to ask the automaton before looking for the groups. */
const LONG_TEXT_BYTES = 4096;

/** In a shorter text, the automaton is faster than a search for the required text. */
const SHORT_TEXT_BYTES = 256;
/** A search for a longer text could take quadratic time. */
const REQUIRED_BYTES_MAX = 16;

/** Queries repeat their patterns, so small ones are kept with the states of their automata. */
const KNOWN_MAX = 32;
const KNOWN_SIZE_MAX = 1000;
const known = new Map<string, Pattern>();

/** Throws an mqlError for a pattern that is not valid or not supported. */
export function compilePattern({ pattern, options }: BsonRegex): Pattern {
  if (pattern.length > PATTERN_LENGTH_MAX) {
    throw invalidPattern(`pattern is longer than ${PATTERN_LENGTH_MAX} characters`);
  }
  const details = { operator: "$regex" };
  if (pattern.includes("\0")) {
    const text = "Regular expression cannot contain an embedded null byte";
    throw mqlError("BadValue", text, { details });
  }
  const wrong = /[^imsxu]/u.exec(options)?.[0];
  if (wrong !== undefined) {
    throw mqlError(51108, `invalid flag in regex options: ${wrong}`, { details });
  }
  const key = `${options}/${pattern}`;
  if (known.get(key) === undefined) countWork(COMPILE_WORK + pattern.length * 16);
  const compiled = known.get(key) ?? new Pattern(parsePattern(pattern, options));
  if (known.size >= KNOWN_MAX && !known.has(key)) known.clear();
  if (key.length + compiled.size <= KNOWN_SIZE_MAX) known.set(key, compiled);
  return compiled;
}

/** The positions of the whole match and of each group: start, end; -1 for a group that is unset. */
export type Bounds = readonly number[];

/** Its searches throw an mqlError if they need too many steps. */
export class Pattern {
  readonly groupCount: number;
  /** About the number of instructions, with repetitions written out. */
  readonly size: number;
  readonly #parsed: ParsedPattern;
  readonly #program: Program;
  readonly #required: Buffer;
  #tester: Dfa | Program | undefined;

  constructor(parsed: ParsedPattern) {
    const program = compileProgram(parsed, "backtracking");
    if (program === undefined) throw invalidPattern("regular expression is too large");
    this.groupCount = parsed.groupCount;
    this.size = 0;
    for (const { min, max } of program.code) this.size += 1 + (max === Infinity ? min : max);
    this.#parsed = parsed;
    this.#program = program;
    this.#required = Buffer.from(requiredText(parsed.root)).subarray(0, REQUIRED_BYTES_MAX);
  }

  test(text: string): boolean {
    return this.occursIn(new Subject(Buffer.from(text, "utf8")));
  }

  /** Inside of a filter, it pauses as an operator does: see pauses.ts. */
  occursIn(subject: Subject): boolean {
    if (!isResumed()) return completed(this.search(subject));
    return inFrame(() => finished(this.search(subject)))(undefined) === true;
  }

  /** Whether it occurs. */
  *search(subject: Subject): Working<boolean> {
    const tester = (this.#tester ??= this.#makeTester());
    const isShort = tester instanceof Dfa && subject.end - subject.start < SHORT_TEXT_BYTES;
    if (!isShort && !this.#mayOccur(subject)) return false;
    const isFound =
      tester instanceof Dfa
        ? yield* tester.test(subject)
        : (yield* new Backtracker(tester, subject).find(subject.start)) !== undefined;
    subject.endSlice();
    return isFound;
  }

  /** Matches that do not overlap. Each is valid until the next one is asked for. */
  *matchesIn(subject: Subject): Steps<Bounds> {
    const { start, end } = subject;
    const parsed = this.#parsed;
    if (!this.#mayOccur(subject)) return;
    const isLong = end - start >= LONG_TEXT_BYTES;
    if (isLong && isRegular(parsed.root) && !(yield* this.search(subject))) return;
    const backtracker = new Backtracker(this.#program, subject);
    let automaton: Program | undefined;
    function* find(from: number): Working<Bounds | undefined> {
      try {
        if (automaton === undefined) return yield* backtracker.find(from);
      } catch (error) {
        if (isCronosError(error) && isRegular(parsed.root)) {
          automaton = compileProgram(parsed, "automaton");
        }
        if (automaton === undefined) throw error;
      }
      return yield* findLinearly(automaton, subject, from);
    }
    // Behind the last character nothing is looked for, unless there is none.
    for (let from = start; from === start || from < end;) {
      const bounds = yield* find(from);
      subject.endSlice();
      if (bounds === undefined) return;
      const [first = 0, last = 0] = bounds;
      from = last > first && last > from ? last : last < end ? subject.after(last) : end + 1;
      yield bounds;
    }
  }

  #mayOccur({ bytes, start, end }: Subject): boolean {
    countBytes(end - start);
    return this.#required.length === 0 || bytes.subarray(start, end).includes(this.#required);
  }

  #makeTester(): Dfa | Program {
    if (this.#parsed.hasReferences) return this.#program;
    const plain = { ...this.#parsed, root: withoutGroups(this.#parsed.root), groupCount: 0 };
    const automaton = isRegular(plain.root) ? compileProgram(plain, "automaton") : undefined;
    if (automaton !== undefined) return new Dfa(automaton);
    return compileProgram(plain, "backtracking") ?? this.#program;
  }
}

/** A pattern that is a text, perhaps bound to the beginning or the end. */
export interface PlainPattern {
  readonly text: string;
  readonly isAtStart: boolean;
  readonly isAtEnd: boolean;
}

const plain = /^(\^?)((?:[^\\.[\](){}*+?|^$]|\\[^\p{L}\p{N}])*)(?:\.\*)?(\$?)$/u;

/** Undefined: it is more than a text. */
export function plainPattern({ pattern, options }: BsonRegex): PlainPattern | undefined {
  if (!/^[su]*$/.test(options)) return undefined;
  const match = plain.exec(pattern);
  if (match === null || pattern.endsWith(".*$")) return undefined;
  const [, start, text = "", end] = match;
  return {
    text: text.replaceAll(/\\([\s\S])/g, "$1"),
    isAtStart: start === "^",
    isAtEnd: end === "$",
  };
}
