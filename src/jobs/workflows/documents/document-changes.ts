/** Changes the document of a run, and its event, in the way that the 0.2.0 library does. */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { withoutUndefined } from "../../../base/without-undefined.ts";
import type { AnyEventInput } from "../../../engine/events/publish-api.ts";
import { isUnfinished } from "../../../models/events/changes/event-state.ts";
import {
  formatRunLabel,
  needsForceError,
  unknownRunError,
} from "../../../models/events/runs/run-errors.ts";
import type {
  RetryRunRequest,
  RunAddress,
  StartRunRequest,
} from "../../../models/events/run-data/run-requests.ts";
import {
  isRunUnfinished,
  RUN_EVENT_TAG,
  RUN_RETENTION_MS_DEFAULT,
  runEventKinds,
} from "../../../models/events/run-data/run-types.ts";
import type { StoredSignal } from "../../../models/events/run-data/run-types.ts";
import { chainAwaitable, resolveAwaitables } from "../../job-store.ts";
import type { Awaitable, JobStore, JobTransaction } from "../../job-store.ts";
import type { PreparedSignal } from "../run-inputs.ts";
import { runAddress, workflowTopic } from "../run-names.ts";
import { documentNeedsForce, documentsOf, failureFieldsToUnset } from "./run-document.ts";
import type { RunDocument } from "./run-document.ts";

/** These keep a document below 16 MiB. */
const signalsMax = { count: 1000, bytes: 4 * 1024 * 1024 };

/** Starts a run that a worker of 0.2.0 can execute. Returns false if its document exists. */
export function startDocument(tx: JobTransaction, run: StartRunRequest): Awaitable<boolean> {
  const { input, retentionMs = RUN_RETENTION_MS_DEFAULT } = run;
  const history = { steps: [], signals: [], revision: 0, claims: 0 };
  const $setOnInsert = {
    state: "running" as const,
    input,
    createdAt: tx.now,
    retentionMs,
    ...history,
  };
  const stored = documentsOf(tx, run).updateOne(
    { _id: run.id },
    { $setOnInsert },
    { upsert: true },
  );
  return chainAwaitable(stored, ({ matched }) => {
    if (matched > 0) return false;
    const published: unknown = tx.events.publish(eventOfDocument(run), { replace: true });
    return chainAwaitable(published, () => true);
  });
}

export function signalDocument(
  tx: JobTransaction,
  { request, plainData }: PreparedSignal,
): Awaitable<boolean> {
  const { name, signalId: id } = request;
  const signal = { name, data: plainData(), at: tx.now, ...withoutUndefined({ id }) };
  const documents = documentsOf(tx, request);
  return chainAwaitable(documents.findOne({ _id: request.id }), (document) => {
    if (document === undefined) throw unknownRunError(request);
    if (id !== undefined && document.signals.some((known) => known.id === id)) return true;
    if (hasEndedForGood(document)) return false;
    checkSignals(request, [...document.signals, signal]);
    const isAwaited = document.steps.some(
      (step) => step.state === "waiting" && step.signal === name,
    );
    const stored = documents.updateOne({ _id: request.id }, { $push: { signals: signal } });
    return chainAwaitable(resolveAwaitables([stored, isAwaited && wake(tx, request)]), () => true);
  });
}

export function cancelDocument(tx: JobTransaction, run: RunAddress): Awaitable<boolean> {
  const documents = documentsOf(tx, run);
  return chainAwaitable(documents.findOne({ _id: run.id }), (document) => {
    if (document === undefined || hasEndedForGood(document)) return false;
    const ended = { state: "cancelled" as const, ...finishAndExpiryTimes(document, tx.now) };
    const update = { $set: ended, $inc: { revision: 1 }, $unset: { deadLetter: "" } } as const;
    const changes = resolveAwaitables<unknown>([
      documents.updateOne({ _id: run.id }, update),
      tx.events.cancel({ topic: run.topic, ids: [run.id] }),
      notifyRelatedDocuments(tx, run, { ...document, ...ended }),
    ]);
    return chainAwaitable(changes, () => true);
  });
}

export function finishAndExpiryTimes({ retentionMs }: RunDocument, now: number) {
  return { finishedAt: now, expiresAt: new Date(now + retentionMs) };
}

/**
 * Notifies the parent and the children that the run has ended. A parent may need its child's
 * history at any time, so the child's retention period begins only when both have ended.
 */
