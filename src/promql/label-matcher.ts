/**
 * Compiles label matchers. Patterns use RE2, which matches in linear time. They are anchored at both
 * ends, and a dot matches a newline. The patterns that dashboards generate do not need RE2 at all.
 */
import { RE2JS } from "re2js";
import { isError } from "../base/any-realm.ts";
import { invalidArgumentError } from "../base/invalid-argument.ts";
import type { LabelMatcher, MatchOperator } from "./labels.ts";

/** RE2 cannot pause while it compiles, so all patterns of a query share this limit. */
const PATTERN_SIZE_MAX = 10_000;

/** Compiles the patterns of one query. */
export class PatternCompiler {
  readonly #compiled = new Map<string, RE2JS>();
  #size = 0;

  compile(pattern: string): RE2JS {
    const known = this.#compiled.get(pattern);
    if (known !== undefined) return known;
    this.#size += pattern.length > PATTERN_SIZE_MAX ? pattern.length : expandedSize(pattern);
    if (this.#size > PATTERN_SIZE_MAX) {
      const expected = `at most ${PATTERN_SIZE_MAX} characters in all patterns, counting repetitions`;
      throw invalidArgumentError("regular expression", pattern, expected);
    }
    try {
      const compiled = RE2JS.compile(pattern, RE2JS.DOTALL);
      this.#compiled.set(pattern, compiled);
      return compiled;
    } catch (error) {
      const reason = (isError(error) ? error.message : String(error)).slice(0, 200);
      throw invalidArgumentError("regular expression", pattern, `RE2 syntax (${reason})`);
    }
  }
}

/** A quoted text, an escape, a character class, a counted repetition or any other character. */
const patternPiece =
  /\\Q.*?(?:\\E|$)|\\x\{\w*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]?|\{(?:\d+,)?(\d{1,4}),?\}|./gs;

/** Estimates the size of a pattern after repetitions such as `{100}` have been written out. */
function expandedSize(pattern: string): number {
  const groupStarts: number[] = [];
  let size = 0;
  let operandSize = 0;
  for (const [piece, count] of pattern.matchAll(patternPiece)) {
    if (size > PATTERN_SIZE_MAX) break;
    if (piece === "(") groupStarts.push(size);
    size += count === undefined ? piece.length : operandSize * Number(count);
    operandSize = piece === ")" ? size - (groupStarts.pop() ?? 0) : 1;
  }
  return size;
}

/** Throws INVALID_ARGUMENT if the value is an invalid pattern. */
export function createLabelMatcher(
  { name, operator, value }: { name: string; operator: MatchOperator; value: string },
  patterns = new PatternCompiler(),
): LabelMatcher {
  const literals = operator.endsWith("~") ? literalAlternatives(value) : [value];
  const set = new Set(literals);
  const test = literals ? (text: string) => set.has(text) : compileTest(value, patterns);
  const matches = operator.startsWith("!") ? (text: string) => !test(text) : test;
  return { name, operator, value, literals, matches };
}

/** Returns the distinct texts of a pattern such as `a|b` or `(a\.b|c)`, or else undefined. */
function literalAlternatives(pattern: string): string[] | undefined {
  const body = /^\^?\((?:\?:)?(.*)\)\$?$/s.exec(pattern)?.[1] ?? pattern;
  const texts = body.split("|").map(literalText);
  return texts.every((text) => text !== undefined) ? [...new Set(texts)] : undefined;
}

const escapedPunctuation = /\\([ -/:-@[-`{-~])/g;

function literalText(pattern: string): string | undefined {
  if (/[\\.+*?()|[\]{}^$]/.test(pattern.replace(escapedPunctuation, ""))) return undefined;
  return pattern.replace(escapedPunctuation, "$1");
}

function compileTest(pattern: string, patterns: PatternCompiler): (text: string) => boolean {
  if (pattern === ".+") return (text) => text !== "";
  const hasAnyStart = pattern.startsWith(".*");
  const hasAnyEnd = pattern.endsWith(".*");
  const literal = literalText(pattern.slice(hasAnyStart ? 2 : 0, hasAnyEnd ? -2 : undefined));
  if (literal !== undefined) {
    if (hasAnyStart && hasAnyEnd) return (text) => text.includes(literal);
    if (hasAnyStart) return (text) => text.endsWith(literal);
    if (hasAnyEnd) return (text) => text.startsWith(literal);
  }
  const compiled = patterns.compile(pattern);
  return (text) => compiled.testExact(text);
}
