import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  commonPatterns,
  firstMatch,
  exceedsBacktrackLimit,
  patternTexts,
  compileRegexProgram,
  regexSubject,
} from "../../../test/support/patterns.ts";
import { rounds } from "../../../test/support/torture.ts";
import { runWithinWorkBudget } from "../pauses.ts";
import { Backtracker } from "./backtracker.ts";
import { findMatchInLinearTime } from "./find-match-in-linear-time.ts";

test("findMatchInLinearTime() finds the match and the groups that backtracking finds", () => {
  const property = fc.property(commonPatterns(true), patternTexts, (pattern, text) => {
    fc.pre(!exceedsBacktrackLimit(pattern, text));
    const count = 2 * (pattern.match(/\((?!\?)/g)?.length ?? 0) + 2;
    const backtracker = new Backtracker(
      compileRegexProgram(pattern, "backtracking"),
      regexSubject(text),
    );
    const wanted = runWithinWorkBudget(backtracker.find(0));
    const found = runWithinWorkBudget(
      findMatchInLinearTime(compileRegexProgram(pattern, "automaton"), regexSubject(text), 0),
    );
    assert.deepEqual(found?.slice(0, count), wanted?.slice(0, count));
  });
  fc.assert(property, { numRuns: rounds(500, 100_000) });
});

test("a regular pattern is found although backtracking gives up", () => {
  assert.deepEqual(firstMatch("(a+)+b|(a)c", `${"a".repeat(50)}c`), ["ac", undefined, "a"]);
});
