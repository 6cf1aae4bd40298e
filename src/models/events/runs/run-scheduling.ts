/**
 * Decides when a run is next delivered to a worker.
 *
 * Invariant: an unfinished run has one unfinished event, with the run's id, tags and priority. It
 * is due when the run can continue, and held (INDEFINITE_DUE_TIME) if no timer is pending.
 */
import { must } from "../../../base/assert.ts";
import { encodeKeyText, encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { EventFields } from "../messages/event-encoder.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import { decodeJsonRowValue } from "../topics/rows.ts";
import type { OpenRun } from "./open-run.ts";
import type { RunDeliveryOutcome } from "./run-dependencies.ts";
import { rowsUnder, topicPartPrefix } from "./run-keys.ts";
import { RUN_EVENT_TAG, RUN_KEY_TAG, runEventKinds } from "../run-data/run-types.ts";
import { RETRY_TAG } from "../messages/retry-policy.ts";
import type { RunRow } from "../run-data/run-types.ts";

/** A refused run is offered again at once this often, because a newer worker may be next. */
const IMMEDIATE_OFFERS = 3;
const offerDelay = { firstMs: 20, factor: 1.3, maxMs: 10_000 };
/** A worker of 0.2.0 rejects the event of an imported run, so its attempts follow quickly. */
const importedRunRetry = JSON.stringify({
  backoffMs: 10,
  maxBackoffMs: 2000,
});
const ADMISSIONS_PER_OPERATION = 100;

interface KeySlots {
  held: number;
  /** The `runsPerKey` of the newest run, since a deployment may change it. */
  limit: number;
  /** The last position that was given to a queued run. */
  last: number;
}

export function tagsOfRun(row: RunRow): Record<string, string> {
  const kind = row.hasBegun === true ? runEventKinds.wake : runEventKinds.start;
  const meta: Record<string, string> = { ...row.meta, [RUN_EVENT_TAG]: kind };
  if (row.key !== undefined) meta[RUN_KEY_TAG] = row.key;
  if (row.documentSignals !== undefined) meta[RETRY_TAG] = importedRunRetry;
  return meta;
}

export function eventOfRun({ topic, id, row, trace }: OpenRun, at: number): EventFields {
  const meta = { ...trace, ...tagsOfRun(row) };
  const due = Math.min(at, INDEFINITE_DUE_TIME);
  return { topic, id, at: due, payload: "null", meta, priority: row.priority ?? 0 };
}

/** Ends the operation's delivery. Returns false if there is none in progress. */
export function settleDelivery(run: OpenRun, outcome: RunDeliveryOutcome = {}): boolean {
  const { deliveryId } = run;
  run.deliveryId = undefined;
  return deliveryId !== undefined && run.op.deps.events.settle(run.tx, deliveryId, outcome);
}

/** Replaces the run's event with one that is due at `at`, which may be Infinity. */
export function scheduleRun(run: OpenRun, at: number): void {
  const { tx, topic, deps, now } = run.op;
  run.row.state = at > now ? "waiting" : "running";
  settleDelivery(run);
  deps.events.cancel(tx, topic, run.id);
  deps.events.publish(tx, topic, eventOfRun(run, Math.max(at, now)));
}

/** Resumes a suspended run. One that is executing sees its inbox when it next saves. */
export function wakeRun(run: OpenRun): void {
  if (run.row.state !== "waiting" || run.row.awaited === undefined) return;
  run.row.awaited = undefined;
  scheduleRun(run, run.op.now);
}

/** Counts a delivery to a worker that is too old, and returns when to offer the run again. */
export function countRefusal({ row, op }: OpenRun): number {
  row.refusals = (row.refusals ?? 0) + 1;
  const delayed = row.refusals - IMMEDIATE_OFFERS;
  if (delayed <= 0) return op.now;
  const { firstMs, factor, maxMs } = offerDelay;
  return op.now + Math.round(Math.min(firstMs * factor ** delayed, maxMs));
}

/** Takes one of the `runsPerKey` slots of the run's key. If none is free, queues the run. */
export function takeKeySlot(run: OpenRun): boolean {
  const { row } = run;
  if (row.slot !== undefined) return row.slot === "held";
  if (row.key === undefined || row.runsPerKey === undefined) return true;
  const slots = run.read<KeySlots>(keyRow(run, "keySlots")) ?? { held: 0, limit: 0, last: 0 };
  slots.limit = row.runsPerKey;
  if (admitQueuedRuns(run, slots)) {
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
  if (slot === undefined) return;
  row.slot = undefined;
  const queue = keyRow(run, "keyQueue");
  if (slot !== "held") return tx.delete(queue + encodeKeyU48(slot));
  const slots = must(run.read<KeySlots>(keyRow(run, "keySlots")));
  slots.held--;
  admitQueuedRuns(run, slots);
  if (slots.held === 0) return tx.delete(keyRow(run, "keySlots"));
  return run.write(keyRow(run, "keySlots"), slots);
}

/** Gives free slots to the queued runs of this run's key. Returns whether one is left. */
function admitQueuedRuns(run: OpenRun, slots: KeySlots): boolean {
  const { tx, op } = run;
  for (let left = ADMISSIONS_PER_OPERATION; left > 0 && slots.held < slots.limit; left--) {
    const [first] = rowsUnder(tx, keyRow(run, "keyQueue"), { limit: 1 });
    if (first === undefined) return true;
    const next = must(op.find(decodeJsonRowValue<string>(first[1])));
    tx.delete(first[0]);
    slots.held++;
    next.row.slot = "held";
    scheduleRun(next, op.now);
  }
  return false;
}

function keyRow({ op, row }: OpenRun, part: "keySlots" | "keyQueue"): Key {
  return topicPartPrefix(op.topic.id, part) + encodeKeyText(must(row.key));
}
