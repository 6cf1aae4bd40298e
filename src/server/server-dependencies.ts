/**
 * The dependencies of a production server: the system clock, a database on disk and the listeners.
 */
import { META_SHARD } from "../cluster/slot-map.ts";
import { open } from "../engine/open/open.ts";
import { RealClock } from "../ports/real-clock.ts";
import { listenerStarters } from "./listeners.ts";
import { sendPoints } from "./send-points.ts";
import type { ServerDependencies } from "./server.ts";

export function createServerDependencies(): Omit<ServerDependencies, "log"> {
  return {
    clock: new RealClock(),
    listeners: listenerStarters,
    openEngine: ({ dataDir, engine: settings, continuousBackup }, reports) => {
      const backedUp = continuousBackup && { dataDir, shard: META_SHARD };
      return open(dataDir, { settings, sendPoints, backedUp, ...reports });
    },
  };
}
