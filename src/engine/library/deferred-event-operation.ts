/** Represents an event operation of an interactive transaction as plain data until the commit. */
import { withoutUndefined } from "../../base/without-undefined.ts";
import type { AnyEventInput, EventSelector, PublishOptions } from "../events/events-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { JobSelector } from "../events/job-selector.ts";
import type { BatchInput } from "../events/results-api.ts";
import type { DeliveryOutcome } from "../../models/events/deliveries/delivery-outcome-writer.ts";
import type { RunCommand } from "../../models/events/run-data/run-requests.ts";
import type { ReservedBatch } from "../../models/events/results/batches.ts";

export type DeferredEventOperation =
  | { readonly kind: "publish"; readonly event: AnyEventInput; readonly options: PublishOptions }
  | { readonly kind: "batch"; readonly batch: BatchInput }
  | { readonly kind: "run"; readonly command: RunCommand }
  | { readonly kind: "cancel"; readonly selector: JobSelector }
  | { readonly kind: "reschedule"; readonly selector: EventSelector; readonly at: number }
  | { readonly kind: "settle"; readonly deliveryId: string; readonly outcome: DeliveryOutcome };

/** Starts a large batch, whose children have been reserved (reserved-batch.ts). */
export interface ReservedBatchOperation {
  readonly kind: "reservedBatch";
  readonly batch: ReservedBatch;
}

/** Whether the operation only checks a run. It must be applied before all others. */
export function isRunCheck(operation: {
  readonly kind: string;
  readonly command?: RunCommand;
}): operation is { readonly kind: "run"; readonly command: RunCommand & { seenStatus: string } } {
  return operation.command?.seenStatus !== undefined;
}

export function topicsNamedBy(change: DeferredEventOperation): readonly string[] {
  if (change.kind === "publish") return [change.event.topic];
  if (change.kind === "run") return [change.command.request.topic];
  if (change.kind === "batch")
    return [change.batch.join, ...change.batch.children].map(({ topic }) => topic);
  return change.kind === "settle" ? [] : [change.selector.topic];
}

export function applyDeferredEventOperation(
  events: EventsScope,
  change: DeferredEventOperation,
): unknown {
  switch (change.kind) {
    case "publish":
      return events.publish(change.event, change.options);
    case "batch":
      return events.startBatch(change.batch);
    case "run":
      return events.changeRun(change.command);
    case "cancel":
      return events.cancel(change.selector);
    case "reschedule":
      return events.reschedule(change.selector, change.at);
    case "settle":
      return endDeliveryInTransaction(events, change.deliveryId, change.outcome);
  }
}

export function endDeliveryInTransaction(
  events: EventsScope,
  id: string,
  outcome: DeliveryOutcome,
): void {
  if (outcome.ok) return events.ack(id, outcome);
  const { error, delayMs, stack, isFinal: final, isPostponed = false } = outcome;
  if (isPostponed) return events.postpone(id, delayMs ?? 0);
  return events.nack(id, error, withoutUndefined({ final, stack, delayMs }));
}
