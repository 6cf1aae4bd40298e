/**
 * Calls that free some of a quota and calls that use it commute only if the quota refuses none of
 * them in any order. That is so if all additions fit before anything is freed.
 */
import { CronosError } from "../../base/errors.ts";
import { wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Transaction } from "../../shard/transaction.ts";

/** Runs the steps, which fail if they add more than the quotas of the namespaces have room for now. */
export function withinQuotaRoom(
  model: EventsModel,
  { tx, namespaceIds }: { readonly tx: Transaction; readonly namespaceIds: Iterable<number> },
  steps: Steps<void>,
): Steps<void> {
  if (model.onStored === undefined) return steps;
  const rooms = model.quotaRooms(tx, namespaceIds);
  return wrapEachStep(steps, (step) => {
    const { onStored } = model;
    model.onStored = (usage) => {
      for (const room of rooms.get(usage.namespaceId) ?? []) {
        room.pending -= usage.pending;
        room.bytes -= usage.bytes;
        // This comes before the real check, which would count a refusal.
        if ((usage.pending > 0 && room.pending < 0) || room.bytes < (usage.runBytes ?? 0))
          throw new CronosError("LIMIT_EXCEEDED", "A quota depends on the order of the calls");
      }
      onStored?.(usage);
    };
    try {
      return step();
    } finally {
      model.onStored = onStored;
    }
  });
}
