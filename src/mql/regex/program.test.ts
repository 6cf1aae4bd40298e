import assert from "node:assert/strict";
import { test } from "node:test";
import { parsePattern } from "./parse-pattern.ts";
import { compileProgram } from "./program.ts";

test("compileProgram() gives up on repetitions that multiply", () => {
  for (const pattern of ["((ab){9999}){9999}", "(?:(?:(?:){9999}){9999}){9999}"]) {
    assert.equal(compileProgram(parsePattern(pattern, ""), "backtracking"), undefined, pattern);
  }
});

test("a repeated character is one instruction for backtracking", () => {
  assert.equal(compileProgram(parsePattern("a{60000}", ""), "backtracking")?.code.length, 2);
});
