import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "./errors.ts";
import {
  awaitAllWrites,
  isPartlyApplied,
  movedError,
  notRunError,
  outcomeOfFailedCall,
  partlyAppliedError,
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
    assert.equal(outcomeOfFailedCall(error), outcome);
    assert.equal(outcomeOfFailedCall(partlyAppliedError(error)), afterSteps);
    assert.equal(isPartlyApplied(partlyAppliedError(error)), isMarked);
  });
}

test("awaitAllWrites() reports a refusal only if every write was refused", async () => {
  const refused = () => Promise.reject(notRunError("Shard is down"));
  assert.deepEqual(await awaitAllWrites([1, Promise.resolve(2)]), [1, 2]);
  await assert.rejects(awaitAllWrites([refused(), refused()]), wasNotRun);
  await assert.rejects(awaitAllWrites([refused(), 2]), isPartlyApplied);
  const invalid = (details = {}) =>
    Promise.reject(new CronosError("INVALID_ARGUMENT", "Not a number", { details }));
  await assert.rejects(
    awaitAllWrites([invalid(), invalid({ isPartlyApplied: true })]),
    isPartlyApplied,
  );
  const lost = Promise.reject(unknownOutcomeError("Reply was lost"));
  await assert.rejects(awaitAllWrites([refused(), lost]), /Reply was lost/);
});
