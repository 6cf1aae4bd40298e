/** Stops, finishes, reopens and deletes runs. */
import { withoutUndefined } from "../../../base/without-undefined.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../messages/waiting-join.ts";
import type { OpenRun } from "./open-run.ts";
import { resumeChildren } from "./resume-children.ts";
import { cancelChildren } from "./run-children.ts";
import { disownedChildError, needsForceError } from "./run-errors.ts";
import { readTextRow } from "./run-keys.ts";
import { scheduleRun, settleDelivery } from "./run-scheduling.ts";
import { reopenMarkedSteps } from "./run-steps.ts";
import { isRunRetryable, isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow, RunStop } from "../run-data/run-types.ts";
import { setDeadline } from "./start-run.ts";
import { isOlderThanCode, mayNeedUndo, requireNewestCode } from "./deployment.ts";
import type { ReadRun } from "./deployment.ts";
import { releaseKeySlot, takeKeySlot } from "./key-slots.ts";

export const EXPIRY_CHECK_MS_MIN = 60_000;

/** Returns why the run has failed or was cancelled, and which steps were not undone. */
export function errorOfRun({ stop, undoError }: RunRow): string | undefined {
  if (undoError === undefined) return stop?.error;
  return `${stop?.error ?? "The run was cancelled"}. ${undoError}`;
}

/** Cancels a run and its children. If steps must be undone first, a worker finishes the run. */
export function cancelRun(run: OpenRun, stop: RunStop, isEventGone = false): void {
  const { row, op } = run;
  const isFinished = !isRunUnfinished(row);
  const mustUndo = cancelMustUndo(run);
  // Only a worker can record the end in the document of a run that 0.2.0 started. That
  // library cancels the document itself, together with the event.
  const hasDocument = row.documentSignals !== undefined && !isEventGone;
  row.stop = stop;
  row.resuming = undefined;
  row.deadline = row.copying = row.cancelChildrenAfter = row.retryAfterUndo = undefined;
  purgeDeadLetter(run);
  if (row.hasChildren === true) cancelChildren(run);
  if (!hasDocument && (!mustUndo || stop.skipsUndo === true)) {
    row.undoError = undefined;
    return finishRun(run);
  }
  // A worker that is executing the run keeps it, so that the results of its steps are not lost.
  // Without an undo step so far, it does not poll for the cancellation, and must lose the run.
  const isPolled = row.hasUndo === true || hasDocument;
  const isScheduled = row.state === "running" && !isEventGone && isPolled;
  if (mustUndo) requireNewestCode(run);
  if (isFinished) resumeRun(run, "undo");
  else if (!isPolled) row.revision++;
  if (typeof row.slot === "number") releaseKeySlot(run);
  if (!isScheduled) scheduleRun(run, op.now);
}

export function timeOutRun(run: OpenRun): void {
  cancelRun(run, { state: "cancelled", error: `The run took longer than ${run.row.timeoutMs} ms` });
}

export function cancelMustUndo(run: ReadRun): boolean {
  if (isRunUnfinished(run.row)) return mayNeedUndo(run);
  const { undoError, stop } = run.row;
  // A run that needs force has already reversed its steps by hand.
  return undoError !== undefined || (stop?.needsForce !== true && isOlderThanCode(run));
}

/**
 * Whether a cancellation only repeats the failed undo of a child. It then keeps the run's stop, so
 * that a retry of the parent can still continue the run.
 */
export function isRepairable({ stop, undoError, parent }: RunRow): boolean {
  return undoError !== undefined && parent !== undefined && stop?.isResumable === true;
}

/** Ends the run as its `stop` says, or else as completed. */
export function finishRun(run: OpenRun, result?: string): void {
  const { op, tx, keys } = run;
  markFinished(run);
  if (result !== undefined) tx.put(keys.part("result"), Buffer.from(result));
  if (!settleFinishedRun(run, result)) op.deps.events.cancel(tx, op.topic, run.id);
}

/** Does what finishRun() does, except for ending the run's event. */
export function markFinished(run: OpenRun): void {
  const { row, op } = run;
  row.state = row.undoError === undefined ? (row.stop?.state ?? "completed") : "failed";
  row.finishedAt = op.now;
  row.revision++;
  row.awaited = row.deadline = row.copying = row.refusals = row.retryAfterUndo = undefined;
  row.resuming = undefined;
  row.isKeptForParent = row.parent?.historyId === undefined ? undefined : true;
  planExpiry(run, op.now);
  releaseKeySlot(run);
  if (op.topic.jobs.hasBatches === true) reportEnd(run);
}

export function planExpiry({ row, retentionMs }: OpenRun, from: number): void {
  // A child checks once per retention time of its parent, so it sees when the parent has ended.
  const checkMs = Math.max(row.parent?.retentionMs ?? 0, EXPIRY_CHECK_MS_MIN);
  const delayMs = row.isKeptForParent === true ? checkMs : retentionMs;
  row.expiresAt = Math.min(from + delayMs, INDEFINITE_DUE_TIME);
}

