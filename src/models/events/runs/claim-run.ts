/** Decides what the delivery of an event in a workflow's topic means, and hands out its run. */
import { unknownDeliveryError } from "../deliveries/delivery-errors.ts";
import type { DecodedEvent } from "../messages/stored-event.ts";
import type { BatchChildOutcome } from "../results/batch-rows.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import {
  cancelRun,
  errorOfRun,
  finishRun,
  markFinished,
  reopenRun,
  reportEnd,
  resumeRun,
  timeOutRun,
} from "./end-run.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import type { EventPosition } from "./run-dependencies.ts";
import { needsForceError, unknownRunError } from "./run-errors.ts";
import { readTextRow } from "./run-keys.ts";
import type { ClaimedRun, ClaimRunReply, ClaimRunRequest } from "../run-data/run-requests.ts";
import { countRefusal, eventOfRun, scheduleRun, settleDelivery } from "./run-scheduling.ts";
import { readSteps } from "./run-steps.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { RunRow, RunStop } from "../run-data/run-types.ts";
import {
  applySettings,
  createRunOfEvent,
  requestOfEvent,
  versionOfStartEvent,
} from "./start-run.ts";
import { mayNeedUndo, readDeployment, requireNewestCode } from "./deployment.ts";
import { releaseKeySlot, takeKeySlot } from "./key-slots.ts";

const CLAIMS_MAX = 20;
/** The pause before a run checks again whether the worker that has lost it is still busy. */
const LOST_STEP_CHECK_MS = { min: 20, max: 10_000 };
const settled = { status: "settled" } as const;

export function claimRun(op: RunOperation, request: ClaimRunRequest): ClaimRunReply {
  const event = op.deps.events.delivered(op.topic, request.deliveryId);
  if (event === undefined || event.id !== (request.id ?? event.id)) throw unknownDeliveryError();
  const run = op.find(event.id);
  if (run === undefined) {
    if (request.hasNoDocument !== true) return { status: "unknown", id: event.id };
    startFromEvent(op, event, request);
    return settled;
  }
  run.deliveryId = request.deliveryId;
  if (!isRunUnfinished(run.row) && !reopenIfRedriven(run, event)) {
    settleLateEvent(run, event);
    return settled;
  }
  if (!mayExecute(run, request)) return settled;
  return claim(run, request);
}

function startFromEvent(op: RunOperation, event: DecodedEvent, request: ClaimRunRequest): void {
  const { deliveryId } = request;
  if (versionOfStartEvent(event) === undefined) {
    // Without its history, the run would repeat every step.
    op.deps.events.settle(op.tx, deliveryId, { error: unknownRunError(event).message });
    return;
  }
  // An event that was rescheduled to a past time carries that time, but became due later.
  const stored = findStoredEvent(op.tx, op.topic.partition(event.partition), event.offset);
  const due = { ...event, at: Math.max(event.at, stored?.due ?? 0) };
  const run = createRunOfEvent(op, due, { ...request, ...requestOfEvent(event), at: op.now });
  applySettings(run, request);
  run.deliveryId = deliveryId;
  run.row.hasBegun = true;
  // Replace the plain event before any step runs. After a crash, a worker of 0.2.0 could receive
  // it and start the run again.
  scheduleRun(run, op.now);
}

function isDeadLetterOf({ row }: OpenRun, { partition, offset }: EventPosition): boolean {
  return row.deadLetter?.partition === partition && row.deadLetter.offset === offset;
}

function reopenIfRedriven(run: OpenRun, event: EventPosition): boolean {
  if (!isDeadLetterOf(run, event)) return false;
  if (run.row.stop?.needsForce !== true) reopenRun(run);
  // retry() of 0.2.0 has marked the document as running, so a worker must fail the run again.
  else if (run.row.documentSignals !== undefined) resumeRun(run, "undo");
  else return false;
  return true;
}

/** Ends a redrive that needs `force`, or a duplicate event of a finished run. */
function settleLateEvent(run: OpenRun, event: EventPosition): void {
  const { row, tx, keys, op } = run;
  if (isDeadLetterOf(run, event)) {
    const error = `${needsForceError(run).message}. ${errorOfRun(row)}`;
    settleDelivery(run, { error, stack: row.stop?.stack });
    return;
  }
  settleDelivery(run, { result: readTextRow(tx, keys.part("result")) });
  if (op.topic.jobs.hasBatches === true) reportEnd(run);
}

