/**
 * Compiles and runs clients' regular expressions, in PCRE syntax, with the matchers in regex/. A
 * strictly regular pattern runs in linear time. A pattern with lookarounds, backreferences or
 * atomic groups needs backtracking, which throws when it exceeds a step limit.
 */
import { isCronosError } from "../base/errors.ts";
import { countCpuWorkForBytes, countCpuWork } from "../base/work-meter.ts";
import type { BsonRegex } from "../bson/types.ts";
import { mqlError } from "./mql-error.ts";
import {
  runWithinWorkBudget,
  finishOperatorInterruptibly,
  makeOperatorResumable,
  isInResumableCall,
} from "./pauses.ts";
import { isMatchableByAutomaton, requiredLiteral, withoutCaptureGroups } from "./regex/analyze.ts";
import { Backtracker } from "./regex/backtracker.ts";
import { Dfa } from "./regex/dfa.ts";
import { findMatchInLinearTime } from "./regex/find-match-in-linear-time.ts";
import { parsePattern } from "./regex/parse-pattern.ts";
import { compileProgram } from "./regex/program.ts";
import type { RegexProgram } from "./regex/program.ts";
import { RegexSubject } from "./regex/subject.ts";
import { invalidPatternError } from "./regex/syntax.ts";
import type { ParsedPattern } from "./regex/syntax.ts";
import type { PausableIterable, Pausable } from "./steps.ts";

/**
 * The CPU cost, in `cpuWorkMeter` units, of compiling a pattern and building the first states of
 * its DFA.
 */
const COMPILE_WORK = 8_000;

/** The maximum length of a pattern, as in MongoDB's PCRE2. */
const PATTERN_LENGTH_MAX = 16_384;
/**
 * From this input size on, it pays to test for a match with the DFA before searching for capture
 * groups.
 */
const LONG_TEXT_BYTES = 4096;

/**
 * Below this input size, running the DFA is faster than first searching for the pattern's required
 * literal.
 */
const SHORT_TEXT_BYTES = 256;
/**
 * The maximum length of the required literal. Searching for a longer literal could take quadratic
 * time.
 */
const REQUIRED_BYTES_MAX = 16;

/**
 * The limits of the pattern cache. Queries repeat their patterns, so small patterns are cached with
 * their DFA states.
 */
const CACHED_MAX = 32;
const CACHED_SIZE_MAX = 1000;
const patternCache = new Map<string, CompiledRegex>();

const preparedPatterns = new WeakMap<BsonRegex, CompiledRegex>();

/** Compiles a pattern in advance, for all calls of compilePattern() with the same object. */
export function preparePattern(regex: BsonRegex): CompiledRegex {
  const compiled = compilePattern(regex);
  preparedPatterns.set(regex, compiled);
  return compiled;
}

export function isPatternPrepared(regex: BsonRegex): boolean {
  return preparedPatterns.has(regex);
}

