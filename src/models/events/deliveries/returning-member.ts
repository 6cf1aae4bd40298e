/** A consumer that subscribes again under its name keeps the events that its handlers have. */
import type { Delivery, Member } from "../groups/group.ts";
import type { Dispatcher } from "./dispatcher.ts";

interface Parts {
  readonly dispatcher: Dispatcher;
  /** Takes the event of an id out of the queue, or finds the delivery that has it now. */
  readonly recall: (id: string) => Delivery | undefined;
}

/** Gives a member what its handlers have from before; the rest of what it had goes back. */
export function comeBack(
  member: Member,
  heldIds: readonly string[],
  { dispatcher, recall }: Parts,
): void {
  for (const id of heldIds) {
    const known = dispatcher.open.find(id);
    const delivery = known?.isOut === true ? known : recall(id);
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
    if (group !== member.group || holder === member || holder?.id !== member.id) continue;
    if (!delivery.isSettling) dispatcher.giveBack(delivery);
  }
}