/** Reports the finished run to the batch or the step that waits for it. */
export function reportEnd({ op, tx, id, row, keys }: OpenRun): void {
  const failedOrCancelled = row.state === "failed" ? "dead" : "cancelled";
  const state = row.state === "completed" ? "done" : failedOrCancelled;
  op.afterwards(() => {
    const texts = { result: readTextRow(tx, keys.part("result")), error: errorOfRun(row) };
    op.deps.reportEnd(tx, { topicId: op.topic.id, id }, { state, ...withoutUndefined(texts) });
  });
}

function settleFinishedRun(run: OpenRun, result: string | undefined): boolean {
  const { row, op, deliveryId } = run;
  if (row.state !== "failed") return settleDelivery(run, { result });
  const event =
    deliveryId === undefined ? undefined : op.deps.events.delivered(op.topic, deliveryId);
  row.deadLetter = event && { partition: event.partition, offset: event.offset };
  return settleDelivery(run, { error: errorOfRun(row) ?? "", stack: row.stop?.stack });
}

export function retryRun(run: OpenRun, force: boolean): boolean {
  const { row, op } = run;
  if (isRunUnfinished(row)) {
    // Moving or deleting the workers' group can skip the run's event.
    const event = op.deps.events.find(op.tx, op.topic, run.id);
    if (event !== undefined && event.end === undefined) return false;
  } else {
    if (!isRunRetryable(row)) return false;
    if (row.stop?.needsForce === true && !force) throw needsForceError(run);
    if (row.isDisowned === true && !force) throw disownedChildError(run);
    row.isDisowned = undefined;
    purgeDeadLetter(run);
    reopenRun(run, force);
    if (force) row.mustReach = undefined;
  }
  scheduleRun(run, op.now);
  return true;
}

/** Continues an undone run whose parent has been retried meanwhile. Returns false if it must end. */
export function continueAfterUndo(run: OpenRun): boolean {
  const { row, op } = run;
  const { stop, retryAfterUndo } = row;
  if (stop === undefined || retryAfterUndo === undefined || row.undoError !== undefined)
    return false;
  if (!isRunRetryable({ ...row, state: stop.state })) return false;
  if (stop.needsForce === true && !retryAfterUndo.force) return false;
  row.retryAfterUndo = undefined;
  reopenRun(run, retryAfterUndo.force);
  if (retryAfterUndo.force) row.mustReach = undefined;
  scheduleRun(run, op.now);
  return true;
}

/** Makes a failed run unfinished. If its cancellation failed, only the undo is repeated. */
export function reopenRun(run: OpenRun, force = false): void {
  const { row } = run;
  if (row.stop?.state === "cancelled" && row.state === "failed") return resumeRun(run, "undo");
  row.mustReach = row.stop?.lastStep;
  row.stop = row.cancelChildrenAfter = undefined;
  setDeadline(row, run.op.now);
  resumeRun(run, force ? "forced" : "all");
  return resumeChildren(run, force);
}

/** Makes a finished run unfinished, without changing its `stop`. */
export function resumeRun(run: OpenRun, steps: "all" | "forced" | "undo"): void {
  const { row } = run;
  reopenMarkedSteps(run, steps);
  row.state = "running";
  row.resumedAt = run.op.now;
  row.epoch = ++row.revision;
  row.claims = 0;
  row.finishedAt = row.expiresAt = row.undoError = row.deadLetter = undefined;
  if (steps !== "undo") return;
  // An undo never waits for a slot, but it keeps new runs of its key out.
  row.beganBeforeLimit = true;
  takeKeySlot(run);
}

/** Whether the dead letter of a failed run was redriven, and no worker has taken it yet. */
export function isRedriven({ row, op, id }: OpenRun): boolean {
  if (row.deadLetter === undefined) return false;
  const event = op.deps.events.find(op.tx, op.topic, id);
  return event !== undefined && event.end === undefined;
}

/** Deletes a finished run together with its dead letter, which nobody could redrive. */
export function deleteRun(run: OpenRun): void {
  purgeDeadLetter(run);
  run.op.remove(run);
}

/**
 * Whether a new join may take the run's id, as it may that of a cancelled job. A run that has begun
 * keeps its id, because a new one would repeat the idempotency keys of its steps.
 */
export function isCancelledJoin({ state, hasBegun, meta, startAt }: RunRow): boolean {
  // A join from events.startBatch() need not have the tag.
  const isJoin = meta?.[JOIN_JOB_BATCH_ID_TAG] !== undefined || startAt === INDEFINITE_DUE_TIME;
  return isJoin && state === "cancelled" && hasBegun !== true;
}

export function purgeDeadLetter({ row, op }: OpenRun): void {
  if (row.deadLetter !== undefined) op.deps.events.purgeDeadLetter(op.tx, op.topic, row.deadLetter);
  row.deadLetter = undefined;
}
