import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "./errors.ts";
import {
  allApplied,
  isPartlyApplied,
  movedError,
  notRunError,
  outcomeOf,
  partlyApplied,
  unknownOutcomeError,
  wasNotRun,
} from "./outcome.ts";

for (const [error, outcome, afterSteps, isMarked] of [
  [notRunError("Shard is down"), "not run", "done", true],
  [movedError("Bucket has moved"), "moved", "done", true],
  [unknownOutcomeError("Reply was lost"), "unknown", "unknown", false],
  [new CronosError("FENCED", "Another node leads"), "done", "done", true],
  [new CronosError("TOO_LARGE", "Record is too large"), "done", "done", true],
  [new CronosError("ALREADY_EXISTS", "Duplicate key"), "done", "done", false],
] as const) {
  test(`"${error.message}" is ${outcome}, and ${afterSteps} after committed steps`, () => {
    assert.equal(outcomeOf(error), outcome);
    assert.equal(outcomeOf(partlyApplied(error)), afterSteps);
    assert.equal(isPartlyApplied(partlyApplied(error)), isMarked);
  });
}

test("allApplied() reports a refusal only if every write was refused", async () => {
  const refused = () => Promise.reject(notRunError("Shard is down"));
  assert.deepEqual(await allApplied([1, Promise.resolve(2)]), [1, 2]);
  await assert.rejects(allApplied([refused(), refused()]), wasNotRun);
  await assert.rejects(allApplied([refused(), 2]), isPartlyApplied);
  const lost = Promise.reject(unknownOutcomeError("Reply was lost"));
  await assert.rejects(allApplied([refused(), lost]), /Reply was lost/);
});
