/** Stores the steps of a run. A step that has ended changes only by an undo or a retry. */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { readKeyText } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { decodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import { emptyValue } from "./open-run.ts";
import type { OpenRun } from "./open-run.ts";
import { deleteRows, RowBudget, rowsUnder } from "./run-keys.ts";
import type { RunDataKeys, RunDataPart } from "./run-keys.ts";
import type { StepChange } from "../run-data/run-requests.ts";
import type { StepRow } from "../run-data/run-types.ts";

const ATTEMPTS_KEPT = 5;

/** What storing a step needs of a run. Its rows may also be in a draft (drafted-steps.ts). */
export interface RunWithSteps extends Pick<OpenRun, "row" | "keys" | "write"> {
  readonly tx: ReadView & Pick<OpenRun["tx"], "put">;
  readonly op: { readonly now: number };
}

export function findStep(view: ReadView, keys: RunDataKeys, name: string): StepRow | undefined {
  const index = readJsonRow<number>(view, keys.named("stepName", name));
  return index === undefined ? undefined : readJsonRow(view, keys.numbered("step", index));
}

/** Returns a page of the steps, starting at the index `from`. */
export function readSteps(
  view: ReadView,
  keys: RunDataKeys,
  { from, limit }: { from: number; limit?: number | undefined },
): StepRow[] {
  const budget = new RowBudget(limit);
  const steps: StepRow[] = [];
  const end = prefixUpperBound(keys.part("step"));
  for (const [, value] of view.range(keys.numbered("step", from), end)) {
    steps.push(decodeJsonRowValue(value));
    budget.spend(value.length);
    if (budget.isSpent) break;
  }
  return steps;
}

/** Writes a step. A new step has the index `run.row.steps`. */
export function putStep(run: RunWithSteps, step: StepRow): StepRow {
  const { row, keys } = run;
  if (step.index === row.steps) run.write(keys.named("stepName", step.name), row.steps++);
  row.sequence = Math.max(row.sequence, step.sequence ?? 0);
  run.write(keys.numbered("step", step.index), step);
  return step;
}

export function endStep(run: RunWithSteps, step: StepRow): StepRow {
  run.row.claims = 0;
  return putStep(run, { ...step, finishedAt: run.op.now, sequence: run.row.sequence + 1 });
}

/** Applies a worker's change, and returns the step as it was before. */
export function changeStep(run: RunWithSteps, change: StepChange): StepRow | undefined {
  const before = findStep(run.tx, run.keys, change.name);
  if (before?.sequence !== undefined) {
    throw new CronosError("ALREADY_EXISTS", `Step "${change.name}" has already ended`);
  }
  const step = changedStep(run, change, before);
  if (before === undefined && run.row.stop === undefined) run.row.mustReach = undefined;
  if (step.hasUndo === true) run.row.hasUndo = true;
  if (step.state === "running" || step.state === "waiting") putStep(run, step);
  else endStep(run, step);
  if (step.undoes !== undefined && step.state === "done") markUndone(run, step.undoes);
  if (run.row.stop !== undefined && step.state === "failed") markForRetry(run, step.name);
  return before;
}

function changedStep(run: RunWithSteps, change: StepChange, before: StepRow | undefined): StepRow {
  const { name, kind, state, until, signals, result, hasUndo, undoes, failure, start } = change;
  const { now } = run.op;
  let { failures = 0, attempts } = before ?? {};
  if (failure !== undefined && change.isPostponed !== true) {
    const attempt = { attempt: ++failures, at: now, error: failure.error };
    attempts = [...(attempts ?? []), attempt].slice(-ATTEMPTS_KEPT);
  }
  // A sleep or timeout that has begun keeps its end.
  const hasBegunWait = before !== undefined && (kind === "sleep" || kind === "signal");
  return {
    index: before?.index ?? run.row.steps,
    name,
    kind,
    state,
    startedAt: before?.startedAt ?? change.startedAt ?? now,
    failures,
    failure: state === "done" ? undefined : (failure ?? before?.failure),
    attempts,
    until: hasBegunWait ? before.until : until,
    signals,
    child: before?.child ?? (start && { topic: start.topic, id: start.id }),
    result,
    hasUndo,
    undoes,
    hasChildDied: state === "running" ? before?.hasChildDied : undefined,
    isForced: state === "running" ? before?.isForced : undefined,
    round: before?.round,
    firstSequence: before?.firstSequence,
    undoneResult: state === "done" ? undefined : before?.undoneResult,
  };
}

function markUndone(run: RunWithSteps, name: string): void {
  const step = findStep(run.tx, run.keys, name);
  if (step?.state !== "done" || step.isUndone === true) {
    throw new CronosError("INVALID_ARGUMENT", `Step "${name}" cannot be undone: it is not done`);
  }
  putStep(run, { ...step, isUndone: true });
  markForRetry(run, name);
}

/** Records that a retry of the run repeats this step. */
export function markForRetry(run: RunWithSteps, name: string): void {
  run.tx.put(run.keys.named("retryStep", name), emptyValue);
}

/** Returns the step names in the keys of a part. */
export function stepNamesIn(run: OpenRun, part: RunDataPart): string[] {
  const prefix = run.keys.part(part);
  return Array.from(rowsUnder(run.tx, prefix), ([key]) => readKeyText(key, prefix.length).text);
}

/** Makes a step run again when the function next requests it. */
export function reopenStep(run: RunWithSteps, step: StepRow, isForced?: true): void {
  const { index, name, kind, attempts, child, hasChildDied, undoes } = step;
  const round = step.isUndone === true ? (step.round ?? 0) + 1 : step.round;
  const firstSequence = step.firstSequence ?? (step.isUndone === true ? step.sequence : undefined);
  const fresh = { state: "running", startedAt: run.op.now, failures: 0, isForced } as const;
  putStep(run, {
    index,
    name,
    kind,
    ...fresh,
    attempts,
    child,
    hasChildDied,
    undoes,
    round,
    firstSequence,
    undoneResult: step.isUndone === true ? step.result : step.undoneResult,
  });
}

/** Reopens the steps that markForRetry() has recorded, or only the undo steps among them. */
export function reopenMarkedSteps(run: OpenRun, which: "all" | "forced" | "undo"): void {
  for (const name of stepNamesIn(run, "retryStep")) {
    const step = must(findStep(run.tx, run.keys, name));
    const isPending = step.state === "failed" || step.isUndone === true;
    if (!isPending || (which === "undo" && step.kind !== "undo")) continue;
    reopenStep(run, step, which === "forced" || undefined);
  }
  if (which !== "undo") deleteRows(run.tx, run.keys.part("retryStep"));
}
