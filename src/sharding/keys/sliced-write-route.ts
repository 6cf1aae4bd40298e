/** Makes a write that takes several slices respect the slot map and cross-shard transactions. */
import type { SlicedWriteRoute } from "../../engine/keys/sliced-key-writer.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { outdatedSlotMapError } from "../routing/routes.ts";

/** Counts the write as in flight, so that a change of the slot map waits for it. */
export function enterSlicedWriteRoute({ routes, locks }: LocalShardServices): SlicedWriteRoute {
  const { version } = routes.map;
  routes.enter();
  return {
    whenUnlocked: (names, run) => {
      const lock = { names, isWrite: true };
      const checked = () => {
        if (!routes.hasSameKeys(version)) throw outdatedSlotMapError();
        return run();
      };
      return locks.isFree(lock) ? checked() : locks.withLock(lock, checked);
    },
    leave: routes.leave,
  };
}
