/** Where a node of a cluster was stopped: its rows can be copied only then. */
import { CronosError } from "../base/errors.ts";
import type { Disk } from "../ports/disk.ts";
import { nodeFile } from "./node-file.ts";
import type { StoppedAt } from "./node-file.ts";

/** Throws INVALID_ARGUMENT while the node with the directory `dataDir` runs. */
export async function whereStopped(disk: Disk, dataDir: string): Promise<StoppedAt> {
  const state = await nodeFile(disk, dataDir).read();
  if (state?.stopped === undefined) throw notStopped(dataDir);
  return state.stopped;
}

export function notStopped(dataDir: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `${dataDir} belongs to a node of a cluster that runs, or was killed: its newest writes are ` +
      "only in the log of the cluster. Name the HTTP interface of any node that runs instead, " +
      "such as http://localhost:8080",
    { details: { dataDir } },
  );
}
