/** A parent's side of its child runs and jobs. run-messages.ts has the other side. */
import { must } from "../../../base/assert.ts";
import { readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { rowsUnder, runRowKey } from "./run-keys.ts";
import type { RunDataKeys } from "./run-keys.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { CANCELS_PER_OPERATION } from "../results/outbox.ts";
import { decodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import type { OpenRun } from "./open-run.ts";
import type { ChildEnd } from "./run-inbox.ts";
import type { RunAddress, StartRunRequest, StepChange } from "../run-data/run-requests.ts";
import { isAlternativeChildId } from "../run-data/step-ids.ts";
import { wakeRun } from "./run-scheduling.ts";
import { findStep, putStep, stepNamesIn } from "./run-steps.ts";
import type { RunWithSteps } from "./run-steps.ts";
import type { RunRow, RunStop, StepLink, StepRow } from "../run-data/run-types.ts";

/** The child or job that a step has started last. */
interface StartedChild extends RunAddress {
  readonly isNewOnly?: boolean | undefined;
}

type DeadChild = RunAddress & Pick<StepLink, "event">;

interface EarlierChild {
  readonly child: RunAddress;
  readonly link: StepLink;
}

/** What starting a child needs of a run. Its rows may also be in a draft (drafted-steps.ts). */
export interface ParentRun extends RunWithSteps, Pick<OpenRun, "topic" | "id" | "retentionMs"> {
  readonly tx: RunWithSteps["tx"] & Pick<OpenRun["tx"], "delete">;
  readonly op: Pick<OpenRun["op"], "now" | "deps" | "send">;
}

export function eventOfRequest(request: StartRunRequest, now: number): EventFields {
  const { topic, id, input: payload, priority = 0 } = request;
  const meta = { ...request.trace, ...request.meta };
  return { topic, id, payload, meta, priority, at: request.at ?? now + (request.in ?? 0) };
}

/** Starts the child of a step. If the step has had one `before`, that child is retried. */
export function startChild(run: ParentRun, change: StepChange, before: StepRow | undefined): void {
  const { op, keys } = run;
  if (change.start === undefined || before?.state === "waiting") return;
  if (run.tx.get(keys.named("childEnd", change.name)) !== undefined) return;
  const isRetry = before?.child !== undefined;
  const lastId = before?.child?.id ?? change.start.id;
  const isRenamed = isAlternativeChildId(lastId, change.start.id, run.row.historyId);
  const request = isRenamed ? { ...change.start, id: lastId } : change.start;
  const { topic, id, isNewOnly } = request;
  const link = linkTo(run, change.name);
  // The receiver of a message cannot refuse it.
  op.deps.events.check(eventOfRequest(request, op.now));
  run.row.hasChildren = true;
  const failed = isRetry ? takeDeadChild(run, change.name) : undefined;
  run.write(keys.named("openChild", change.name), { topic, id, isNewOnly } satisfies StartedChild);
  const force = before?.isForced === true;
  const hasDied = before?.hasChildDied === true && !force;
  if (change.kind === "job")
    op.send(request, { kind: "startJob", link, request, isRetry, hasDied, failed });
  else if (isRetry) op.send(request, { kind: "retryChild", link, force });
  else op.send(request, { kind: "startChild", link, request, retentionMs: run.retentionMs });
}

function takeDeadChild({ tx, keys }: ParentRun, step: string): Pick<StepLink, "event"> | undefined {
  const key = keys.named("deadChild", step);
  const value = tx.get(key);
  if (value === undefined) return undefined;
  // Earlier releases stored an empty row.
  const event = value.length > 0 ? decodeJsonRowValue<DeadChild>(value).event : undefined;
  tx.delete(key);
  return { event };
}

export function receiveChildEnd(run: OpenRun, link: StepLink, end: ChildEnd): void {
  const open = run.keys.named("openChild", link.step);
  if (link.historyId !== run.row.historyId) return run.tx.delete(earlierChildKey(run, link));
  const child = run.read<StartedChild>(open);
  if (child === undefined) return;
  run.tx.delete(open);
  run.write(run.keys.named("childEnd", link.step), end);
  // A step that needs a new id may have failed because the id belongs to another user's job.
  if (end.state === "dead" && child.isNewOnly !== true) recordDeadChild(run, link, child);
  if (run.row.stop === undefined) wakeRun(run);
}

function recordDeadChild(run: OpenRun, link: StepLink, child: StartedChild): void {
  const { row, keys, op } = run;
  run.write(keys.named("deadChild", link.step), { ...child, event: link.event });
  // A draft that has listed the dead children notices a new one by the run's row.
  run.write(runRowKey(op.topic.id, run.id), row);
  const stop = stopSentToChildren(row);
  // The child has failed before its cancellation reached it.
  if (stop !== undefined) op.send(child, { kind: "disownChild", link, stop, isLate: true });
}

/** The children of a failed run continue, unless it undoes its steps. */
function stopSentToChildren({ stop, hasUndo }: RunRow): RunStop | undefined {
  if (stop === undefined || (stop.state === "failed" && hasUndo !== true)) return undefined;
  return stopOfChildren(stop);
}

/** Records a child's real id, and repeats a cancellation that was sent to the usual one. */
export function receiveChildRenamed(run: OpenRun, link: StepLink, child: RunAddress): void {
  const { row, keys, tx, op } = run;
  const stop = stopSentToChildren(row);
  const isEarlier = link.historyId !== row.historyId;
  if (isEarlier) {
    const key = earlierChildKey(run, link);
    if (tx.get(key) !== undefined) run.write(key, { child, link } satisfies EarlierChild);
  } else {
    const key = keys.named("openChild", link.step);
    if (tx.get(key) !== undefined) run.write(key, child satisfies StartedChild);
    const step = findStep(tx, keys, link.step);
    if (step !== undefined) putStep(run, { ...step, child });
  }
  if (stop === undefined || (isEarlier && stop.isResumable === true)) return;
  op.send(child, { kind: "cancelChild", link: { ...link, retries: row.retries }, stop });
}

/**
 * Records that the run itself has purged its failed job, or cancelled it after a redrive. That leaves
 * no lasting trace, so a retry would otherwise take the job for one that has succeeded and expired.
 */
export function receiveRedriveCancelled(run: OpenRun, link: StepLink): void {
  const { row, keys, tx } = run;
  const step = link.historyId === row.historyId ? findStep(tx, keys, link.step) : undefined;
  if (step === undefined) return;
  // A retry may have overtaken the message. That is harmless until it starts the job again.
  const retriesSince = (row.retries ?? 0) - (link.retries ?? 0);
  if (retriesSince > (step.state === "running" ? 1 : 0)) return;
  const endKey = keys.named("childEnd", link.step);
  const end = run.read<ChildEnd>(endKey);
  if (end?.state === "dead") run.write(endKey, { ...end, state: "cancelled" } satisfies ChildEnd);
  if (step.hasChildDied === true) putStep(run, { ...step, hasChildDied: undefined });
}

export function stopOfChildren({ state, skipsUndo, isResumable = state === "failed" }: RunStop) {
  return { state: "cancelled", skipsUndo, isResumable } as const;
}

/** Cancels some of the unfinished children. If more are left, the run's timer continues. */
export function cancelChildren(run: OpenRun): void {
  const { row, keys, tx, op } = run;
  const prefix = keys.part("openChild");
  const start = prefixUpperBound(keys.named("openChild", row.cancelChildrenAfter ?? ""));
  const stop = stopOfChildren(must(row.stop));
  if (row.cancelChildrenAfter === undefined) {
    for (const [name, child] of deadChildrenOf(tx, keys))
      op.send(child, {
        kind: "disownChild",
        link: { ...linkTo(run, name), event: child.event },
        stop,
      });
  }
  const limit = CANCELS_PER_OPERATION;
  const names = Array.from(tx.range(start, prefixUpperBound(prefix), { limit }), ([key, value]) => {
    const link = linkTo(run, readKeyText(key, prefix.length).text);
    op.send(decodeJsonRowValue<RunAddress>(value), { kind: "cancelChild", link, stop });
    return link.step;
  });
  const hasMore = (!stop.isResumable && cancelEarlierChildren(run, stop)) || names.length === limit;
  row.cancelChildrenAfter = hasMore ? (names.at(-1) ?? row.cancelChildrenAfter ?? "") : undefined;
}

/** Returns the children and jobs whose failure has ended a step, with the name of that step. */
export function deadChildrenOf(view: ReadView, keys: RunDataKeys): [string, DeadChild][] {
  const prefix = keys.part("deadChild");
  return Array.from(rowsUnder(view, prefix), ([key, value]) => {
    const step = readKeyText(key, prefix.length).text;
    // Earlier releases stored an empty row. The step has the address of its first start only.
    const child = value.length > 0 ? decodeJsonRowValue<DeadChild>(value) : undefined;
    return [step, child ?? must(findStep(view, keys, step)?.child)];
  });
}

/**
 * Remembers the unfinished children before a restart deletes their steps, so that a cancellation
 * still reaches them. Returns whether the run has such children.
 */
export function keepEarlierChildren(run: OpenRun): boolean {
  for (const name of stepNamesIn(run, "openChild")) {
    const link = linkTo(run, name);
    const child = must(run.read<RunAddress>(run.keys.named("openChild", name)));
    run.write(earlierChildKey(run, link), { child, link } satisfies EarlierChild);
  }
  return [...rowsUnder(run.tx, run.keys.part("earlierChild"), { limit: 1 })].length > 0;
}

/** Returns whether more may be left. */
function cancelEarlierChildren({ tx, keys, op }: OpenRun, stop: RunStop): boolean {
  const rows = [...rowsUnder(tx, keys.part("earlierChild"), { limit: CANCELS_PER_OPERATION })];
  for (const [key, value] of rows) {
    const { child, link } = decodeJsonRowValue<EarlierChild>(value);
    op.send(child, { kind: "cancelChild", link, stop });
    tx.delete(key);
  }
  return rows.length === CANCELS_PER_OPERATION;
}

function earlierChildKey({ keys }: OpenRun, { historyId, step }: StepLink): Key {
  return keys.named("earlierChild", `${historyId} ${step}`);
}

/** Cancels a child again, because the first cancellation may have overtaken its start. */
export function repeatChildCancellation(run: OpenRun, link: StepLink): void {
  const child = run.read<RunAddress>(run.keys.named("openChild", link.step));
  if (child === undefined || run.row.stop?.state !== "cancelled") return;
  const { state, skipsUndo, isResumable } = run.row.stop;
  const stop = { state, skipsUndo, isResumable };
  run.op.send(child, { kind: "cancelChild", link: { ...link, retries: run.row.retries }, stop });
}

export function linkTo({ topic, id, row }: ParentRun, step: string): StepLink {
  return { topic, id, historyId: row.historyId, retries: row.retries, step };
}
