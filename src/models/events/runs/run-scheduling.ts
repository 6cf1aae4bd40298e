/**
 * Decides when a run is next delivered to a worker.
 *
 * Invariant: an unfinished run has one unfinished event, with the run's id, tags and priority. It
 * is due when the run can continue, and held (INDEFINITE_DUE_TIME) if no timer is pending.
 */
import type { EventFields } from "../messages/event-encoder.ts";
import { INDEFINITE_DUE_TIME } from "../messages/schedule-time.ts";
import type { OpenRun } from "./open-run.ts";
import type { RunDeliveryOutcome } from "./run-dependencies.ts";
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
  const { tx, topic, deps } = run.op;
  const event = nextEventOfRun(run, at);
  settleDelivery(run);
  deps.events.replace(tx, topic, event);
}

/** Sets the run's state for an event that is due at `at`, and returns that event. */
export function nextEventOfRun(run: OpenRun, at: number): EventFields {
  const { now } = run.op;
  run.row.state = at > now ? "waiting" : "running";
  return eventOfRun(run, Math.max(at, now));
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
