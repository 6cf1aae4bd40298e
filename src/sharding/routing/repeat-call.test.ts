import assert from "node:assert/strict";
import { test } from "node:test";
import { movedError, partlyAppliedError, unknownOutcomeError } from "../../base/outcome.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { repeatCall } from "./repeat-call.ts";
import { outdatedSlotMapError } from "./routes.ts";

test("repeatCall() repeats a write only if its data has moved, and a read also if it was lost", async () => {
  for (const [error, isRead, expected] of [
    [movedError("moved"), false, 2],
    [outdatedSlotMapError(), false, 2],
    [partlyAppliedError(movedError("moved")), false, 1],
    [unknownOutcomeError("lost"), false, 1],
    [unknownOutcomeError("lost"), true, 2],
    [new Error("failed"), true, 1],
  ] as const) {
    const deps = { clock: new SimulatedClock(), links: { isClosed: false } };
    let attempts = 0;
    const attempt = () => (++attempts === 1 ? Promise.reject(error) : undefined);
    const call = repeatCall(deps, attempt, { isRead, afterMove: () => true });
    await Promise.allSettled([call, deps.clock.advance(100)]);
    assert.equal(attempts, expected);
  }
});
