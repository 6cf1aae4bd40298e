/**
 * Handles the messages between runs, their children and their jobs. A step waits for its child
 * through the same link row as a batch does, so the record that ends the child also sends the reply.
 */
import type { EventFields } from "../messages/event-encoder.ts";
import { batchRowKeys, readJsonRow } from "../results/batch-rows.ts";
import type { BatchChildOutcome, BatchLink } from "../results/batch-rows.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import {
  cancelRun,
  deleteRun,
  isRedriven,
  planExpiry,
  purgeDeadLetter,
  reportEnd,
  retryRun,
  timeOutRun,
} from "./end-run.ts";
import { freeSlot } from "./key-slots.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { includeInRetry, receiveChildResumed } from "./resume-children.ts";
import {
  cancelChildren,
  eventOfRequest,
  receiveChildEnd,
  receiveChildRenamed,
  receiveRedriveCancelled,
  repeatChildCancellation,
} from "./run-children.ts";
import type { RunAction, RunMessage } from "../results/run-message.ts";
import { identityInLink, NO_EVENT } from "../results/linked-event.ts";
import type { FoundEvent } from "./run-dependencies.ts";
import { needsForceError } from "./run-errors.ts";
import { nextEventOfRun, scheduleRun } from "./run-scheduling.ts";
import { acceptsCancel, isRunUnfinished } from "../run-data/run-types.ts";
import type { StepLink } from "../run-data/run-types.ts";
import { alternativeChildId } from "../run-data/step-ids.ts";
import { cancelIfSkipped } from "./skipped-runs.ts";
import { createRun, firstDueTime } from "./start-run.ts";

type Action<Kind> = Extract<RunAction, { kind: Kind }>;

export function receiveRunMessage(op: RunOperation, { id, action }: RunMessage): void {
  const run = op.find(id);
  switch (action.kind) {
    case "startChild":
      return startChildRun(op, action);
    case "startJob":
      return startJob(op, action);
    case "retryChild":
      return retryChildRun(op, id, action);
    case "cancelChild":
      return cancelChild(op, id, action);
    case "disownChild":
      return disownChild(op, id, action);
    case "redriveCancelled":
      return run && receiveRedriveCancelled(run, action.link);
    case "resumeChild":
      return resumeChild(op, id, action);
    case "childResumed":
      return run && receiveChildResumed(run, action.link);
    case "childEnded":
      if (run === undefined) return;
      receiveChildEnd(run, action.link, { ...action.end, at: action.at });
      return includeInRetry(run, action.link);
    case "childStartedLate":
      return run && repeatChildCancellation(run, action.link);
    case "childRenamed":
      return run && receiveChildRenamed(run, action.link, action.child);
    case "freeSlot":
      return action.topicId === op.topic.id ? freeSlot(op, action.key) : undefined;
    case "timeOut": {
      if (run === undefined || !isRunUnfinished(run.row)) return;
      // A retry since the message was sent has set a new deadline.
      if (run.row.stop !== undefined || run.row.deadline !== undefined) return;
      return timeOutRun(run);
    }
    case "eventSkipped":
      return run && cancelIfSkipped(run);
    case "checkParent": {
      const parent = run?.row.historyId === action.historyId ? run : undefined;
      if (parent !== undefined && (isRunUnfinished(parent.row) || isRedriven(parent))) return;
      return op.send(action.child, { kind: "parentEnded", at: parent?.row.finishedAt ?? 0 });
    }
    case "parentEnded":
      if (run?.row.finishedAt === undefined) return;
      run.row.isKeptForParent = undefined;
      return planExpiry(run, Math.max(action.at, run.row.finishedAt));
  }
}

/** Whether the action starts a child or a job, and replaces none. */
export function isPlainStart(action: RunAction): action is Action<"startChild" | "startJob"> {
  if (action.kind === "startJob") return !action.isRetry && !action.hasDied;
  return action.kind === "startChild";
}

/** Handles a plain start with an unused id, except that the caller must publish the returned event. */
export function storePlainStart(
  op: RunOperation,
  action: Action<"startChild" | "startJob">,
): EventFields {
  if (action.kind === "startChild") {
    const run = createChildRun(op, action);
    return nextEventOfRun(run, firstDueTime(run));
  }
  putLink(op, action.request.id, action.link);
  return eventOfRequest(action.request, op.now);
}

function startChildRun(op: RunOperation, action: Action<"startChild">) {
  const { link, request } = action;
  const old = op.find(request.id);
  if (old !== undefined) {
    const { parent } = old.row;
    if (parent?.topic !== link.topic || parent.id !== link.id) return replyIdInUse(op, link);
    // A step starts its child once, so this one belongs to an expired run with the parent's id.
    if (isRunUnfinished(old.row) || isRedriven(old)) return startUnderOtherId(op, action);
    deleteRun(old);
    return op.send(request, action);
  }
  const run = createChildRun(op, action);
  return scheduleRun(run, firstDueTime(run));
}

/**
 * Starts a child or job beside the one that has its id. A job cannot even share the id of a finished
 * one: if it were cancelled, a retry would find that job's result.
 */
