import assert from "node:assert/strict";
import { test } from "node:test";
import { compileRegexProgram, regexSubject } from "../../../test/support/patterns.ts";
import { runWithinWorkBudget } from "../pauses.ts";
import { Dfa } from "./dfa.ts";

test("a long text costs no steps once the states are known", () => {
  const subject = regexSubject("word 12 wört ".repeat(10_000));
  const dfa = new Dfa(compileRegexProgram(String.raw`(\w+\s?)+\d{3}$`, "automaton"));
  assert.equal(runWithinWorkBudget(dfa.test(subject)), false);
  assert.ok(subject.steps < 2000, `${subject.steps} steps`);
});

test("the result is right when the states do not fit into the table", () => {
  const dfa = new Dfa(compileRegexProgram("1[01]{11}x", "automaton"));
  const noise = Array.from({ length: 600 }, (_, at) => (at * 7).toString(2)).join("");
  const found = ["1", "0"].map((bit) => {
    return runWithinWorkBudget(dfa.test(regexSubject(`${noise}${bit}${"0".repeat(11)}x`)));
  });
  assert.deepEqual(found, [true, false]);
});

test("the result is right when the characters do not fit into the columns", () => {
  const text = String.fromCodePoint(...Array.from({ length: 200 }, (_, at) => 0x4e00 + at));
  const dfa = new Dfa(compileRegexProgram(text, "automaton"));
  const wrong = `${text.slice(0, -1)}${text.at(-2)}`;
  const found = [text, wrong].map((each) => runWithinWorkBudget(dfa.test(regexSubject(each))));
  assert.deepEqual(found, [true, false]);
});
