import assert from "node:assert/strict";
import { test } from "node:test";
import { CompiledAclRules } from "./rule-set.ts";

const get = { command: "get", categories: ["read"] };

function setOf(commands: string): CompiledAclRules {
  return new CompiledAclRules({ commands: commands.split(" "), keys: [], channels: [] });
}

test("CompiledAclRules.mayRun: a first-argument rule applies until a rule for the command follows", () => {
  const cases = [
    ["-@all +get|a", "A", true],
    ["-@all +get|a", "b", false],
    ["-@all +get|a", undefined, false],
    ["-@all +get|\xe4", "\xc4", false],
    ["+@all -@read +get|a +get|b -set", "a", true],
    ["-@all +get|a -@read", "a", false],
    ["-@all +getex|a", "a", false],
  ] as const;
  for (const [rules, firstArgument, isAllowed] of cases) {
    assert.equal(setOf(rules).mayRun({ ...get, firstArgument }), isAllowed, rules);
  }
});

test("CompiledAclRules.mayRun: the first key stands in for a missing first argument", () => {
  const set = setOf("-@all +get|a");
  const asked = ["a", "b", "a"].map((key) => {
    return set.mayRun({ ...get, uses: [{ key, reads: true, writes: false }] });
  });
  assert.deepEqual(asked, [true, false, true]);
});
