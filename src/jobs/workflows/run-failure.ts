/**
 * Decides what a retry of a failed run repeats, and whether it is safe. It is not if a catch or
 * finally block has run steps: the retry would ship what that block has refunded.
 */
import { readUnvalidatedField } from "../../engine/operations/operation.ts";
import { needsForceError } from "../../models/events/runs/run-errors.ts";
import type { RunFailure } from "../../models/events/run-data/run-requests.ts";
import type { WorkflowExecution } from "./execution.ts";
import { StepError, toStoredErrorFields } from "./step-error.ts";
import { replayWithout } from "./dry-replay.ts";

class CompensatedError extends Error {}

/**
 * A retry repeats the step whose error ended the run, and failed steps after which no step was
 * requested. The workflow's code handled the other failures, and must take the same path again.
 */
export async function describeFailure(
  execution: WorkflowExecution,
  error: unknown,
): Promise<RunFailure> {
  const { history, requested } = execution;
  const thrown = [error, readUnvalidatedField(error, "cause")].find(
    (each) => each instanceof StepError,
  );
  const steps = [...requested.keys()].flatMap((name) => history.steps.get(name) ?? []);
  const lastReceived = [...requested.values()].at(-1) ?? 0;
  const repeated = steps.filter(({ state, name, sequence = 0 }) => {
    return state === "failed" && (name === thrown?.step || sequence > lastReceived);
  });
  const retrySteps = repeated.map(({ name }) => name);
  const failedAt = repeated.reduce(
    (first, { sequence = 0 }) => Math.min(first, sequence),
    Infinity,
  );
  const effects = steps.filter(({ kind }) => kind !== "sleep" && kind !== "signal");
  const later = effects.filter(({ name }) => (requested.get(name) ?? 0) >= failedAt);
  // Steps that are requested even while the failed ones have not ended do not react to the failure.
  const { requested: reached } =
    later.length === 0 ? execution : await replayWithout(execution, retrySteps);
  return {
    ...toStoredErrorFields(error),
    retrySteps,
    needsForce: error instanceof CompensatedError || later.some(({ name }) => !reached.has(name)),
    lastStep:
      thrown === undefined ? effects.findLast(({ state }) => state === "done")?.name : undefined,
  };
}

/** Fails a retried run whose corrected code goes on without the last step before the failure. */
export function failIfCompensated(execution: WorkflowExecution): void {
  const { session, requested, outcome, newSteps } = execution;
  const { mustReach } = session.claimed;
  if (mustReach === undefined || requested.has(mustReach)) return;
  if (outcome === undefined ? newSteps === 0 : "error" in outcome) return;
  const text = `${needsForceError(session.run).message}. The code now skips step "${mustReach}"`;
  execution.outcome = { error: new CompensatedError(text) };
}
