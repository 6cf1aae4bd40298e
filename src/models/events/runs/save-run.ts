/**
 * Stores what a worker has done. Each write requires the revision of the previous one, so of two
 * workers that both believe they have the run, only one commits a step.
 */
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { unknownDeliveryError } from "../deliveries/delivery-errors.ts";
import { applyDraftedSteps } from "./drafted-steps.ts";
import { continueAfterUndo, finishRun } from "./end-run.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { deleteOldOutput } from "./output-streams.ts";
import { cancelChildren, keepEarlierChildren, startChild } from "./run-children.ts";
import { runTakenError } from "./run-errors.ts";
import {
  addSignal,
  endWaits,
  forgetOldSignalIds,
  hasInboxEntryFor,
  returnSignal,
} from "./run-inbox.ts";
import { deleteRows } from "./run-keys.ts";
import type {
  RunFailure,
  RunInput,
  SaveRunReply,
  SaveRunRequest,
} from "../run-data/run-requests.ts";
import { scheduleRun } from "./run-scheduling.ts";
import { changeStep, findStep, markForRetry } from "./run-steps.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { StepRow } from "../run-data/run-types.ts";
import { setInput } from "./start-run.ts";
import { markCounted, takeKeySlot } from "./key-slots.ts";
import { isOlderThanCode, requireNewestCode } from "./deployment.ts";

export function saveRun(
  op: RunOperation,
  request: SaveRunRequest,
  isDeferred = false,
): SaveRunReply {
  const run = ownedRun(op, request);
  const { row } = run;
  const { steps = [], documentSignals = [], failure, prepared } = request;
  // The run was cancelled, and the worker learns that from this reply. Results are still stored,
  // so that they can be undone, but nothing new begins or commits.
  const isInterrupted = row.stop !== undefined && request.isUndoing !== true;
  if (isInterrupted && isDeferred) throw runTakenError(run);
  for (const signal of documentSignals) {
    addSignal(run, signal);
    row.documentSignals = (row.documentSignals ?? 0) + 1;
  }
  for (const change of steps.slice(applyDraftedSteps(run))) {
    if (isInterrupted && change.start !== undefined) continue;
    if (change.kind === "undo" && row.hasUndo !== true) beginAddedUndo(run);
    startChild(run, change, changeStep(run, change));
  }
  if (failure !== undefined && row.stop === undefined) {
    recordFailure(run, failure);
    // Children must not go on to ship what the undo is refunding. A retry continues them.
    if (row.hasUndo === true && row.hasChildren === true) cancelChildren(run);
  }
  const waits = row.stop === undefined ? openWaits(run, request.waits) : undefined;
  const ended = waits === undefined || isDeferred ? [] : endWaits(run, waits);
  const isSettled = !isInterrupted && ended.length === 0 && conclude(run, request, waits);
  // The worker has had the chance to give the run a key.
  if (isSettled) markCounted(run);
  const changes = steps.length + ended.length + documentSignals.length;
  if (changes > 0 || isSettled || failure || prepared) row.revision++;
  return { now: op.now, revision: row.revision, isSettled, ended, stop: row.stop };
}

/** Records that newer code is undoing a step that had no undo function when it ran. */
function beginAddedUndo(run: OpenRun): void {
  const { row } = run;
  row.hasUndo = true;
  if (row.stop?.state === "failed" && row.hasChildren === true) cancelChildren(run);
}

function ownedRun(op: RunOperation, request: SaveRunRequest): OpenRun {
  const { topic, deliveryId, wait, end, restart, prepared } = request;
  // A step is stored even if the delivery has timed out, as long as nobody else has the run.
  const needsDelivery = request.id === undefined || (wait ?? end ?? restart ?? prepared);
  const delivered = needsDelivery ? op.deps.events.delivered(op.topic, deliveryId) : undefined;
  const id = request.id ?? delivered?.id;
  if (id === undefined) throw unknownDeliveryError();
  const run = op.find(id);
  if (run?.row.revision !== request.revision || !isRunUnfinished(run.row)) {
    throw runTakenError({ topic, id });
  }
  if (delivered?.id === id) run.deliveryId = deliveryId;
  return run;
}

