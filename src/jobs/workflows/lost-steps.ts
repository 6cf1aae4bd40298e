/**
 * Keeps a worker that has lost a run, for example to a seek, from responding while a step with an
 * undo function is still executing. The server holds the run back until the response, so that the
 * step's effect cannot follow its undo.
 */
import { isCronosError } from "../../base/errors.ts";
import { isRunUnfinished } from "../../models/events/run-data/run-types.ts";
import type { RunSession } from "./run-session.ts";
import type { StepAttempt } from "./step-attempt.ts";
import { RUNNING_STEP_MS_MAX } from "./undo-run.ts";

const CHECK_MS = 1000;

/** Stops waiting once no undo can follow, because the wait takes one of the worker's slots. */
export async function waitForLostSteps(
  session: RunSession,
  lost: readonly StepAttempt[],
): Promise<void> {
  const calls = lost.flatMap(({ plan, call }) => (plan.options.undo && call ? [call] : []));
  if (calls.length === 0) return;
  const ended = Promise.allSettled(calls).then(() => false);
  for (let ms = 0; ms < RUNNING_STEP_MS_MAX; ms += CHECK_MS) {
    if (!(await Promise.race([ended, mayBeUndone(session)]))) return;
    let elapse: (isBusy: boolean) => void = () => {};
    const elapsed = new Promise<boolean>((resolve) => (elapse = resolve));
    const timer = session.worker.after(CHECK_MS, () => elapse(true));
    const isBusy = await Promise.race([ended, elapsed]);
    timer.cancel();
    if (!isBusy) return;
  }
}

async function mayBeUndone({ worker, run }: RunSession): Promise<boolean> {
  try {
    const found = await worker.store.data().events.getRun(run);
    return found !== undefined && isRunUnfinished(found);
  } catch (error) {
    return !isCronosError(error, "CLOSED");
  }
}
