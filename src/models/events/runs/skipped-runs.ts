/**
 * Cancels the runs whose events a seek has skipped. Such events end without a report, so the
 * unfinished runs are checked in pages. A row records where the topic's timer continues.
 */
import { must } from "../../../base/assert.ts";
import { readKeyText } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { readJsonRow } from "../results/batch-rows.ts";
import { isRunUnfinished } from "../run-data/run-types.ts";
import { encodeJsonRowValue } from "../topics/rows.ts";
import { eventOfRunCancelled } from "./claim-run.ts";
import { DEPLOYMENT_TIMER_ID } from "./deployment.ts";
import type { OpenRun, RunOperation } from "./open-run.ts";
import { TIME_KEY_BYTES, topicPartPrefix, unfinishedRunPositions } from "./run-keys.ts";

/** Checks a page of runs. Without `from`, it continues after the previous page. */
export function checkForSkippedRuns(op: RunOperation, runsMax: number, from?: Key): void {
  const { tx, topic } = op;
  const progressKey = topicPartPrefix(topic.id, "skipCheck");
  const stored = readJsonRow<Key>(tx, progressKey);
  const start = from ?? stored;
  if (start === undefined) return;
  const positions = unfinishedRunPositions(tx, topic.id, { from: start, limit: runsMax + 1 });
  let isFull = false;
  const next = positions.find((position, at) => {
    if (isFull || at === runsMax) return true;
    const run = must(op.find(readKeyText(position, TIME_KEY_BYTES).text));
    if (!isSkipped(run)) return false;
    tx.useReserve();
    // Use a message, which waits for a step's transaction that is prepared on this shard.
    op.send(run, { kind: "eventSkipped" });
    // Cancelling the children of one run may fill an operation.
    isFull = run.row.hasChildren === true;
    return false;
  });
  if (next === undefined) return stored === undefined ? undefined : tx.delete(progressKey);
  tx.useReserve();
  tx.put(progressKey, encodeJsonRowValue(next));
  // Unlike a timer at 0, this one lets the timeouts that are due meanwhile take their turn.
  op.setTimer(DEPLOYMENT_TIMER_ID, op.now);
}

/** Does nothing if the run has got a new event since the check, for example by a retry. */
export function cancelIfSkipped(run: OpenRun): void {
  if (isSkipped(run)) eventOfRunCancelled(run);
}

function isSkipped({ op, id, row }: OpenRun): boolean {
  // The cancellation of an imported run would be final, whereas retry() can continue a skipped one.
  if (!isRunUnfinished(row) || row.documentSignals !== undefined) return false;
  const event = op.deps.events.find(op.tx, op.topic, id);
  return event === undefined || event.end !== undefined;
}
