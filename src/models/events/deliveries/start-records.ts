/**
 * Stores the starts of a group's events before their consumers get them, so that the limits of the
 * group hold after a crash. A rate needs the count of the starts. A concurrency needs a lease, if
 * the handler is in another process and its consumer comes back.
 *
 *   assigned ──▶ held back ──the record is durable──▶ sent
 *                    └──it cannot be written, or is dropped meanwhile──▶ its start is refunded
 *
 * One record serves all deliveries of a run of the pump. The next run waits for it, which bounds
 * what is held back. A refund is stored with the next start or answer, or when the database closes.
 * A crash before that loses it, which errs on the safe side of the limit.
 */
import type { Shard } from "../../../shard/shard.ts";
import { limitsPerKey } from "../groups/group-limits.ts";
import type { Delivery, Group, Member } from "../groups/group.ts";
import { ratesPrefix } from "../topics/rows.ts";
import { isSingle, putLease } from "./lease-row.ts";

/** See Dispatcher. */
export interface HeldDeliveries {
  send(delivery: Delivery, member: Member): void;
  start(delivery: Delivery): void;
  giveBack(delivery: Delivery): void;
}

/** Keeps the delivery for storeStarts() if its start must be stored. False: it can be sent now. */
export function holdBack(delivery: Delivery, member: Member): boolean {
  const { group, events } = delivery;
  if (group.limiter === undefined || events.length === 0) return false;
  // The end of the key's previous event must be durable, or a crash would repeat it after this one.
  const isOrdered = group.order !== undefined;
  if (!isOrdered && !group.limiter.storesStarts && !needsLease(delivery)) return false;
  delivery.heldBackEvents = events.length;
  member.heldBackEvents += events.length;
  group.heldBack.push(delivery);
  return true;
}

/** Sends what is held back once its starts are durable. False: they could not be stored. */
export async function storeStarts(
  shard: Shard,
  group: Group,
  deliveries: HeldDeliveries,
): Promise<boolean> {
  let isStored = true;
  try {
    shard.run((tx) => {
      // Deliveries continue when the disk is full: what is done can be removed.
      tx.useReserve();
      group.limiter?.store(tx, ratesPrefix(group.topic.id, group.id));
      for (const each of group.heldBack) if (needsLease(each)) putLease(tx, each, "sent");
    });
    await shard.tipDurable();
  } catch {
    isStored = false;
  }
  const held = group.heldBack.splice(0);
  for (const delivery of isStored ? held : held.toReversed()) {
    const { member, isOut, isSettling } = delivery;
    if (member === undefined || !isOut) continue;
    if (isSettling) {
      // A late answer to an earlier attempt settles it. If that fails, it has to time out.
      refundStart(delivery);
      deliveries.start(delivery);
    } else if (isStored) {
      member.releaseHeldBack(delivery, { isSent: true });
      deliveries.send(delivery, member);
    } else deliveries.giveBack(delivery);
  }
  return isStored;
}

/** The delivery was held back and will not be sent, so it must not use up the rate. */
export function refundStart(delivery: Delivery): void {
  delivery.member?.releaseHeldBack(delivery, { isSent: false });
  for (const key of delivery.keys ?? []) delivery.group.limiter?.refund(key);
}

/** Stores the refunds that no later record has stored: the database is closing. */
export function storeRefunds(shard: Shard, groups: Iterable<Group>): void {
  for (const { limiter, topic, id } of groups) {
    if (limiter?.storesStarts !== true) continue;
    try {
      shard.run((tx) => {
        tx.useReserve();
        limiter.store(tx, ratesPrefix(topic.id, id));
      });
    } catch {
      // A shard that takes no writes now: the starts stay used up, as after a crash.
    }
  }
}

/** Whether the delivery takes a slot of a concurrency, and its handler would outlive a crash. */
export function needsLease(delivery: Delivery): boolean {
  const { limits } = delivery.group;
  const hasSlot = (limits.concurrency ?? limitsPerKey(limits).concurrency) !== undefined;
  return hasSlot && delivery.member?.isReturning === true && isSingle(delivery);
}