function startUnderOtherId(op: RunOperation, action: Action<"startChild" | "startJob">): void {
  const { link } = action;
  const child = { topic: op.topic.name, id: alternativeChildId(action.request.id, link.historyId) };
  const { tx, topic, deps } = op;
  if ((op.find(child.id) ?? deps.events.find(tx, topic, child.id)) !== undefined) {
    return replyIdInUse(op, link);
  }
  const renamed = { ...action, request: { ...action.request, id: child.id } };
  receiveRunMessage(op, { kind: "run", namespaceId: topic.namespaceId, ...child, action: renamed });
  op.send(link, { kind: "childRenamed", link, child });
}

function createChildRun(op: RunOperation, { link, request, retentionMs }: Action<"startChild">) {
  const run = createRun(op, request);
  run.row.parent = { topic: link.topic, id: link.id, historyId: link.historyId, retentionMs };
  putLink(op, run.id, link);
  return run;
}

function retryChildRun(op: RunOperation, id: string, { link, force }: Action<"retryChild">): void {
  const run = op.find(id);
  // An expired child is not started again, or its steps would take effect twice.
  if (run === undefined || !isChildOf(run, link)) {
    return reply(op, link, {
      state: "dead",
      error: "The history of the child run has expired, or was deleted",
    });
  }
  if (run.row.state === "failed" && run.row.stop?.needsForce === true && !force) {
    return reply(op, link, { state: "dead", error: needsForceError(run).message });
  }
  putLink(op, id, link);
  run.row.isDisowned = undefined;
  retryRun(run, force);
  retryAfterUndo(run, force);
  if (!isRunUnfinished(run.row)) reportEnd(run);
}

function resumeChild(op: RunOperation, id: string, { link, force }: Action<"resumeChild">): void {
  op.send(link, { kind: "childResumed", link });
  if (!isCurrentLink(op, id, link)) return;
  putLink(op, id, { ...link, event: linkOf(op, id)?.event });
  const run = op.find(id);
  if (run?.row.parent !== undefined) retryAfterUndo(run, force);
}

function retryAfterUndo({ row }: OpenRun, force: boolean): void {
  if (isRunUnfinished(row) && row.stop !== undefined) row.retryAfterUndo = { force };
}

function startJob(op: RunOperation, action: Action<"startJob">): void {
  const { link, request, isRetry, hasDied, failed } = action;
  const { tx, topic, deps } = op;
  const { id, hasOwnId = false } = request;
  // The run remembers a failed step's job, and a link without an event stands for all with the id.
  const refused = { ...link, event: failed === undefined ? NO_EVENT : failed.event };
  const newest = deps.events.find(tx, topic, id);
  const own =
    failed && deps.events.findLinked(tx, { topic, id, identity: failed.event, hasEnded: true });
  const known = chooseJob(op, action, { newest, own });
  const inUse = hasOwnId ? known : newest;
  if (request.isNewOnly === true && (inUse ?? op.find(id)) !== undefined) {
    const fact = `Its id is already in use in ${topic.name}`;
    const error = `${fact}, and the worker's user may not read and cancel the jobs of that topic`;
    return reply(op, refused, { state: "dead", error });
  }
  if (known === undefined && hasDied) {
    const fact =
      "The job is no longer a dead letter, and was cancelled or has expired since, so it may have succeeded";
    return reply(op, refused, {
      state: "dead",
      error: `${fact}: retry with force to run it again`,
    });
  }
  // An id can also outlive its job's result.
  if (newest === undefined && hasOwnId && !isRetry && deps.events.isIdKnown(tx, topic, id)) {
    const fact = `Its id is already in use in ${topic.name}, and that job has no stored result`;
    return reply(op, refused, {
      state: "dead",
      error: `${fact}: retry with force to run it again`,
    });
  }
  // A retry that continues with a later job forgets its own, so no cancellation would purge that.
  if (failed?.event !== undefined && own?.end?.state === "dead" && !isSameEvent(own, known))
    deps.events.purgeDeadLetter(tx, topic, own.position);
  if (known?.end?.state === "dead" && isRetry)
    deps.events.purgeDeadLetter(tx, topic, known.position);
  else if (known !== undefined && (hasOwnId || isRetry)) {
    // As in jobs.add(), a known id adds nothing.
    const linked = { ...link, event: known.identity() };
    if (known.end !== undefined) return reply(op, linked, known.end);
    return linkOf(op, id) === undefined ? putLink(op, id, linked) : replyIdInUse(op, refused);
  }
  if (!hasOwnId && newest !== undefined && !(isRetry && isSameEvent(newest, known)))
    return startUnderOtherId(op, { ...action, isRetry: false, hasDied: false, failed: undefined });
  deps.events.publish(tx, topic, eventOfRequest(request, op.now));
  return newest === undefined ? putLink(op, id, link) : linkJob(op, id, link);
}

/**
 * Returns the job with the step's id that decides what the step does. `own` is the job that has
 * failed the step before a retry.
 */