/** Throws an mqlError for a pattern that is not valid or not supported. */
export function compilePattern(regex: BsonRegex): CompiledRegex {
  const prepared = preparedPatterns.get(regex);
  if (prepared !== undefined) {
    // Its DFA is still to be built.
    countCpuWork(COMPILE_WORK);
    return prepared;
  }
  const { pattern, options } = regex;
  if (pattern.length > PATTERN_LENGTH_MAX) {
    throw invalidPatternError(`pattern is longer than ${PATTERN_LENGTH_MAX} characters`);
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
  if (patternCache.get(key) === undefined) countCpuWork(COMPILE_WORK + pattern.length * 16);
  const compiled = patternCache.get(key) ?? new CompiledRegex(parsePattern(pattern, options));
  if (patternCache.size >= CACHED_MAX && !patternCache.has(key)) patternCache.clear();
  if (key.length + compiled.size <= CACHED_SIZE_MAX) patternCache.set(key, compiled);
  return compiled;
}

/** The positions of the whole match and of each group: start, end; -1 for a group that is unset. */
export type MatchOffsets = readonly number[];

/** A compiled regular expression. Searches throw an mqlError if they exceed the step limit. */
export class CompiledRegex {
  readonly groupCount: number;
  /** The approximate number of instructions, with repetitions unrolled. */
  readonly size: number;
  readonly #parsed: ParsedPattern;
  readonly #program: RegexProgram;
  readonly #required: Buffer;
  #tester: Dfa | RegexProgram | undefined;

  constructor(parsed: ParsedPattern) {
    const program = compileProgram(parsed, "backtracking");
    if (program === undefined) throw invalidPatternError("regular expression is too large");
    this.groupCount = parsed.groupCount;
    this.size = 0;
    for (const { min, max } of program.code) this.size += 1 + (max === Infinity ? min : max);
    this.#parsed = parsed;
    this.#program = program;
    this.#required = Buffer.from(requiredLiteral(parsed.root)).subarray(0, REQUIRED_BYTES_MAX);
  }

  /** Builds the matcher, which the first search would otherwise do. */
  prepareSearch(): void {
    this.#tester ??= this.#makeTester();
  }

  test(text: string): boolean {
    return this.occursIn(new RegexSubject(Buffer.from(text, "utf8")));
  }

  /**
   * Returns whether the pattern matches. Inside a filter, it can be interrupted like an operator;
   * see pauses.ts.
   */
  occursIn(subject: RegexSubject): boolean {
    if (!isInResumableCall()) return runWithinWorkBudget(this.search(subject));
    return (
      makeOperatorResumable(() => finishOperatorInterruptibly(this.search(subject)))(undefined) ===
      true
    );
  }

  /**
   * Returns whether the pattern matches anywhere in the subject. A long search yields to the event
   * loop.
   */
  *search(subject: RegexSubject): Pausable<boolean> {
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

  /** Yields all non-overlapping matches. Each result is valid only until the next is requested. */
  *matchesIn(subject: RegexSubject): PausableIterable<MatchOffsets> {
    const { start, end } = subject;
    const parsed = this.#parsed;
    if (!this.#mayOccur(subject)) return;
    const isLong = end - start >= LONG_TEXT_BYTES;
    if (isLong && isMatchableByAutomaton(parsed.root) && !(yield* this.search(subject))) return;
    const backtracker = new Backtracker(this.#program, subject);
    let automaton: RegexProgram | undefined;
    function* find(from: number): Pausable<MatchOffsets | undefined> {
      try {
        if (automaton === undefined) return yield* backtracker.find(from);
      } catch (error) {
        if (isCronosError(error) && isMatchableByAutomaton(parsed.root)) {
          automaton = compileProgram(parsed, "automaton");
        }
        if (automaton === undefined) throw error;
      }
      return yield* findMatchInLinearTime(automaton, subject, from);
    }
    // No search starts at the end of the subject, unless the subject is empty.
    for (let from = start; from === start || from < end;) {
      const bounds = yield* find(from);
      subject.endSlice();
      if (bounds === undefined) return;
      const [first = 0, last = 0] = bounds;
      from = last > first && last > from ? last : last < end ? subject.after(last) : end + 1;
      yield bounds;
    }
  }

  #mayOccur({ bytes, start, end }: RegexSubject): boolean {
    countCpuWorkForBytes(end - start);
    return this.#required.length === 0 || bytes.subarray(start, end).includes(this.#required);
  }

  #makeTester(): Dfa | RegexProgram {
    if (this.#parsed.hasReferences) return this.#program;
    const plain = { ...this.#parsed, root: withoutCaptureGroups(this.#parsed.root), groupCount: 0 };
    const automaton = isMatchableByAutomaton(plain.root)
      ? compileProgram(plain, "automaton")
      : undefined;
    if (automaton !== undefined) return new Dfa(automaton);
    return compileProgram(plain, "backtracking") ?? this.#program;
  }
}

/** A pattern that is a literal string, optionally anchored at the start or the end. */
export interface LiteralPattern {
  readonly text: string;
  readonly isAtStart: boolean;
  readonly isAtEnd: boolean;
}

const plain = /^(\^?)((?:[^\\.[\](){}*+?|^$]|\\[^\p{L}\p{N}])*)(?:\.\*)?(\$?)$/u;

/** Returns undefined if the pattern is not a literal string. */
export function parseLiteralPattern({ pattern, options }: BsonRegex): LiteralPattern | undefined {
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
