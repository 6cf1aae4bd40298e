/**
 * The settings that the workers of a workflow have announced. Unlike the settings of a start, they
 * also apply to the runs that exist already.
 */
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { RunRow } from "../run-data/run-types.ts";
import type { Topic } from "../topics/topic.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import type { DeployWorkflowRequest } from "../run-data/run-requests.ts";
import type { OpenRun, RunCounts, RunOperation } from "./open-run.ts";
import { topicPartPrefix } from "./run-keys.ts";

/**
 * The id of the timers that visit all unfinished runs. The one at time 0 applies a changed limit, and
 * the others look for skipped runs. No run has this id.
 */
export const DEPLOYMENT_TIMER_ID = "";

export interface Deployment {
  /** The highest version of any worker so far. */
  readonly version: number;
  /** The limit of the last worker that has started with that version. */
  readonly runsPerKey?: number | undefined;
  /** While a changed limit is being applied: the position in the index of states to continue at. */
  readonly applyFrom?: Key | undefined;
  /** Whether no run may begin yet, because a new or lower limit has not counted all begun runs. */
  readonly isCounting?: boolean | undefined;
  /** The number of runs with `isUncounted`. */
  readonly uncounted?: number | undefined;
}

/** What reading needs of a RunOperation. */
interface RunsView {
  readonly tx: ReadView;
  readonly topic: Topic;
}

export interface ReadRun {
  readonly row: RunRow;
  readonly op: RunsView;
}

export function readDeployment({ tx, topic }: RunsView): Deployment | undefined {
  return readJsonRow(tx, topicPartPrefix(topic.id, "deployment"));
}

export function writeDeployment({ tx, topic }: RunOperation, deployment: Deployment): void {
  tx.put(topicPartPrefix(topic.id, "deployment"), encodeJsonRowValue(deployment));
}

/** Whether the request differs from the defaults, which need no row. */
export function hasDeployedSettings({ version = 0, runsPerKey }: DeployWorkflowRequest): boolean {
  return version > 0 || runsPerKey !== undefined;
}

/** Returns false if a worker with a higher version has been deployed. */
export function deployWorkflow(op: RunOperation, request: DeployWorkflowRequest): boolean {
  const before: Deployment = readDeployment(op) ?? { version: 0 };
  const { version = 0, runsPerKey } = request;
  const changesLimit = runsPerKey !== before.runsPerKey;
  if (version < before.version) return false;
  if (version === before.version && !changesLimit) return true;
  // A worker must be able to start on a full disk, to finish the runs that fill it.
  op.tx.useReserve();
  op.hasAddedRows = true;
  const isTighter = (runsPerKey ?? Infinity) < (before.runsPerKey ?? Infinity);
  const mustCount = isTighter ? hasUnfinishedRuns(op) : before.isCounting;
  writeDeployment(op, {
    ...before,
    version,
    runsPerKey,
    isCounting: runsPerKey !== undefined && mustCount,
    applyFrom: changesLimit ? "" : before.applyFrom,
  });
  if (changesLimit) op.setTimer(DEPLOYMENT_TIMER_ID, 0);
  return true;
}

function hasUnfinishedRuns({ tx, topic }: RunOperation): boolean {
  const counts = readJsonRow<RunCounts>(tx, topicPartPrefix(topic.id, "counts"));
  return (counts?.running ?? 0) + (counts?.waiting ?? 0) > 0;
}

/**
 * Whether a stopping run needs a worker to undo its steps. Code that is newer than the run may have
 * an undo function for a step that had none when it ran, and only a replay shows that.
 */
export function mayNeedUndo(run: ReadRun): boolean {
  return run.row.hasUndo === true || isOlderThanCode(run);
}

/** Whether the run has finished steps, and began with an earlier version than the newest worker. */
export function isOlderThanCode({ row, op }: ReadRun): boolean {
  if (row.sequence === 0) return false;
  return (row.firstVersion ?? 0) < Math.max(row.version, readDeployment(op)?.version ?? 0);
}

/** Leaves the run to workers with the newest code. Returns false if it needs such a worker already. */
export function requireNewestCode({ row, op }: OpenRun): boolean {
  const { version = 0 } = readDeployment(op) ?? {};
  if (version <= row.version) return false;
  row.version = version;
  return true;
}