function chooseJob(
  { tx, topic, deps: { events } }: RunOperation,
  { request: { id, hasOwnId }, isRetry }: Action<"startJob">,
  { newest, own }: Record<"newest" | "own", FoundEvent | undefined>,
): FoundEvent | undefined {
  if (hasOwnId !== true) {
    // A cancelled job leaves no trace, so a debounced job in its place was added by somebody else.
    return own ?? (isRetry && newest?.wasDebounced() === true ? undefined : newest);
  }
  if (own !== undefined && own.end?.state !== "dead") return own;
  // A dead letter or a result can outlive its id. As in jobs.add(), it then prevents no new job.
  return newest?.end === undefined || events.isIdKnown(tx, topic, id) ? newest : own;
}

function cancelChild(op: RunOperation, id: string, { link, stop }: Action<"cancelChild">): void {
  const { tx, topic, deps } = op;
  if (!isCurrentLink(op, id, link)) return;
  const run = op.find(id);
  if (run === undefined) {
    const job = { topic, id, identity: linkOf(op, id)?.event };
    deps.events.cancelSuccessor(tx, job);
    deps.events.cancelLinked(tx, job);
    return op.afterwards(() =>
      deps.reportEnd(tx, { topicId: topic.id, id }, { state: "cancelled" }),
    );
  }
  run.row.retryAfterUndo = undefined;
  if (acceptsCancel(run.row, stop.skipsUndo !== true)) cancelRun(run, stop);
}

function disownChild(op: RunOperation, id: string, action: Action<"disownChild">): void {
  const { link, stop, isLate } = action;
  const run = op.find(id);
  if (run === undefined) return disownJob(op, id, action);
  if (linkOf(op, id) === undefined && isChildOf(run, link)) {
    // The cancellation did reach this child. Its dead letter repeats only the failed undo.
    if (isLate === true && run.row.stop?.state === "cancelled") return;
    if (run.row.state === "failed") {
      purgeDeadLetter(run);
      run.row.isDisowned = true;
      if (run.row.hasChildren === true) cancelChildren(run);
    } else if (isRunUnfinished(run.row) && acceptsCancel(run.row, stop.skipsUndo !== true)) {
      cancelRun(run, stop);
    }
  }
}

function disownJob(op: RunOperation, id: string, { link, stop }: Action<"disownChild">): void {
  const { tx, topic, deps } = op;
  const waiting = readJsonRow<BatchLink | StepLink>(tx, batchRowKeys.link(topic.id, id));
  // Without an identity, the step's job cannot be distinguished from the awaited one.
  if (waiting !== undefined && link.event === undefined) return;
  const linked = { topic, id, identity: link.event, hasEnded: true };
  const job = deps.events.findLinked(tx, linked);
  if (job === undefined || (job.end !== undefined && job.end.state !== "dead")) return;
  if (job.end !== undefined) deps.events.purgeDeadLetter(tx, topic, job.position);
  else if (waiting !== undefined && isLinkTo(op, { id, link: waiting }, job)) return;
  else deps.events.cancelLinked(tx, linked);
  if (stop.isResumable === true) op.send(link, { kind: "redriveCancelled", link });
}

function isLinkTo(
  { tx, topic, deps }: RunOperation,
  { id, link }: { id: string; link: BatchLink | StepLink },
  job: FoundEvent,
): boolean {
  const identity = identityInLink(link);
  if (identity === undefined) return true;
  return isSameEvent(job, deps.events.findLinked(tx, { topic, id, identity }));
}

function isSameEvent({ position }: FoundEvent, other: FoundEvent | undefined): boolean {
  return (
    position.partition === other?.position.partition && position.offset === other.position.offset
  );
}

function linkOf({ tx, topic }: RunOperation, id: string): Partial<StepLink> | undefined {
  return readJsonRow(tx, batchRowKeys.link(topic.id, id));
}

/** A history id is unique only within its run. */
function isChildOf({ row: { parent } }: OpenRun, link: StepLink): boolean {
  return (
    parent?.topic === link.topic && parent.id === link.id && parent.historyId === link.historyId
  );
}

/** After the parent has moved, its retry can overtake the messages in its former shard's outbox. */
function isCurrentLink(op: RunOperation, id: string, link: StepLink): boolean {
  const stored = linkOf(op, id);
  return isSameLink(stored, link) && (stored?.retries ?? 0) <= (link.retries ?? 0);
}

function isSameLink(a: Partial<StepLink> | undefined, b: StepLink): boolean {
  return a?.topic === b.topic && a.id === b.id && a.historyId === b.historyId && a.step === b.step;
}

function putLink({ tx, topic }: RunOperation, id: string, link: StepLink): void {
  tx.put(batchRowKeys.link(topic.id, id), encodeJsonRowValue(link));
}

/** Links the step to the unfinished job with the id, which other events may have too. */
function linkJob(op: RunOperation, id: string, link: StepLink): void {
  putLink(op, id, { ...link, event: op.deps.events.find(op.tx, op.topic, id)?.identity() });
}

function reply(op: RunOperation, link: StepLink, end: BatchChildOutcome): void {
  op.send(link, { kind: "childEnded", link, end, at: op.now });
}

function replyIdInUse(op: RunOperation, link: StepLink): void {
  reply(op, link, { state: "dead", error: `Its id is already in use in ${op.topic.name}` });
}
