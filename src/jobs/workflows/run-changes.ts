/**
 * The operations that change a workflow run from outside: start, signal, wake, cancel and retry.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { pushToMapList } from "../../base/maps.ts";
import { isUnfinished } from "../../models/events/changes/event-state.ts";
import type { Awaitable, JobStore, JobTransaction } from "../job-store.ts";
import { resolveAwaitables, chainAwaitable } from "../job-store.ts";
import {
  runFinishAndExpiryTimes,
  failureFieldsToUnset,
  runHistoryLimits,
  workflowStorageName,
  isRunUnfinished,
  createResumeEvent,
  RUN_RETENTION_MS_DEFAULT,
  formatRunLabel,
} from "./run-record.ts";
import type { RunRecord, WorkflowRunRef, SignalRecord } from "./run-record.ts";

export interface NewWorkflowRun extends WorkflowRunRef {
  readonly input: string;
  readonly retentionMs: number | undefined;
  readonly parent?: WorkflowRunRef;
}

export function workflowRunsBucket(tx: JobTransaction, run: Pick<WorkflowRunRef, "workflow">) {
  return tx.bucket<RunRecord>(workflowStorageName(run));
}

export function newRunRecord(run: NewWorkflowRun, now: number): Omit<RunRecord, "_id"> {
  const { input, retentionMs = RUN_RETENTION_MS_DEFAULT } = run;
  const history = { steps: [], signals: [], revision: 0, claims: 0 };
  return { state: "running", input, createdAt: now, retentionMs, ...history };
}

/** Starts a run. Returns false if a run with this id already exists. */
export function startRun(tx: JobTransaction, run: NewWorkflowRun): Awaitable<boolean> {
  const { parent } = run;
  const $setOnInsert = { ...newRunRecord(run, tx.now), ...(parent && { parent }) };
  const stored = workflowRunsBucket(tx, run).updateOne(
    { _id: run.id },
    { $setOnInsert },
    { upsert: true },
  );
  return chainAwaitable(stored, ({ matched }) => {
    if (matched > 0) return false;
    // Bypass the topic's deduplication, because only the run's stored document decides whether the
    // run is new.
    const published: unknown = tx.events.publish(createResumeEvent(run), { replace: true });
    return chainAwaitable(published, () => true);
  });
}

/**
 * Starts a child run, replacing any run with its id. A step starts its child only once, so such a
 * run must belong to an expired parent.
 */
export async function startChildRun(tx: JobTransaction, child: NewWorkflowRun): Promise<void> {
  if (await startRun(tx, child)) return;
  await cancelRun(tx, child);
  await workflowRunsBucket(tx, child).deleteOne({ _id: child.id });
  await startRun(tx, child);
}

/**
 * Notifies the parent and the children that the run has ended. A parent may need its child's
 * history at any time, so the child's retention period begins only when both have ended.
 */
export function notifyRelatedRunsOfEnd(
  tx: JobTransaction,
  run: WorkflowRunRef,
  { parent, steps }: Pick<RunRecord, "parent" | "steps">,
): Awaitable<unknown> {
  const children = new Map<string, string[]>();
  for (const { child } of steps) if (child) pushToMapList(children, child.workflow, child.id);
  const changes = Array.from(children, ([workflow, ids]): unknown => {
    const ended = { _id: { $in: ids }, finishedAt: { $exists: true } };
    const expiresAt = { $add: [new Date(tx.now), "$retentionMs"] };
    return workflowRunsBucket(tx, { workflow }).updateMany(ended, [{ $set: { expiresAt } }]);
  });
  if (parent === undefined) return resolveAwaitables(changes);
  const found = workflowRunsBucket(tx, parent).findOne(
    { _id: parent.id },
    { projection: { state: 1 } },
  );
  const notified = chainAwaitable(found, (record): unknown => {
    if (record === undefined || !isRunUnfinished(record)) return undefined;
    const kept = workflowRunsBucket(tx, run).updateOne(
      { _id: run.id },
      { $unset: { expiresAt: "" } },
    );
    return resolveAwaitables([kept, wakeRun(tx, parent)]);
  });
  return resolveAwaitables([...changes, notified]);
}