export function notifyRelatedDocuments(
  tx: JobTransaction,
  run: RunAddress,
  document: RunDocument,
): Awaitable<unknown> {
  const children = new Map<string, string[]>();
  const changes: unknown[] = [];
  for (const { child, state } of document.steps) {
    if (child === undefined) continue;
    pushToMapList(children, workflowTopic(child.workflow), child.id);
    if (state !== "waiting" || document.state !== "cancelled") continue;
    changes.push(cancelDocument(tx, runAddress(child.workflow, child.id)));
  }
  for (const [topic, ids] of children) {
    const ended = { _id: { $in: ids }, finishedAt: { $exists: true } };
    const expiresAt = { $add: [new Date(tx.now), "$retentionMs"] };
    changes.push(documentsOf(tx, { topic }).updateMany(ended, [{ $set: { expiresAt } }]));
  }
  if (document.parent === undefined) return resolveAwaitables(changes);
  const parent = runAddress(document.parent.workflow, document.parent.id);
  const found = documentsOf(tx, parent).findOne({ _id: parent.id }, { projection: { state: 1 } });
  const notified = chainAwaitable(found, (stored): unknown => {
    if (stored === undefined || !isRunUnfinished(stored)) return undefined;
    const kept = documentsOf(tx, run).updateOne({ _id: run.id }, { $unset: { expiresAt: "" } });
    return resolveAwaitables([kept, wake(tx, parent)]);
  });
  return resolveAwaitables([...changes, notified]);
}

/** Retries a failed run, or resumes a run whose event an operator has cancelled or purged. */
export async function retryDocument(
  store: JobStore,
  run: RetryRunRequest,
  document: RunDocument,
): Promise<boolean> {
  const { topic, id, force = false } = run;
  const { events } = store.data();
  if (hasEndedForGood(document)) return false;
  const needsForce = document.state === "failed" && documentNeedsForce(document);
  if (needsForce && !force) throw needsForceError(run);
  const { state = "acknowledged" } = (await events.result(topic, id)) ?? {};
  if (isUnfinished(state) && isRunUnfinished(document)) return false;
  // A worker refuses the redrive of a run that needs force, unless the document is reopened first.
  if (needsForce) await reopenDocument(store.data(), run, document);
  const redriven = await events.redriveDeadLetters({ topic, ids: [id] }).catch((error: unknown) => {
    if (isCronosError(error, "NOT_FOUND")) return 0;
    throw error;
  });
  return store.transact(async (tx) => {
    const isReopened = needsForce || (await reopenDocument(tx, run, document));
    if (isReopened && redriven === 0)
      await tx.events.publish(eventOfDocument(run), { replace: "unless-running" });
    return isReopened || redriven > 0;
  });
}

/** Marks the document as running, unless it has changed since it was read. */
export async function reopenDocument(
  source: Pick<JobTransaction, "bucket">,
  run: RunAddress,
  { revision, state }: RunDocument,
): Promise<boolean> {
  const update = { $set: { state: "running" }, $unset: failureFieldsToUnset } as const;
  return (
    (await documentsOf(source, run).updateOne({ _id: run.id, revision, state }, update)).matched > 0
  );
}

function hasEndedForGood({ state }: RunDocument): boolean {
  return state === "completed" || state === "cancelled";
}

/** A running run needs no wake-up: it reads its document in the transaction that suspends it. */
function wake(tx: JobTransaction, run: RunAddress): Awaitable<unknown> {
  const waiting = { _id: run.id, state: "waiting" } as const;
  const woken = documentsOf(tx, run).updateOne(waiting, { $set: { state: "running" } });
  return chainAwaitable(woken, ({ matched }): unknown => {
    // The run's timer may just have fired, so do not replace an event that a worker has taken.
    return matched > 0 && tx.events.publish(eventOfDocument(run), { replace: "unless-running" });
  });
}

function eventOfDocument({ topic, id }: RunAddress): AnyEventInput {
  return { topic, id, payload: "null", meta: { [RUN_EVENT_TAG]: runEventKinds.document } };
}

function checkSignals(run: RunAddress, signals: readonly StoredSignal[]): void {
  const bytes = signals.reduce((sum, { data }) => sum + Buffer.byteLength(data), 0);
  if (signals.length <= signalsMax.count && bytes <= signalsMax.bytes) return;
  const limit = `${signalsMax.count} signals with ${signalsMax.bytes} bytes in total`;
  throw new CronosError("TOO_LARGE", `${formatRunLabel(run)} cannot receive more than ${limit}`);
}
