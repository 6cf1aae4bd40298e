/**
 * Makes a write that takes several slices respect the slot map and cross-shard transactions.
 *
 * It takes a lock only if its keys are locked, and then keeps it from one slice to the next.
 * Otherwise a queued transaction would run between any two slices, while the commands on the keys
 * wait for the write.
 */
import type { SlicedWriteRoute } from "../../engine/keys/sliced-key-writer.ts";
import type { Timer } from "../../ports/clock.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { KeyLock, KeyLockRequest } from "../locks/key-locks.ts";
import { outdatedSlotMapError } from "../routing/routes.ts";

/** A write that pauses for longer gives up its lock. It may be waiting for somebody who needs it. */
const IDLE_LOCK_MS_MAX = 250;

/** Counts the write as in flight, so that a change of the slot map waits for it. */
export function enterSlicedWriteRoute(services: LocalShardServices): SlicedWriteRoute {
  const { routes, locks, clock } = services;
  const { version } = routes.map;
  let kept: KeyLock | undefined;
  let idle: Timer | undefined;
  const unlock = (): void => {
    idle?.cancel();
    kept?.release();
    kept = undefined;
  };
  const withKeptLock = async <T>(request: KeyLockRequest, run: () => T): Promise<T> => {
    idle?.cancel();
    const lock = (kept ??= locks.takeForCommand(request));
    if (!locks.isHeld(lock)) await lock.granted;
    idle = clock.after(IDLE_LOCK_MS_MAX, unlock);
    return locks.asHolder(lock, run);
  };
  routes.enter();
  return {
    whenUnlocked: (names, run) => {
      const request = { names, isWrite: true };
      const checked = () => {
        if (!routes.hasSameKeys(version)) throw outdatedSlotMapError();
        return run();
      };
      const isFree = kept === undefined && locks.isFree(request);
      return isFree ? checked() : withKeptLock(request, checked);
    },
    leave: () => {
      unlock();
      routes.leave();
    },
  };
}
