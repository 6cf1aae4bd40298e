/** Lets a consumer that resubscribes with the same subscription id keep its events in progress. */
import type { Delivery, GroupMember } from "../groups/group.ts";
import type { DeliveryDispatcher } from "./dispatcher.ts";

interface ReclaimDependencies {
  readonly dispatcher: DeliveryDispatcher;
  /**
   * Takes the event of a delivery id out of the queue, or finds the delivery that has it now. An id
   * that was answered while the subscription was in flight yields nothing.
   */
  readonly recall: (id: string) => Delivery | undefined;
}

/**
 * Reassigns the deliveries in `heldIds` to a reconnected member, and requeues its other deliveries.
 */
export function reclaimDeliveriesOnReconnect(
  member: GroupMember,
  heldIds: readonly string[],
  { dispatcher, recall }: ReclaimDependencies,
): void {
  for (const id of heldIds) {
    const known = dispatcher.open.find(id);
    const delivery = known?.isOpen === true ? known : recall(id);
    const holder = delivery?.member;
    const isFree = holder === undefined || holder.id === member.id;
    if (delivery !== undefined && isFree && delivery.group === member.group) {
      dispatcher.open.rename(delivery, id);
      dispatcher.transfer(delivery, member);
    } else if (delivery !== undefined && holder === undefined) {
      dispatcher.giveBack(delivery);
    }
  }
  for (const delivery of Array.from(dispatcher.open)) {
    const { member: holder, group } = delivery;
    // A member that does not reconnect by itself gets `heldIds` only from a topic's move. They omit
    // the deliveries that its handlers have kept from an earlier subscription.
    const holderId = holder?.id ?? (member.isReturning ? delivery.leasedTo : undefined);
    if (group !== member.group || holder === member || holderId !== member.id) continue;
    if (!delivery.hasOutcome) dispatcher.giveBack(delivery);
  }
}