function openWaits(run: OpenRun, names: readonly string[] | undefined): StepRow[] | undefined {
  if (names === undefined) return undefined;
  return [...new Set(names)].flatMap((name) => {
    const step = findStep(run.tx, run.keys, name);
    if (step?.kind !== "sleep" && step?.kind !== "signal") {
      throw invalidArgumentError("waits", name, "the name of a sleep or of a wait for signals");
    }
    return step.sequence === undefined ? [step] : [];
  });
}

function recordFailure(run: OpenRun, { retrySteps, ...failure }: RunFailure): void {
  const { row, tx, keys } = run;
  row.stop = { state: "failed", ...failure };
  row.deadline = undefined;
  const steps = retrySteps?.map((name) => findStep(tx, keys, name)) ?? [
    run.read<StepRow>(keys.numbered("step", Math.max(0, row.steps - 1))),
  ];
  for (const step of steps) if (step?.state === "failed") markForRetry(run, step.name);
}

/** Returns whether the request has ended the delivery. */
function conclude(run: OpenRun, request: SaveRunRequest, waits: StepRow[] | undefined): boolean {
  const { row } = run;
  const { prepared, wait, end, restart } = request;
  if (prepared !== undefined && prepare(run, prepared)) return true;
  if (end !== undefined && leavesUndoToNewerCode(run)) scheduleRun(run, run.op.now);
  else if (end !== undefined) {
    if (row.stop !== undefined) row.undoError = end.undoError;
    if (!continueAfterUndo(run)) finishRun(run, row.stop === undefined ? end.result : undefined);
  } else if (restart !== undefined && row.stop === undefined) {
    for (const step of new Set(request.unreceived)) returnSignal(run, step);
    restartRun(run, restart);
  } else if (wait !== undefined) suspend(run, waits, wait.at);
  else return false;
  return true;
}

/** A run that an older worker has stopped ends on a newer one, which may have more to undo. */
function leavesUndoToNewerCode(run: OpenRun): boolean {
  const { stop, documentSignals } = run.row;
  if (stop === undefined || stop.needsForce === true || stop.skipsUndo === true) return false;
  return documentSignals === undefined && isOlderThanCode(run) && requireNewestCode(run);
}

/** Stores the parsed input. A run that gets its key is queued again, so that its limits apply. */
function prepare(run: OpenRun, input: RunInput): boolean {
  const { row } = run;
  const { key } = row;
  setInput(run, input);
  if (row.key === key) return false;
  row.hasBegun = row.steps > 0;
  // A new limit may have counted the run as begun while a worker was only deriving its key.
  if (!row.hasBegun) row.beganBeforeLimit = undefined;
  row.claims = 0;
  // A stopping run never waits for a slot, but it keeps new runs out if it began before the limit.
  const needsNoSlot = row.stop !== undefined && row.beganBeforeLimit !== true;
  scheduleRun(run, needsNoSlot || takeKeySlot(run) ? run.op.now : Infinity);
  return true;
}

function suspend(run: OpenRun, waits: readonly StepRow[] | undefined, retryAt = Infinity): void {
  const { row, op } = run;
  const steps = waits ?? [];
  const at = steps.reduce((first, { until = Infinity }) => Math.min(first, until), retryAt);
  row.claims = 0;
  row.awaited = [...new Set(steps.flatMap(({ signals = [] }) => signals))];
  scheduleRun(run, waits !== undefined && hasInboxEntryFor(run, steps) ? op.now : at);
}

/** Begins a new history. The unread signals, the key and the deadline stay. */
function restartRun(run: OpenRun, input: RunInput): void {
  const { row, tx, keys, op } = run;
  const hasChildren = row.hasChildren === true && keepEarlierChildren(run);
  deleteRows(tx, keys.part("step"), keys.part("unreadSignal"));
  if (row.hasChildren === true) deleteRows(tx, keys.part("deadChild"));
  forgetOldSignalIds(run);
  deleteOldOutput(run);
  setInput(run, input);
  row.historyId = row.epoch = ++row.revision;
  row.generation++;
  row.steps = row.sequence = row.claims = 0;
  row.firstVersion = row.hasUndo = row.mustReach = undefined;
  row.hasChildren = hasChildren || undefined;
  scheduleRun(run, op.now);
}
