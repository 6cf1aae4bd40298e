/** Starts a run with a copy of another run's first steps. A long history is copied in pages. */
import { must } from "../../../base/assert.ts";
import { cancelRun } from "./end-run.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { forkDuringUndoError, unknownRunError, unknownStepError } from "./run-errors.ts";
import { readTextRow } from "./run-keys.ts";
import type { ForkRunRequest } from "../run-data/run-requests.ts";
import { scheduleRun } from "./run-scheduling.ts";
import { findStep, putStep, readSteps } from "./run-steps.ts";
import { createRun, firstDueTime, isRunIdTaken, publishFirstEvent } from "./start-run.ts";
import { addSignal } from "./run-inbox.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";

export function forkRun(op: RunOperation, request: ForkRunRequest): boolean {
  const { topic, newId: id, from } = request;
  const source = op.find(request.id);
  if (source === undefined || source.row.copying !== undefined) throw unknownRunError(request);
  const first = from === undefined ? { index: 0 } : findStep(op.tx, source.keys, from);
  if (first === undefined) throw unknownStepError(request, must(from));
  if (isRunIdTaken(op, id)) return false;
  // The copy would keep a charge that is being refunded.
  if (first.index > 0 && source.row.stop !== undefined && isRunUnfinished(source.row))
    throw forkDuringUndoError(request);
  const input = must(readTextRow(op.tx, source.keys.part("input")));
  const key = source.row.isKeyOutdated === true ? undefined : source.row.key;
  const run = createRun(op, { ...source.row, topic, id, input, key });
  run.row.version = Math.max(run.row.version, request.version ?? 0);
  run.row.forkOf = source.id;
  if (first.index > 0) {
    run.row.firstVersion = source.row.firstVersion;
    run.row.copying = { epoch: source.row.epoch, from: 0, to: first.index };
    copyPage(run, source);
  }
  publishFirstEvent(run);
  return true;
}

export function continueFork(run: OpenRun): void {
  const { row, op } = run;
  const source = op.find(must(row.forkOf));
  if (source?.row.epoch !== must(row.copying).epoch) {
    const error = `Run ${row.forkOf} expired or changed while its steps were being copied`;
    return cancelRun(run, { state: "cancelled", error });
  }
  copyPage(run, source);
  if (row.copying === undefined) scheduleRun(run, firstDueTime(run));
}

function copyPage(run: OpenRun, source: OpenRun): void {
  const { row, tx } = run;
  const copying = must(row.copying);
  const steps = readSteps(tx, source.keys, copying).slice(0, copying.to - copying.from);
  for (const step of steps) {
    // The fork runs those steps itself that a retry of the original run would.
    const isRepeated = tx.get(source.keys.named("retryStep", step.name)) !== undefined;
    if (step.sequence === undefined || step.kind === "undo" || isRepeated) continue;
    const { signal: name, signalId: id, result: data = "null", finishedAt: at = 0 } = step;
    if (name !== undefined) addSignal(run, { name, id, data, at }, true);
    const signalNumber = name === undefined ? undefined : row.signals;
    putStep(run, { ...step, index: row.steps, signalNumber, hasUndo: undefined, isCopy: true });
  }
  copying.from += steps.length;
  if (copying.from === copying.to) row.copying = undefined;
}
