/**
 * Stores the start of each event before its consumer receives it, so that a group's limits still
 * hold after a crash. A rate limit needs the number of starts. A concurrency limit needs a lease if
 * the handler is in another process and its consumer can reconnect.
 *
 *   assigned ──▶ held back ──the record is durable──▶ sent
 *                    └──the write fails, or the delivery is dropped──▶ its start is refunded
 *
 * One log record covers all deliveries of a run of the pump. The next run waits for that record,
 * which bounds the number of held-back deliveries. A refund is stored with the next start or
 * outcome, or when the database closes. A crash before that loses the refund, which errs on the
 * safe side of the limit.
 */
import type { Shard } from "../../../shard/shard.ts";
import { effectivePerKeyLimits } from "../groups/group-limits.ts";
import type { Delivery, Group, GroupMember } from "../groups/group.ts";
import { rateLimitWindowsPrefix } from "../topics/rows.ts";
import { isSingleEventDelivery, putLease } from "./lease-row.ts";

/** The methods of `Dispatcher` that storeDeliveryStarts() uses. */
export interface DeliverySender {
  send(delivery: Delivery, member: GroupMember): void;
  start(delivery: Delivery): void;
  giveBack(delivery: Delivery): void;
}

/**
 * Queues the delivery for storeDeliveryStarts() and returns true if it must be durably counted
 * toward the group's limits before it is sent. Returns false if it can be sent immediately.
 */
export function deferSendUntilStartStored(delivery: Delivery, member: GroupMember): boolean {
  const { group, events } = delivery;
  if (group.limiter === undefined || events.length === 0) return false;
  // An ordered group always waits for a durable write before sending, because that also makes the
  // outcome of the key's previous event durable. Otherwise a crash would repeat that event out of
  // order.
  const isOrdered = group.order !== undefined;
  if (!isOrdered && !group.limiter.storesStarts && !needsLease(delivery)) return false;
  delivery.heldBackEvents = events.length;
  member.heldBackEvents += events.length;
  group.heldBack.push(delivery);
  return true;
}

/**
 * Stores the rate limit counts and leases for the deliveries that wait in `group.heldBack`, and
 * sends the deliveries once that is durable. If the write fails, requeues them and returns false.
 */
export async function storeDeliveryStarts(
  shard: Shard,
  group: Group,
  deliveries: DeliverySender,
): Promise<boolean> {
  let isStored = true;
  try {
    shard.run((tx) => {
      // Use the disk reserve: deliveries must continue on a full disk, because finishing events is
      // what frees space.
      tx.useReserve();
      group.limiter?.store(tx, rateLimitWindowsPrefix(group.topic.id, group.id));
      for (const each of group.heldBack) if (needsLease(each)) putLease(tx, each, "sent");
    });
    await shard.tipDurable();
  } catch {
    isStored = false;
  }
  const held = group.heldBack.splice(0);
  for (const delivery of isStored ? held : held.toReversed()) {
    const { member, isOpen: isOut, isSettling } = delivery;
    if (member === undefined || !isOut) continue;
    if (isSettling) {
      // Do not send the delivery, because a late response to an earlier attempt is being stored as
      // its outcome. Start the timeout in case that write fails.
      refundDeliveryRateLimit(delivery);
      deliveries.start(delivery);
    } else if (isStored) {
      member.releaseHeldBack(delivery, { isSent: true });
      deliveries.send(delivery, member);
    } else deliveries.giveBack(delivery);
  }
  return isStored;
}

/**
 * Stops counting a delivery toward the rate limit, because it was waiting to be sent and now will
 * not be.
 */
export function refundDeliveryRateLimit(delivery: Delivery): void {
  delivery.member?.releaseHeldBack(delivery, { isSent: false });
  const { keys = [], events, group } = delivery;
  for (const [at, key] of keys.entries()) group.limiter?.refund(key, events[at]);
}

/**
 * Stores the rate limit counts, so that deliveries that were never sent stop counting. Called when
 * the database closes.
 */
export function storeRateLimitRefunds(shard: Shard, groups: Iterable<Group>): void {
  for (const { limiter, topic, id } of groups) {
    if (limiter?.storesStarts !== true) continue;
    try {
      shard.run((tx) => {
        tx.useReserve();
        limiter.store(tx, rateLimitWindowsPrefix(topic.id, id));
      });
    } catch {
      // Ignore the error: the shard is rejecting writes. Unsent deliveries then still count toward
      // the rate, as they would after a crash.
    }
  }
}

/**
 * Returns whether a lease must be stored for the delivery: it counts toward a concurrency limit,
 * and its handler would keep running if the server crashed.
 */
function needsLease(delivery: Delivery): boolean {
  const { limits } = delivery.group;
  const hasSlot = (limits.concurrency ?? effectivePerKeyLimits(limits).concurrency) !== undefined;
  return hasSlot && delivery.member?.isReturning === true && isSingleEventDelivery(delivery);
}
