/**
 * Stores a delivery's outcome as part of a cross-shard transaction that is already committed, so
 * this step cannot be refused. The delivery was valid when the transaction was prepared, but it may
 * have timed out since, or been lost in a restart. It is then treated like a late response.
 */
import { CronosError } from "../../../base/errors.ts";
import { CONSUMER_RECONNECT_TIMEOUT_MS } from "../../../base/reconnect-times.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { deleteDeadLetterOnLateAck } from "../groups/dead-letters.ts";
import type {
  DeliveryResponseHandler,
  DeliveryResponseDependencies,
} from "./delivery-responses.ts";
import { groupOfDelivery, findOpenDelivery, findOrRecreateDelivery } from "./delivery-lookup.ts";
import type { DeliveryLookupDependencies } from "./delivery-lookup.ts";
import type { DeliveryOutcome } from "./delivery-outcome-writer.ts";

interface Model extends Pick<
  DeliveryResponseDependencies,
  "catalog" | "groups" | "dispatcher" | "results"
> {
  readonly responses: DeliveryResponseHandler;
}

/**
 * Stores the delivery's outcome. Throws UNAVAILABLE if another outcome is being stored; the caller
 * retries.
 */
export function ackOrNackInTransaction(
  tx: Transaction,
  { model, views }: { readonly model: Model; readonly views: DeliveryLookupDependencies["views"] },
  { deliveryId, outcome }: { readonly deliveryId: string; readonly outcome: DeliveryOutcome },
): void {
  const { catalog, groups, dispatcher, responses, results } = model;
  const { open } = dispatcher;
  const idFields = open.decodeId(deliveryId);
  const group = idFields && groupOfDelivery(model, idFields);
  if (idFields === undefined || group === undefined) return;
  const parts = {
    catalog,
    groups,
    open,
    views,
    unclaimed: dispatcher.createUnassigned.bind(dispatcher),
  };
  const own = open.find(deliveryId);
  const holder = own === undefined ? findOpenDelivery(open, group, idFields) : undefined;
  if (holder !== undefined && holder.events.length > 1) {
    // Revoke and requeue the batch that now contains the event, because a batch can only be
    // acknowledged or rejected as a whole.
    if (holder.isSettling) throw beingSettled();
    dispatcher.giveBack(holder);
    holder.member?.subscriber.revoked?.(holder, "Another consumer settled one of its events");
  }
  const delivery = own ?? findOrRecreateDelivery(parts, group, idFields);
  if (delivery === undefined) {
    if (!outcome.ok || !deleteDeadLetterOnLateAck(tx, group, idFields)) return;
    const at = { partition: group.topic.partition(idFields.partition), offset: idFields.offset };
    return results.acknowledgedLate(tx, group, { ...at, result: outcome.result });
  }
  if (delivery.isSettling) throw beingSettled();
  if (delivery.member === undefined && delivery.startedAt === undefined) {
    // The lookup took the event out of the queue, and no consumer has it. Give it a lease with a
    // timeout, so that it is not left stranded if this operation is undone.
    dispatcher.lease(delivery);
    dispatcher.extend(delivery, CONSUMER_RECONNECT_TIMEOUT_MS);
  }
  responses.settleIn(tx, delivery.deliveryId, outcome);
  if (own !== undefined) return;
  const { member } = delivery;
  tx.onDurable(() => member?.subscriber.revoked?.(delivery, "Another consumer settled the event"));
}

function beingSettled(): CronosError {
  return new CronosError("UNAVAILABLE", "Delivery is being settled");
}
