/** Enforces `perKey.runs`: a run holds one of its key's slots from its beginning to its end. */
import { must } from "../../../base/assert.ts";
import { encodeKeyText, encodeKeyU48, readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { decodeJsonRowValue, encodeJsonRowValue } from "../topics/rows.ts";
import { DEPLOYMENT_TIMER_ID, readDeployment, writeDeployment } from "./deployment.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { rowsUnder, TIME_KEY_BYTES, topicPartPrefix, unfinishedRunPositions } from "./run-keys.ts";
import { scheduleRun, wakeRun } from "./run-scheduling.ts";
import type { Deployment } from "./deployment.ts";

export const RUNS_PER_OPERATION = 100;
/** The positions in a queue start here, so that runs can also be put in front. */
const MIDDLE_POSITION = 2 ** 32;

interface KeySlots {
  held: number;
  /** The `runsPerKey` of the newest run. A limit that workers have announced replaces it. */
  limit: number;
  /** The lowest and the highest position that queued runs have had. */
  first: number;
  last: number;
}

interface KeyedRun {
  readonly op: RunOperation;
  readonly row: Pick<OpenRun["row"], "key">;
}

/** Takes one of the slots of the run's key. If none is free, queues the run. */
export function takeKeySlot(run: OpenRun): boolean {
  const { row, op } = run;
  giveBackUnusedSlot(run);
  if (row.slot !== undefined) return row.slot === "held";
  if (row.key === undefined) return true;
  const { runsPerKey } = readDeployment(op) ?? row;
  if (runsPerKey === undefined) return true;
  const slots = run.read<KeySlots>(keyRow(run, "keySlots")) ?? {
    held: 0,
    limit: 0,
    first: MIDDLE_POSITION,
    last: MIDDLE_POSITION,
  };
  slots.limit = runsPerKey;
  if (row.beganBeforeLimit === true || admitQueuedRuns(run, slots) === "free") {
    slots.held++;
    row.slot = "held";
  } else {
    row.slot = ++slots.last;
    run.write(keyRow(run, "keyQueue") + encodeKeyU48(row.slot), run.id);
  }
  run.write(keyRow(run, "keySlots"), slots);
  return row.slot === "held";
}

/** Queues a run that got its slot before a new limit had counted the begun runs. */
function giveBackUnusedSlot(run: OpenRun): boolean {
  const { row, op } = run;
  const isUnused = row.slot === "held" && row.hasBegun !== true && row.stop === undefined;
  if (!isUnused || readDeployment(op)?.isCounting !== true) return false;
  const slots = must(run.read<KeySlots>(keyRow(run, "keySlots")));
  row.slot = slots.first--;
  slots.held--;
  run.write(keyRow(run, "keyQueue") + encodeKeyU48(row.slot), run.id);
  run.write(keyRow(run, "keySlots"), slots);
  return true;
}

/** Lets new runs stop waiting for the key of this run. */
export function markCounted({ row, op }: OpenRun): void {
  if (row.isUncounted !== true) return;
  row.isUncounted = undefined;
  const deployment = must(readDeployment(op));
  continueDeployment(op, { ...deployment, uncounted: must(deployment.uncounted) - 1 });
}

/** Stores the progress. Once all begun runs are counted, another pass admits the queued runs. */
function continueDeployment(op: RunOperation, progress: Deployment): void {
  const { isCounting = false, applyFrom, uncounted = 0 } = progress;
  const isCounted = isCounting && applyFrom === undefined && uncounted === 0;
  const next = isCounted ? { ...progress, isCounting: false, applyFrom: "" } : progress;
  writeDeployment(op, next);
  if (next.applyFrom !== undefined) op.setTimer(DEPLOYMENT_TIMER_ID, 0);
}

/** Leaves the queue, or passes the run's slot to the first queued run. */
export function releaseKeySlot(run: OpenRun): void {
  const { row, tx, op } = run;
  const { slot } = row;
  row.slot = row.beganBeforeLimit = undefined;
  markCounted(run);
  if (slot === undefined) return;
  if (slot !== "held") return tx.delete(keyRow(run, "keyQueue") + encodeKeyU48(slot));
  const key = must(row.key);
  if (op.isRehearsal) return op.send(run, { kind: "freeSlot", key, topicId: op.topic.id });
  return freeSlot(op, key);
}

export function freeSlot(op: RunOperation, key: string): void {
  const holder = { op, row: { key } };
  const slotsKey = keyRow(holder, "keySlots");
  const slots = must(readJsonRow<KeySlots>(op.tx, slotsKey));
  slots.held--;
  const isIdle = admitQueuedRuns(holder, slots) === "free" && slots.held === 0;
  if (isIdle) op.tx.delete(slotsKey);
  else op.tx.put(slotsKey, encodeJsonRowValue(slots));
}

/** Applies a changed limit to a page of the unfinished runs, oldest first. */
export function applyDeployedLimit(op: RunOperation, runsMax: number): void {
  const { tx, topic } = op;
  const deployment = must(readDeployment(op));
  const page = { from: must(deployment.applyFrom), limit: runsMax + 1 };
  const positions = unfinishedRunPositions(tx, topic.id, page);
  const applyFrom = positions.find((position, at) => {
    if (at > 0 && op.openRunCount >= runsMax) return true;
    const run = must(op.find(readKeyText(position, TIME_KEY_BYTES).text));
    return !applyLimitTo(run, deployment.runsPerKey !== undefined, runsMax);
  });
  continueDeployment(op, { ...must(readDeployment(op)), applyFrom });
}

/** Returns false if the run needs another operation. */
function applyLimitTo(run: OpenRun, isLimited: boolean, runsMax: number): boolean {
  const { row } = run;
  if (typeof row.slot === "number") {
    const slots = must(run.read<KeySlots>(keyRow(run, "keySlots")));
    const outcome = admitQueuedRuns(run, slots, runsMax);
    run.write(keyRow(run, "keySlots"), slots);
    return outcome !== "unfinished";
  }
  if (giveBackUnusedSlot(run)) scheduleRun(run, Infinity);
  else if (isLimited && row.slot === undefined && row.hasBegun === true) countBegunRun(run);
  return true;
}

function countBegunRun(run: OpenRun): void {
  const { row, op } = run;
  if (row.beganBeforeLimit === true) return;
  row.beganBeforeLimit = true;
  if (row.key !== undefined) return void takeKeySlot(run);
  // Only a worker can derive a key from the run's input. New runs do not wait for one that is being
  // executed, which may take hours.
  if (row.awaited === undefined) return;
  wakeRun(run);
  row.isUncounted = true;
  const deployment = must(readDeployment(op));
  writeDeployment(op, { ...deployment, uncounted: (deployment.uncounted ?? 0) + 1 });
}

/** Gives free slots to the queued runs of this run's key, and returns whether one is left. */
function admitQueuedRuns(
  run: KeyedRun,
  slots: KeySlots,
  runsMax = RUNS_PER_OPERATION,
): "free" | "full" | "unfinished" {
  const { op } = run;
  const { tx } = op;
  const deployment = readDeployment(op);
  if (deployment?.isCounting === true) return "full";
  const limit = deployment === undefined ? slots.limit : (deployment.runsPerKey ?? Infinity);
  for (let left = runsMax; slots.held < limit; left--) {
    const [first] = rowsUnder(tx, keyRow(run, "keyQueue"), { limit: 1 });
    if (first === undefined) return "free";
    if (left === 0) return "unfinished";
    const next = must(op.find(decodeJsonRowValue<string>(first[1])));
    tx.delete(first[0]);
    // A run that was rescheduled while it was queued queues again when it is due.
    const isPostponed = next.row.hasBegun !== true && next.row.startAt > op.now;
    if (!isPostponed) slots.held++;
    next.row.slot = isPostponed ? undefined : "held";
    scheduleRun(next, isPostponed ? next.row.startAt : op.now);
  }
  return "full";
}

function keyRow({ op, row }: KeyedRun, part: "keySlots" | "keyQueue"): Key {
  return topicPartPrefix(op.topic.id, part) + encodeKeyText(must(row.key));
}
