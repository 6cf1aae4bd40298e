import assert from "node:assert/strict";
import { test } from "node:test";
import { checkWorkflowName } from "./run-names.ts";
import { StepError, storedCharactersMax, toStoredErrorFields } from "./step-error.ts";

test("toStoredErrorFields() truncates a step's error, and keeps the step's own stack", () => {
  const { error, stack = "" } = toStoredErrorFields(new Error("😀".repeat(10_000)));
  assert.ok(error.isWellFormed() && error.length <= storedCharactersMax.error);
  assert.ok(stack.isWellFormed() && stack.length <= storedCharactersMax.stack);
  const fields = { error: 'Step "a" failed: No', stack: "there" };
  assert.deepEqual(toStoredErrorFields(new StepError("a", "No", "there")), fields);
});

test("checkWorkflowName() rejects names that are invalid for a bucket", () => {
  for (const name of ["", "a\0", "é".repeat(101), "\ud800", 5]) {
    assert.throws(() => checkWorkflowName(name), { code: "INVALID_ARGUMENT" });
  }
});
