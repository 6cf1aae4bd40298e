import assert from "node:assert/strict";
import { test } from "node:test";
import { INDEFINITE_DUE_TIME } from "../../../src/models/events/messages/schedule-time.ts";
import type { WorkflowRun, WorkflowStep } from "../../api/schemas.ts";
import { formatRelativeTime, isHeldDueTime, formatShortTime } from "../../text/times.ts";
import { describeStepState } from "./run-state.ts";

test("describeStepState() says what a step waits for, unless its run has ended", () => {
  const history = { createdAt: 0, input: null, steps: [], signals: [] };
  const run: WorkflowRun = { workflow: "w", id: "a", state: "waiting", ...history };
  const step = { name: "s", kind: "signal", state: "waiting", startedAt: 0, failures: 0 } as const;
  const cases: readonly (readonly [WorkflowStep, string])[] = [
    [step, "waiting for a signal"],
    [{ ...step, state: "done", signals: ["a", "b"], signal: "b" }, "received b"],
    [{ ...step, kind: "job" }, "waiting for the job"],
    [{ ...step, kind: "step", state: "done", undone: true }, "undone"],
    [{ ...step, state: "done" }, "timed out"],
    [{ ...step, state: "done", result: null }, "received"],
    [{ ...step, kind: "sleep", until: 60_000 }, "wakes in 1 min"],
    [{ ...step, kind: "sleep", until: 0 }, "waiting for a worker"],
    [{ ...step, kind: "step", failures: 2, until: 5000 }, "attempt 3 in 5 s"],
  ];
  for (const [each, text] of cases) assert.equal(describeStepState(run, each, 0), text);
  assert.equal(describeStepState({ ...run, state: "cancelled" }, step, 0), "not finished");
});

test("times from the server's INDEFINITE_DUE_TIME on are shown as held", () => {
  assert.deepEqual(
    [formatShortTime(INDEFINITE_DUE_TIME, 0), formatRelativeTime(INDEFINITE_DUE_TIME + 1, 0)],
    ["held", "held"],
  );
  assert.equal(isHeldDueTime(INDEFINITE_DUE_TIME - 1), false);
});