export function signalRun(
  tx: JobTransaction,
  run: WorkflowRunRef,
  signal: SignalRecord,
): Awaitable<boolean> {
  const runs = workflowRunsBucket(tx, run);
  return chainAwaitable(runs.findOne({ _id: run.id }), (record) => {
    if (record === undefined) throw unknownRun(run);
    if (!isRunUnfinished(record) && record.state !== "failed") return false;
    checkSignals(run, [...record.signals, signal]);
    const isAwaited = record.steps.some((step) => {
      return step.state === "waiting" && step.signal === signal.name;
    });
    const stored = runs.updateOne({ _id: run.id }, { $push: { signals: signal } });
    return chainAwaitable(resolveAwaitables([stored, isAwaited && wakeRun(tx, run)]), () => true);
  });
}

/**
 * Resumes a waiting run. A running run needs no wake-up, because it checks for signals and finished
 * children in the transaction that suspends it.
 */
function wakeRun(tx: JobTransaction, run: WorkflowRunRef): Awaitable<unknown> {
  const waiting = { _id: run.id, state: "waiting" } as const;
  const woken = workflowRunsBucket(tx, run).updateOne(waiting, { $set: { state: "running" } });
  return chainAwaitable(woken, ({ matched }): unknown => {
    // The run's timer may just have fired, so do not replace an event that a worker has taken.
    return matched > 0 && tx.events.publish(createResumeEvent(run), { replace: "unless-running" });
  });
}

export function cancelRun(tx: JobTransaction, run: WorkflowRunRef): Awaitable<boolean> {
  const runs = workflowRunsBucket(tx, run);
  return chainAwaitable(runs.findOne({ _id: run.id }), (record) => {
    if (record === undefined || !isRunUnfinished(record)) return false;
    const $set = { state: "cancelled" as const, ...runFinishAndExpiryTimes(record, tx.now) };
    const children = record.steps.flatMap(({ state, child }) => {
      return state === "waiting" && child !== undefined ? [child] : [];
    });
    const changes = resolveAwaitables<unknown>([
      runs.updateOne({ _id: run.id }, { $set, $inc: { revision: 1 } }),
      tx.events.cancel({ topic: workflowStorageName(run), ids: [run.id] }),
      ...children.map((child) => cancelRun(tx, child)),
      notifyRelatedRunsOfEnd(tx, run, record),
    ]);
    return chainAwaitable(changes, () => true);
  });
}

/** Retries a failed run, or resumes a run whose event an operator has cancelled or purged. */
export async function retryRun(store: JobStore, run: WorkflowRunRef): Promise<boolean> {
  const topic = workflowStorageName(run);
  const { events } = store.data();
  const record = await store.data().bucket<RunRecord>(topic).findOne({ _id: run.id });
  if (record === undefined) throw unknownRun(run);
  if (!isRunUnfinished(record) && record.state !== "failed") return false;
  const { state = "acknowledged" } = (await events.result(topic, run.id)) ?? {};
  if (isUnfinished(state) && isRunUnfinished(record)) return false;
  // Redriving the run's dead letter is enough to retry it. The transaction below only makes the
  // run's document show that at once.
  const redriven = await events.redriveDeadLetters({ topic, ids: [run.id] }).catch(zeroIfNotFound);
  const isChanged = await store.transact(async (tx) => {
    const unchanged = { _id: run.id, revision: record.revision, state: record.state };
    const update = { $set: { state: "running" }, $unset: failureFieldsToUnset } as const;
    const { matched } = await workflowRunsBucket(tx, run).updateOne(unchanged, update);
    if (matched > 0 && redriven === 0) {
      await tx.events.publish(createResumeEvent(run), { replace: "unless-running" });
    }
    return matched > 0;
  });
  return isChanged || redriven > 0;
}

export function zeroIfNotFound(error: unknown): 0 {
  if (isCronosError(error, "NOT_FOUND")) return 0;
  throw error;
}

function unknownRun(run: WorkflowRunRef): CronosError {
  return new CronosError("NOT_FOUND", `${formatRunLabel(run)} does not exist, or has expired`);
}

function checkSignals(run: WorkflowRunRef, signals: readonly SignalRecord[]): void {
  const bytes = signals.reduce((sum, { data }) => sum + Buffer.byteLength(data), 0);
  if (signals.length <= runHistoryLimits.signals && bytes <= runHistoryLimits.bytes) return;
  const limit = `${runHistoryLimits.signals} signals with ${runHistoryLimits.bytes} bytes in total`;
  throw new CronosError("TOO_LARGE", `${formatRunLabel(run)} cannot receive more than ${limit}`);
}
