import assert from "node:assert/strict";
import { test } from "node:test";
import { checkWorkflowName, errorFields, historyLimits } from "./run-record.ts";
import { StepError } from "./step-error.ts";

test("errorFields() bounds what a step throws, and keeps a step's own stack", () => {
  const { error, stack = "" } = errorFields(new Error("😀".repeat(10_000)));
  assert.ok(error.isWellFormed() && error.length <= historyLimits.errorCharacters);
  assert.ok(stack.isWellFormed() && stack.length <= historyLimits.stackCharacters);
  const fields = { error: 'Step "a" failed: No', stack: "there" };
  assert.deepEqual(errorFields(new StepError("a", "No", "there")), fields);
});

test("checkWorkflowName() rejects what no bucket can be named", () => {
  for (const name of ["", "a\0", "é".repeat(101), "\ud800", 5]) {
    assert.throws(() => checkWorkflowName(name), { code: "INVALID_ARGUMENT" });
  }
});