/** Returns whether this worker executes the run now. If not, the delivery is ended. */
function mayExecute(run: OpenRun, request: ClaimRunRequest): boolean {
  const { row, op } = run;
  row.awaited = undefined;
  if (row.isKeyOutdated === true) {
    releaseKeySlot(run);
    row.key = row.isKeyOutdated = undefined;
  }
  // Older code would execute the run without the key that the newest code limits.
  if (row.key === undefined && readDeployment(op)?.runsPerKey !== undefined) requireNewestCode(run);
  const isSkipped = request.skipsImported === true && row.documentSignals !== undefined;
  if ((request.version ?? 0) < row.version || isSkipped) {
    scheduleRun(run, countRefusal(run));
    row.state = "running";
    return false;
  }
  row.refusals = undefined;
  // Otherwise a step would be repeated and undone while its first execution may still take effect.
  const mayUndo = row.hasUndo === true && row.stop?.skipsUndo !== true;
  const lostMs = mayUndo ? op.deps.events.msSinceLost(op.topic, run.id) : undefined;
  if (lostMs !== undefined) {
    const { min, max } = LOST_STEP_CHECK_MS;
    scheduleRun(run, op.now + Math.min(max, Math.max(min, Math.ceil(lostMs / 2))));
    row.state = "running";
    return false;
  }
  // An operator, or a batch that has ended, may have made the event due early.
  row.startAt = Math.min(row.startAt, op.now);
  applySettings(run, request);
  // A run that gets its timeout from a worker may be overdue, and its timer would come too late.
  if (row.steps === 0 && row.stop === undefined && (row.deadline ?? Infinity) <= op.now) {
    timeOutRun(run);
    if (run.deliveryId === undefined) return false;
  }
  const isHeld = row.copying !== undefined || row.resuming !== undefined;
  if (isHeld || (row.stop === undefined && !takeKeySlot(run))) {
    scheduleRun(run, Infinity);
    return false;
  }
  return ++row.claims <= CLAIMS_MAX || stopInterruptedRun(run);
}

/** Fails a run that makes no progress. Returns whether the worker must still undo its steps. */
function stopInterruptedRun(run: OpenRun): boolean {
  const { row } = run;
  const cause = "its worker crashed or could not write to the database";
  const error = `was interrupted ${CLAIMS_MAX} times in a row: ${cause}`;
  if (row.stop !== undefined) row.undoError = `The undo ${error}`;
  else {
    row.stop = { state: "failed", error: `The run ${error}` };
    row.claims = 0;
    if (mayNeedUndo(run) || row.documentSignals !== undefined) return true;
  }
  finishRun(run);
  return false;
}

function claim({ row, tx, keys, op, id }: OpenRun, request: ClaimRunRequest): ClaimedRun {
  const { epoch, generation, isParsed, key, stop, documentSignals } = row;
  const from = (request.epoch ?? epoch) === epoch ? (request.after ?? 0) : 0;
  row.state = "running";
  row.hasBegun = true;
  row.firstVersion ??= row.version;
  // Ids are never reused, so a later namespace with this name gets other idempotency keys.
  if (request.namespaceName !== undefined)
    row.firstNamespace ??= `${request.namespaceName}~${op.topic.namespaceId}`;
  return {
    status: "claimed",
    id,
    now: op.now,
    revision: ++row.revision,
    epoch,
    generation,
    firstNamespace: row.firstNamespace,
    version: row.firstVersion,
    input: request.epoch === epoch ? undefined : readTextRow(tx, keys.part("input")),
    isParsed,
    key,
    steps: from < row.steps ? readSteps(tx, keys, { from }) : [],
    stepCount: row.steps,
    mustReach: row.mustReach,
    stop,
    documentSignals,
  };
}

export function stopOfCancelledEvent({ documentSignals }: RunRow): RunStop {
  const error = "The run has lost its event: retry() continues it";
  // For an imported run, this is how cancel() of 0.2.0 arrives, which is final.
  return { state: "cancelled", ...(documentSignals === undefined && { error, isResumable: true }) };
}

/**
 * Handles the end of a run's event that no workflow operation has caused. Returns false if the run
 * had already finished.
 */
export function eventOfRunEnded(run: OpenRun, event: EventPosition, end: BatchChildOutcome) {
  const { row, op } = run;
  if (end.state === "done" && !isRunUnfinished(row)) reopenIfRedriven(run, event);
  if (!isRunUnfinished(row)) return false;
  if (end.state === "done") {
    // A worker of 0.2.0 has acknowledged the event of a run that it cannot see.
    row.state = "running";
    row.awaited = undefined;
    op.deps.events.publish(op.tx, op.topic, eventOfRun(run, countRefusal(run)));
  } else if (end.state === "dead") {
    row.stop ??= { state: "failed", error: end.error };
    if (row.hasUndo === true) row.undoError = "No step was undone";
    row.deadLetter = event;
    markFinished(run);
  } else eventOfRunCancelled(run);
  return true;
}

/** Stops an unfinished run that has lost its event. One that is undoing its steps gets a new event. */
export function eventOfRunCancelled(run: OpenRun): void {
  const { row, op } = run;
  if (row.stop === undefined) cancelRun(run, stopOfCancelledEvent(row), true);
  else if (mayNeedUndo(run) && row.stop.skipsUndo !== true) scheduleRun(run, op.now);
  else finishRun(run);
}
