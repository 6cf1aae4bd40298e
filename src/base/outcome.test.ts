import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "./errors.ts";
import { isPartlyApplied, movedError, notRunError, outcomeOf } from "./outcome.ts";
import { partlyApplied, unknownOutcomeError } from "./outcome.ts";

for (const [error, outcome, afterSteps, isMarked] of [
  [notRunError("Shard is down"), "not run", "done", true],
  [movedError("Bucket has moved"), "moved", "done", true],
  [unknownOutcomeError("Reply was lost"), "unknown", "unknown", false],
  [new CronosError("FENCED", "Another node leads"), "done", "done", true],
  [new CronosError("ALREADY_EXISTS", "Duplicate key"), "done", "done", false],
] as const) {
  test(`"${error.message}" is ${outcome}, and ${afterSteps} after committed steps`, () => {
    assert.equal(outcomeOf(error), outcome);
    assert.equal(outcomeOf(partlyApplied(error)), afterSteps);
    assert.equal(isPartlyApplied(partlyApplied(error)), isMarked);
  });
}
