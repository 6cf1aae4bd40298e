/**
 * After a crash, stores the outcomes of the events that handlers in the crashed process were
 * running or had finished.
 *
 * An event that was running counts as a failed attempt. Otherwise an event that crashes the process
 * would be delivered as its first attempt after every restart, forever. An acknowledgement that had
 * not reached the log is stored now.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { NO_SEQUENCE } from "../groups/delivery-id.ts";
import type { DeliveryDispatcher } from "./dispatcher.ts";
import type { GroupPartition } from "../groups/group-partition.ts";
import type { Delivery } from "../groups/group.ts";
import type { GroupRegistry } from "../groups/groups.ts";
import type { LeftoverCrashMarkers } from "./crash-marker-file.ts";
import { groupOfDelivery, dequeueWaitingEvent } from "./delivery-lookup.ts";
import { decodeFailedEvent } from "../groups/retry.ts";
import type { DeliveryOutcomeWriter } from "./delivery-outcome-writer.ts";
import type { CrashMarker } from "../groups/crash-marker.ts";

/** The error stored for an attempt that was interrupted by the end of the process. */
export const processEndedMessage =
  "Process ended while a handler had the event: it exited, crashed or was killed";

export interface CrashRecoveryDependencies {
  readonly catalog: TopicCatalog;
  readonly groups: GroupRegistry;
  readonly dispatcher: DeliveryDispatcher;
  readonly settler: DeliveryOutcomeWriter;
}

/**
 * Stores the outcomes of the events that the previous process listed in its crash-recovery file.
 * Call this before any event is delivered.
 */
export function recoverDeliveriesAfterCrash(
  deps: CrashRecoveryDependencies,
  left: LeftoverCrashMarkers,
  view: ReadView,
): void {
  const { settler } = deps;
  const stored: Promise<unknown>[] = [];
  for (const mark of left.acknowledged) {
    const delivery = dequeueMarkedEvent(deps, mark, view);
    if (delivery !== undefined) stored.push(settler.settle(delivery, { ok: true }));
  }
  const failed = left.failed.map((mark) => dequeueMarkedEvent(deps, mark, view));
  const deliveries = failed.filter((delivery) => delivery !== undefined);
  for (const [index, delivery] of deliveries.entries()) {
    // It is unknown which event crashed the process. Stagger the retries, so that the innocent
    // events do not fail together with it each time.
    const backoffFactor = 1 + index / deliveries.length;
    stored.push(settler.settle(delivery, { ok: false, error: processEndedMessage, backoffFactor }));
  }
  settler.flush();
  void Promise.allSettled(stored).then(left.forget);
}

/**
 * Takes the event of a crash-recovery record out of the queue. Returns undefined if the record is
 * stale.
 */
function dequeueMarkedEvent(
  deps: CrashRecoveryDependencies,
  mark: CrashMarker,
  view: ReadView,
): Delivery | undefined {
  const group = groupOfDelivery(deps, mark);
  const at = group?.partitions.get(mark.partition);
  if (group === undefined || at === undefined || !isMarkCurrent(view, at, mark)) return undefined;
  const taken = dequeueWaitingEvent({ tip: view, durable: view }, at, mark);
  return taken && deps.dispatcher.createUnassigned(group, taken);
}

/**
 * Returns whether the crash-recovery record refers to the attempt that the event would make next.
 */
function isMarkCurrent(view: ReadView, at: GroupPartition, mark: CrashMarker): boolean {
  for (const owner of [at.retries, at.parked]) {
    const key = owner.find(mark.offset);
    const row = key === undefined ? undefined : view.get(key);
    if (row === undefined) continue;
    return mark.sequence === NO_SEQUENCE && decodeFailedEvent(row).failures + 1 === mark.attempt;
  }
  return mark.sequence !== NO_SEQUENCE;
}
