/** Drives an execution from a claim until the run ends, or has only waiting steps left. */
import { formatRunLabel } from "../../models/events/runs/run-errors.ts";
import type { FunctionOutcome, WorkflowExecution } from "./execution.ts";
import { waitForLostSteps } from "./lost-steps.ts";
import { encodeInput } from "./run-inputs.ts";
import type { SaveOptions } from "./run-session.ts";
import { encodeResult } from "./step-attempt.ts";
import type { StepAttempt } from "./step-attempt.ts";
import { StepError } from "./step-error.ts";
import { undoRun } from "./undo-run.ts";
import { describeFailure, failIfCompensated } from "./run-failure.ts";
import { findUnreceivedWaits } from "./unused-signals.ts";

/** Rejects with the run's error once its failure is stored, so that onFailure or the log gets it. */
export async function executeDelivery(execution: WorkflowExecution): Promise<void> {
  const { session, runner } = execution;
  const { signal } = session.event;
  let lost: readonly StepAttempt[] = [];
  const abandon = (): void => {
    lost = [...runner.active.values()];
    runner.abandon(signal.reason);
  };
  signal.addEventListener("abort", abandon);
  try {
    if (!(await runForward(execution)) && !(await undoRun(execution))) return;
    const { outcome } = execution;
    if (session.stop?.state !== "failed") return;
    throw outcome !== undefined && "error" in outcome
      ? outcome.error
      : new Error(session.stop.error);
  } finally {
    signal.removeEventListener("abort", abandon);
    runner.abandon(signal.reason);
    if (lost.length > 0) await waitForLostSteps(session, lost);
  }
}

/** Returns true once the delivery has ended, or false if the run must be undone. */
async function runForward(execution: WorkflowExecution): Promise<boolean> {
  const { session, runner } = execution;
  let isReplayChecked = false;
  // The undo needs the replay too, which requests the steps with their undo functions.
  if (execution.canProceed) await execution.proceed();
  while (session.stop === undefined) {
    if (execution.canProceed) await execution.proceed();
    session.event.signal.throwIfAborted();
    if (await runner.collect()) continue;
    failIfCompensated(execution);
    const { outcome, plans } = execution;
    if (!isReplayChecked && (outcome !== undefined || execution.newSteps > 0)) {
      isReplayChecked = true;
      // A function that has failed has skipped nothing.
      if (outcome === undefined || !("error" in outcome)) warnOfSkippedWait(execution);
    }
    // After a step fails, let parallel steps finish, so that a retry does not repeat them.
    if (outcome !== undefined && !(runner.active.size > 0 && isStepFailure(outcome))) {
      if (await session.save(await lastRequest(execution, outcome))) return true;
      continue;
    }
    const mayAdvance = outcome === undefined && !session.worker.isClosing();
    if ((mayAdvance && (await runner.advance())) || execution.canProceed) continue;
    if (runner.active.size > 0 || plans.size === 0) await runner.wait(mayAdvance);
    else {
      execution.isSuspended = true;
      if (await runner.suspend()) return true;
      execution.isSuspended = false;
    }
  }
  return false;
}

async function lastRequest(
  execution: WorkflowExecution,
  outcome: FunctionOutcome,
): Promise<SaveOptions> {
  const { workflow } = execution.session.worker;
  try {
    if ("error" in outcome) throw outcome.error;
    if ("restart" in outcome) {
      const restart = await encodeInput(workflow, outcome.restart);
      return { restart, unreceived: await findUnreceivedWaits(execution) };
    }
    const field = `Result of workflow ${workflow.name}`;
    return { end: { result: encodeResult(field, outcome.value, workflow.keepTypes) } };
  } catch (error) {
    execution.outcome = { error };
    const mustUndo = execution.history.hasUndo || execution.undoable.size > 0;
    return { failure: await describeFailure(execution, error), end: mustUndo ? undefined : {} };
  }
}

function isStepFailure(outcome: FunctionOutcome): boolean {
  return "error" in outcome && outcome.error instanceof StepError;
}

/** Without versions, a worker cannot know whether the wait is new or was removed on purpose. */
function warnOfSkippedWait({ session, history, requested }: WorkflowExecution): void {
  const { workflow, warnOnce } = session.worker;
  if ((workflow.version ?? 0) > 0) return;
  for (const name of history.open) {
    if (requested.has(name) || history.get(name).state !== "waiting") continue;
    const fact = `${formatRunLabel(session.run)} is waiting in step "${name}", which this worker's code skips`;
    warnOnce("skipped", `${fact}: give the newer code a higher version in defineWorkflow()`);
  }
}
