/** Calls a workflow's function only to learn which steps it requests. No step runs. */
import { PermanentError } from "../../base/permanent-error.ts";
import { WorkflowExecution } from "./execution.ts";
import { RunHistory } from "./run-history.ts";
import type { KnownStep } from "./run-history.ts";
import { readInput } from "./run-inputs.ts";
import { RunSession } from "./run-session.ts";
import { decodeValue } from "./stored-values.ts";

const SKIPPED_ROUNDS_MAX = 100;

/** Replays the run as if the given steps had not ended. */
export async function replayWithout(
  execution: WorkflowExecution,
  steps: readonly string[],
): Promise<WorkflowExecution> {
  const { worker, event } = execution.session;
  const claimed = { ...execution.firstClaim, stop: { state: "failed" } } as const;
  const history = new RunHistory(claimed);
  const withheld = new Set(steps);
  const all = Array.from(execution.history.steps.values(), beforeRepetition);
  history.load(all.filter(({ name }) => !withheld.has(name)));
  const replay = new WorkflowExecution(new RunSession(worker, { event, claimed, history }));
  // A schema that was added after the run began may refuse its input, but not prevent its undo.
  const unchecked = () => ({ value: decodeValue(claimed.input ?? "null") });
  replay.begin((await readInput(worker.workflow, claimed).catch(unchecked)).value);
  await replay.proceed();
  return replay;
}

/**
 * Replays the run until it has requested the `wanted` steps. A deployment may have added steps before
 * them, which never ran or have failed since. Those are skipped, and their results throw when used.
 */
export async function replayUpTo(
  execution: WorkflowExecution,
  wanted: readonly string[],
): Promise<WorkflowExecution> {
  const { history } = execution;
  const last = wanted.reduce((max, name) => Math.max(max, history.get(name).sequence ?? 0), 0);
  const failed = Array.from(history.steps.values(), beforeRepetition).filter(
    ({ state, sequence = 0 }) => state === "failed" && sequence > last,
  );
  const replay = await replayWithout(
    execution,
    failed.map(({ name }) => name),
  );
  for (let round = 0; round < SKIPPED_ROUNDS_MAX && replay.outcome === undefined; round++) {
    if (wanted.every((name) => replay.requested.has(name))) break;
    await replay.skipOpenSteps(missingResult);
  }
  return replay;
}

/** An undone step that a retry has not finished again gives its old result, as later steps saw it. */
function beforeRepetition(step: KnownStep): KnownStep {
  const { state, firstSequence, undoneResult } = step;
  if (state === "done" || firstSequence === undefined) return step;
  return { ...step, state: "done", result: undoneResult, sequence: firstSequence };
}

function missingResult(step: string): unknown {
  const refuse = (): never => {
    throw new PermanentError(`Step "${step}" has no result in this run`);
  };
  const get = (_: object, name: PropertyKey) => (name === "then" ? undefined : refuse());
  return new Proxy({}, { get, has: refuse, ownKeys: refuse });
}
