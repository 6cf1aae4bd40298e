/**
 * Reads the log position at which a cluster node was shut down. Its directory can be copied only
 * after a clean shutdown.
 */
import { CronosError } from "../base/errors.ts";
import type { Disk } from "../ports/disk.ts";
import { nodeStateFile } from "./node-file.ts";
import type { ShutdownPosition } from "./node-file.ts";

/**
 * Returns the log position that was saved at the node's clean shutdown. Throws INVALID_ARGUMENT if
 * the node that owns `dataDir` is running or was killed.
 */
export async function readShutdownPosition(disk: Disk, dataDir: string): Promise<ShutdownPosition> {
  const state = await nodeStateFile(disk, dataDir).read();
  if (state?.stopped === undefined) throw notStoppedError(dataDir);
  return state.stopped;
}

export function notStoppedError(dataDir: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `${dataDir} belongs to a cluster node that is running or was killed: its newest writes are ` +
      "only in the cluster's log. Use the HTTP address of any running node instead, such as " +
      "http://localhost:8080",
    { details: { dataDir } },
  );
}
