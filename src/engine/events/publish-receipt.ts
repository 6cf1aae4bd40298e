/** Builds per-event publish receipts from the model's outcome. */
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import type { EventList } from "../../models/events/messages/event-list.ts";
import type { EventCountsByState } from "../../models/events/changes/event-state.ts";
import type { PublishOutcome } from "../../models/events/publish/publish.ts";
import type { IndexedReceipt } from "./encoded-events.ts";
import type { PublishReceipt } from "./events-api.ts";

/**
 * Returns the receipt for a list of one event. Call it before the next publish, which overwrites
 * `list` and `outcome`. `replaced` has the previous states of any replaced events.
 */
export function buildPublishReceipt(
  list: EventList,
  outcome: PublishOutcome,
  replaced?: EventCountsByState,
): PublishReceipt {
  const receipt = receiptAt(list, outcome, 0);
  if (replaced === undefined || replaced.changed === 0) return receipt;
  return { ...receipt, replaced: replaced.first };
}

/** Returns a receipt for each valid event in the list. */
export function buildIndexedReceipts(list: EventList, outcome: PublishOutcome): IndexedReceipt[] {
  const receipts: IndexedReceipt[] = [];
  for (let index = 0; index < list.count; index++) {
    if (list.error[index] !== eventErrorNumber.none) continue;
    const { partition, offset, at, duplicate } = receiptAt(list, outcome, index);
    receipts.push({ index, partition, offset, at, duplicate });
  }
  return receipts;
}

function receiptAt(list: EventList, outcome: PublishOutcome, index: number): PublishReceipt {
  const duplicate = outcome.duplicate[index] === 1;
  return {
    partition: outcome.partition[index] as number,
    offset: outcome.offset[index] as number,
    at: (duplicate ? outcome.storedAt[index] : list.at[index]) as number,
    duplicate,
  };
}
