/**
 * Undoes the steps of a run that has failed or was cancelled, the last finished one first. Each
 * undo is a step of its own, so it is retried, and survives crashes.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { PermanentError } from "../../base/permanent-error.ts";
import type { WorkflowExecution } from "./execution.ts";
import type { FunctionPlan } from "./flow.ts";
import type { KnownStep } from "./run-history.ts";
import { undoStepName } from "./run-names.ts";
import { truncated } from "./step-error.ts";
import { decodeValue } from "./stored-values.ts";
import { hasBegunWithUndo } from "./run-history.ts";
import { replayUpTo } from "./dry-replay.ts";

/** How long a running step may take to return after its signal was aborted. */
export const RUNNING_STEP_MS_MAX = 60_000;
/** How long the function may await other promises before it reaches a step that must be undone. */
const REPLAY_MS_MAX = 5000;

/** Returns whether the run has ended. If not, it was suspended until the next attempt. */
export async function undoRun(execution: WorkflowExecution): Promise<boolean> {
  const { session, history } = execution;
  if (session.stop?.skipsUndo === true) return session.save({ end: {} });
  execution.plans.clear();
  const problems = await finishRunningSteps(execution);
  for (const name of [...history.open].filter((open) => hasBegunWithUndo(history.get(open)))) {
    // The step was interrupted, and its undo needs its result. It runs again with the same key.
    const plan = execution.undoable.get(name);
    if (plan !== undefined)
      execution.addPlan({ ...plan, options: { ...plan.options, attempts: 1 } });
    if (!(await runPlans(execution))) return false;
    if (history.get(name).state !== "done")
      problems.push(`Step "${name}" was interrupted, and not undone`);
  }
  for (const step of await stepsToUndo(execution)) {
    const plan = undoPlan(step, execution.undoable.get(step.name));
    if (history.steps.get(plan.name)?.sequence === undefined) execution.addPlan(plan);
    if (!(await runPlans(execution))) return false;
    const { state, failure } = history.get(plan.name);
    if (state === "failed") problems.push(`Step "${step.name}" was not undone: ${failure?.error}`);
  }
  const undoError = problems.length === 0 ? undefined : truncated(problems.join(". "), "error");
  await session.save({ end: { undoError } });
  if (undoError !== undefined) throw new Error(undoError);
  return true;
}

/**
 * Waits for the steps with undo functions that have begun, because they may have an effect. Returns
 * a message for each one that does not end.
 */
async function finishRunningSteps({ session, runner }: WorkflowExecution): Promise<string[]> {
  const reason = new CronosError("CLOSED", "The run has failed or was cancelled");
  const attempts = [...runner.active.values()];
  const awaited = attempts.filter(({ plan }) => plan.options.undo !== undefined);
  for (const attempt of attempts) if (!awaited.includes(attempt)) attempt.abandon(reason);
  for (const attempt of awaited) attempt.abort(reason);
  const timer = session.worker.after(RUNNING_STEP_MS_MAX, () => runner.abandon(reason));
  try {
    while (runner.active.size > 0) {
      session.event.signal.throwIfAborted();
      if (!(await runner.collect())) await runner.wait(false);
    }
  } finally {
    timer.cancel();
  }
  const hung = awaited.filter(({ isAbandoned }) => isAbandoned);
  return hung.map(({ plan }) => `Step "${plan.name}" was not undone: it did not end`);
}

async function stepsToUndo(execution: WorkflowExecution): Promise<KnownStep[]> {
  const { session, history, runner, requested, undoable } = execution;
  const done = [...history.steps.values()].filter(({ state, isCopy, isUndone }) => {
    return state === "done" && isCopy !== true && isUndone !== true;
  });
  const isMissing = ({ name, hasUndo }: KnownStep) =>
    hasUndo === true && !requested.has(name) && !undoable.has(name);
  // Newer code may have added an undo, which only a replay up to its step shows.
  const isOlderThanCode = session.claimed.version < (session.worker.workflow.version ?? 0);
  const mayHaveUndo = ({ name, kind }: KnownStep) =>
    isOlderThanCode && (kind === "step" || kind === "transact") && !requested.has(name);
  const missing = done
    .filter((step) => isMissing(step) || mayHaveUndo(step))
    .map(({ name }) => name);
  if (missing.length > 0) {
    const replay = await replayUpTo(execution, missing);
    for (const [name, plan] of replay.undoable) if (!undoable.has(name)) undoable.set(name, plan);
  }
  const end = session.now() + REPLAY_MS_MAX;
  while (execution.outcome === undefined && done.some(isMissing) && session.now() < end) {
    await (execution.canProceed ? execution.proceed() : runner.wait(false));
  }
  const steps = done.filter((step) => undoable.has(step.name) || isMissing(step));
  return steps.sort((a, b) => must(b.sequence) - must(a.sequence));
}

function undoPlan(
  { name, round, result }: KnownStep,
  plan: FunctionPlan | undefined,
): FunctionPlan {
  const { undo, ...options } = plan?.options ?? {};
  const run = async (context: never): Promise<void> => {
    if (undo === undefined)
      throw new PermanentError("The code does not reach it. Guard newer steps with flow.version");
    await undo(decodeValue(result) as never, context);
  };
  const isTransaction = plan?.isTransaction === true;
  return {
    kind: "undo",
    name: undoStepName(name, round),
    undoes: name,
    isTransaction,
    usesRunNamespace: plan?.isAtomic === true,
    options,
    run,
  };
}

/** Returns true when the planned steps have ended, or false if the run was suspended. */
async function runPlans({ session, runner, plans }: WorkflowExecution): Promise<boolean> {
  while (plans.size > 0) {
    session.event.signal.throwIfAborted();
    const mayAdvance = !session.worker.isClosing();
    if ((await runner.collect()) || (mayAdvance && (await runner.advance()))) continue;
    if (runner.active.size > 0) await runner.wait(mayAdvance);
    else if (await runner.suspend()) return false;
  }
  return true;
}
