/** Enforces `perKey.runs`: a run holds one of its key's slots from its beginning to its end. */
import { must } from "../../../base/assert.ts";
import { encodeKeyText, encodeKeyU48, readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { decodeJsonRowValue, prefixUpperBound } from "../topics/rows.ts";
import { DEPLOYMENT_TIMER_ID, readDeployment, writeDeployment } from "./deployment.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { rowsUnder, stateIndexPrefix, TIME_KEY_BYTES, topicPartPrefix } from "./run-keys.ts";
import { scheduleRun, wakeRun } from "./run-scheduling.ts";

const RUNS_PER_OPERATION = 100;

interface KeySlots {
  held: number;
  /** The `runsPerKey` of the newest run. A limit that workers have announced replaces it. */
  limit: number;
  /** The last position that was given to a queued run. */
  last: number;
}

/** Takes one of the slots of the run's key. If none is free, queues the run. */
export function takeKeySlot(run: OpenRun): boolean {
  const { row, op } = run;
  if (row.slot !== undefined) return row.slot === "held";
  if (row.key === undefined) return true;
  const { runsPerKey } = readDeployment(op) ?? row;
  if (runsPerKey === undefined) return true;
  const slots = run.read<KeySlots>(keyRow(run, "keySlots")) ?? { held: 0, limit: 0, last: 0 };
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

/** Leaves the queue, or passes the run's slot to the first queued run. */
export function releaseKeySlot(run: OpenRun): void {
  const { row, tx } = run;
  const { slot } = row;
  row.slot = row.beganBeforeLimit = undefined;
  if (slot === undefined) return;
  if (slot !== "held") return tx.delete(keyRow(run, "keyQueue") + encodeKeyU48(slot));
  const slots = must(run.read<KeySlots>(keyRow(run, "keySlots")));
  slots.held--;
  admitQueuedRuns(run, slots);
  if (slots.held === 0) return tx.delete(keyRow(run, "keySlots"));
  return run.write(keyRow(run, "keySlots"), slots);
}

/**
 * Applies a changed limit to a page of the unfinished runs, oldest first. It merges the indexes of
 * both states, because a run moves between them and could otherwise be missed.
 */
export function applyDeployedLimit(op: RunOperation): void {
  const { tx, topic } = op;
  const deployment = must(readDeployment(op));
  const positionsIn = (prefix: Key): Key[] => {
    const start = prefix + must(deployment.applyFrom);
    const rows = tx.range(start, prefixUpperBound(prefix), { limit: RUNS_PER_OPERATION + 1 });
    return Array.from(rows, ([key]) => key.slice(prefix.length));
  };
  const positions = [stateIndexPrefix(topic.id, "running"), stateIndexPrefix(topic.id, "waiting")]
    .flatMap(positionsIn)
    .toSorted();
  const applyFrom = positions.find((position) => {
    if (op.openRunCount >= RUNS_PER_OPERATION) return true;
    const run = must(op.find(readKeyText(position, TIME_KEY_BYTES).text));
    return !applyLimitTo(run, deployment.runsPerKey !== undefined);
  });
  writeDeployment(op, { ...deployment, applyFrom });
  if (applyFrom !== undefined) op.setTimer(DEPLOYMENT_TIMER_ID, 0);
}

/** Returns false if the run needs another operation. */
function applyLimitTo(run: OpenRun, isLimited: boolean): boolean {
  const { row } = run;
  if (typeof row.slot === "number") {
    const slots = must(run.read<KeySlots>(keyRow(run, "keySlots")));
    const outcome = admitQueuedRuns(run, slots);
    run.write(keyRow(run, "keySlots"), slots);
    return outcome !== "unfinished";
  }
  if (isLimited && row.slot === undefined && row.hasBegun === true) {
    row.beganBeforeLimit = true;
    // Only a worker can derive a key from the run's input.
    if (row.key === undefined) wakeRun(run);
    else takeKeySlot(run);
  }
  return true;
}

/** Gives free slots to the queued runs of this run's key, and returns whether one is left. */
function admitQueuedRuns(run: OpenRun, slots: KeySlots): "free" | "full" | "unfinished" {
  const { tx, op } = run;
  const { runsPerKey: limit = Infinity } = readDeployment(op) ?? { runsPerKey: slots.limit };
  for (let left = RUNS_PER_OPERATION; slots.held < limit; left--) {
    const [first] = rowsUnder(tx, keyRow(run, "keyQueue"), { limit: 1 });
    if (first === undefined) return "free";
    if (left === 0) return "unfinished";
    const next = must(op.find(decodeJsonRowValue<string>(first[1])));
    tx.delete(first[0]);
    slots.held++;
    next.row.slot = "held";
    scheduleRun(next, op.now);
  }
  return "full";
}

function keyRow({ op, row }: OpenRun, part: "keySlots" | "keyQueue"): Key {
  return topicPartPrefix(op.topic.id, part) + encodeKeyText(must(row.key));
}
