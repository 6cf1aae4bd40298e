/** Helpers for compiling, running and generating regular expressions in tests. */
import * as fc from "fast-check";
import { BsonRegex } from "../../src/bson/types.ts";
import { mongoCodeOf } from "../../src/mql/mql-error.ts";
import { compilePattern } from "../../src/mql/pattern.ts";
import { runWithinWorkBudget } from "../../src/mql/pauses.ts";
import { skipYieldPoints } from "../../src/mql/steps.ts";
import { Backtracker } from "../../src/mql/regex/backtracker.ts";
import { parsePattern } from "../../src/mql/regex/parse-pattern.ts";
import { compileProgram } from "../../src/mql/regex/program.ts";
import type { RegexProgram } from "../../src/mql/regex/program.ts";
import { RegexSubject } from "../../src/mql/regex/subject.ts";

export function regexSubject(text: string): RegexSubject {
  return new RegexSubject(Buffer.from(text));
}

export function compileRegexProgram(
  pattern: string,
  use: "automaton" | "backtracking",
): RegexProgram {
  return compileProgram(parsePattern(pattern, ""), use) as RegexProgram;
}

/** Reports whether backtracking exceeds its limit, so that it cannot serve as a reference. */
export function exceedsBacktrackLimit(pattern: string, text: string, options = ""): boolean {
  const program = compileProgram(parsePattern(pattern, options), "backtracking") as RegexProgram;
  try {
    runWithinWorkBudget(new Backtracker(program, regexSubject(text)).find(0));
    return false;
  } catch (error) {
    if (mongoCodeOf(error) === 51156) return true;
    throw error;
  }
}

/** Returns the first match and its groups, or undefined if there is no match. */
export function firstMatch(pattern: string, text: string, options = "") {
  const compiled = compilePattern(new BsonRegex(pattern, options));
  const subject = regexSubject(text);
  const [bounds] = skipYieldPoints(compiled.matchesIn(subject));
  return (
    bounds &&
    Array.from({ length: compiled.groupCount + 1 }, (_, group) => {
      const [start = -1, end = -1] = bounds.slice(2 * group);
      return end < 0 ? undefined : subject.bytes.toString("utf8", start, end);
    })
  );
}

/**
 * Generates patterns that mean the same in PCRE and JavaScript, provided that the text does not end
 * with a line feed. They have no backreferences and never repeat a part that can be empty.
 */
export function commonPatterns(isRegular: boolean): fc.Arbitrary<string> {
  const chars = fc.constantFrom("a", "b", "é", "😀", ".", "\\w", "\\s", "[^a]", "[a-é]", "ab");
  const counts = fc.constantFrom("", "", "*", "+", "?", "*?", "+?", "{2}", "{1,2}", "{0,2}?");
  const looks = ["(?=", "(?!", "(?<=", "(?<!", "(?=.*", "(?!.*"];
  return fc.letrec<{ part: string; sequence: string }>((tie) => ({
    sequence: fc.array(tie("part"), { minLength: 1, maxLength: 3 }).map((parts) => parts.join("")),
    part: fc.oneof(
      { maxDepth: 2 },
      fc.tuple(chars, counts).map((parts) => parts.join("")),
      fc.constantFrom("^", "$", "\\b", "\\B"),
      fc.tuple(tie("sequence"), tie("sequence")).map(([a, b]) => `(${a}|${b})`),
      fc.tuple(tie("sequence"), chars, counts).map(([a, b, count]) => `(?:${a}${b})${count}`),
      fc
        .tuple(fc.constantFrom(...(isRegular ? ["("] : looks)), tie("sequence"))
        .map(([opening, body]) => `${opening}${body})`),
    ),
  })).sequence;
}

export const patternTexts = fc
  .array(fc.constantFrom(..."aaabbAÉé \n"), { maxLength: 9 })
  .map((chars) => chars.join("").replace(/\n$/, "\nb"));
