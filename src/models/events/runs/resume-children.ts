/**
 * Makes a retry include the children and jobs that have failed or were cancelled, also if that news
 * is still in an outbox. It works in pages, which the run's timer continues:
 *
 *   childEnd    reopens the steps of the failed outcomes in the inbox
 *   openChild   sends the run's number of retries to the other children, and waits for their replies
 *
 * A reply follows the child's outcome, and an outcome with a lower number has preceded the retry.
 *
 * Invariant: no worker gets the run while `resuming` is set, because it would not see reopened steps.
 */
import { must } from "../../../base/assert.ts";
import { readKeyText } from "../../../base/key.ts";
import type { RunAddress } from "../run-data/run-requests.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import type { StepLink } from "../run-data/run-types.ts";
import { decodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import type { OpenRun } from "./open-run.ts";
import { linkTo } from "./run-children.ts";
import type { ChildEnd } from "./run-inbox.ts";
import { RowBudget } from "./run-keys.ts";
import { scheduleRun } from "./run-scheduling.ts";
import { findStep, reopenStep } from "./run-steps.ts";

/** The first page is small, because one operation may retry many runs. */
const PAGE_CHILDREN = { first: 32, later: 128 } as const;

export function resumeChildren(run: OpenRun, force: boolean): void {
  if (run.row.hasChildren !== true) return;
  run.row.retries = (run.row.retries ?? 0) + 1;
  run.row.resuming = { force, part: "childEnd", awaitedReplies: 0 };
  continueResuming(run, new RowBudget(PAGE_CHILDREN.first));
}

export function continueResuming(run: OpenRun, budget = new RowBudget(PAGE_CHILDREN.later)): void {
  const resuming = must(run.row.resuming);
  const { part, force } = resuming;
  if (part === undefined) return releaseIfResumed(run);
  for (const [step, value] of readPage(run, budget)) {
    resuming.after = step;
    if (part === "childEnd") reopenIfFailed(run, step, decodeJsonRowValue(value));
    else {
      const action = { kind: "resumeChild", link: linkTo(run, step), force } as const;
      run.op.send(decodeJsonRowValue<RunAddress>(value), action);
      resuming.awaitedReplies++;
    }
  }
  if (budget.isSpent) return;
  resuming.part = part === "childEnd" ? "openChild" : undefined;
  resuming.after = undefined;
  return continueResuming(run, budget);
}

export function receiveChildResumed(run: OpenRun, link: StepLink): void {
  const { resuming, retries, historyId } = run.row;
  if (resuming === undefined || link.retries !== retries || link.historyId !== historyId) return;
  resuming.awaitedReplies--;
  releaseIfResumed(run);
}

/** Reopens the step of an outcome that has just arrived, if the child failed before the retry. */
export function includeInRetry(run: OpenRun, link: StepLink): void {
  const { row, keys, op } = run;
  if (link.historyId !== row.historyId || link.retries === row.retries) return;
  if (row.stop !== undefined || !isRunUnfinished(row)) return;
  const end = run.read<ChildEnd>(keys.named("childEnd", link.step));
  if (end === undefined || !reopenIfFailed(run, link.step, end)) return;
  if (row.resuming !== undefined) return;
  // The reply has overtaken the outcome, because the child's topic has moved or was deleted. Only a
  // replay requests the step again.
  row.epoch = ++row.revision;
  row.awaited = undefined;
  row.claims = 0;
  scheduleRun(run, op.now);
}

function releaseIfResumed(run: OpenRun): void {
  const { row, op } = run;
  const { part, awaitedReplies } = must(row.resuming);
  if (part !== undefined || awaitedReplies > 0) return;
  row.resuming = undefined;
  if (row.state === "waiting") scheduleRun(run, op.now);
}

function reopenIfFailed(run: OpenRun, name: string, { state }: ChildEnd): boolean {
  if (state === "done") return false;
  run.tx.delete(run.keys.named("childEnd", name));
  const step = must(findStep(run.tx, run.keys, name));
  reopenStep(run, { ...step, hasChildDied: state === "dead" || undefined });
  return true;
}

function readPage({ tx, keys, row }: OpenRun, budget: RowBudget): [step: string, Uint8Array][] {
  const { part, after } = must(row.resuming);
  const prefix = keys.part(must(part));
  const start = after === undefined ? prefix : `${keys.named(must(part), after)}\0`;
  const page: [string, Uint8Array][] = [];
  for (const [key, value] of tx.range(start, prefixUpperBound(prefix))) {
    page.push([readKeyText(key, prefix.length).text, value]);
    budget.spend(value.length);
    if (budget.isSpent) break;
  }
  return page;
}
