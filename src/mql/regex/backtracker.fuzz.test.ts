import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import {
  commonPatterns,
  exceedsBacktrackLimit,
  patternTexts,
  compileRegexProgram,
  regexSubject,
} from "../../../test/support/patterns.ts";
import { rounds } from "../../../test/support/torture.ts";
import { runWithinWorkBudget } from "../pauses.ts";
import { Backtracker } from "./backtracker.ts";

const patterns = fc.tuple(commonPatterns(false), commonPatterns(false)).chain(([a, b]) => {
  const guarded = [`(?:(?!${a}).)*${b}`, `(?:(?<=${a}).){1,3}?${b}`];
  return fc.constantFrom(a, `(?>${a})${b}`, `(?=(${a}))\\1${b}`, ...guarded);
});

test("Backtracker finds the same groups if it pauses at every step", () => {
  const property = fc.property(patterns, patternTexts, (pattern, text) => {
    fc.pre(!exceedsBacktrackLimit(pattern, text));
    const program = compileRegexProgram(pattern, "backtracking");
    const subject = regexSubject(text);
    const steps = new Backtracker(program, subject).find(0);
    let step;
    do {
      subject.sliceEnd = subject.steps + 1;
      step = steps.next();
      // Each pause may cost a step, which must not bring the search to its limit.
      fc.pre(subject.steps < 100_000);
    } while (step.done !== true);
    assert.deepEqual(
      step.value,
      runWithinWorkBudget(new Backtracker(program, regexSubject(text)).find(0)),
    );
  });
  fc.assert(property, { numRuns: rounds(500, 50_000) });
});
