/**
 * Finds the parked keys of an unordered group that may start again. Any number of keys can need a
 * check at once: after a restart, a change of the limits, or a time without workers.
 */
import type { GroupDeliveryLimiter } from "./limiter.ts";
import type { ParkedEventQueue } from "./parked-queue.ts";

/** A few milliseconds of work. */
export const CHECKED_KEYS_PER_STEP = 2000;

/**
 * Checks some keys, and returns whether none are left. Until then the group must deliver nothing,
 * because a queued event would overtake the parked events of its key.
 */
export function checkReadyKeys(
  limiter: GroupDeliveryLimiter,
  partitions: ReadonlyMap<number, { readonly parked: ParkedEventQueue }>,
): boolean {
  let left = CHECKED_KEYS_PER_STEP;
  for (const key of limiter.ready) {
    if (left <= 0) return false;
    limiter.ready.delete(key);
    for (const { parked } of partitions.values()) parked.markReady(key);
    left -= partitions.size;
  }
  for (const { parked } of partitions.values()) {
    left -= parked.checkKeys(limiter, left);
    if (left <= 0) return false;
  }
  return true;
}
