/**
 * Converts the directory of a cluster node with several shards into a standalone database, at
 * mutually consistent positions in the shards' logs (align-shards.ts). Shard 0 is converted last:
 * until then it stores these positions, and no server opens it. A converted shard cannot apply more
 * of the cluster's log, so an interrupted run resumes with the same positions.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { nodeStateFile } from "../../cluster/node-file.ts";
import type { ShutdownPosition } from "../../cluster/node-file.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { startStandaloneLog } from "../../engine/open/leave-cluster.ts";
import type { DetachOptions } from "../../engine/open/leave-cluster.ts";
import { alignShardsToConsistentCut } from "./align-shards.ts";
import type { AlignShardsDependencies } from "./align-shards.ts";
import { listClusteredShards } from "../../engine/layout/directories.ts";
import { withStoppedShards } from "./stopped-shards.ts";
import type { StoppedShard } from "./stopped-shards.ts";

export interface DetachShardsOptions extends Omit<DetachOptions, "connect"> {
  /** Connects to the cluster's logs. If it is omitted, only the data in the directory is used. */
  readonly connect?: AlignShardsDependencies["connect"] | undefined;
}

/**
 * Detaches all shards that are not standalone yet. Throws INVALID_ARGUMENT if they cannot be
 * brought to mutually consistent log positions.
 */
export async function detachShardsFromCluster(
  dataDir: string,
  options: DetachShardsOptions,
): Promise<void> {
  const { disk, connect } = options;
  if ((await listClusteredShards(disk, dataDir)).length === 0) return;
  await withStoppedShards(dataDir, options, async (shards) => {
    const isBegun = shards.some(({ isAlone }) => isAlone);
    const ends =
      connect === undefined || isBegun
        ? recordedEnds(shards)
        : await alignShardsToConsistentCut(shards, { ...options, connect });
    if (ends === undefined) throw notAligned(dataDir, isBegun);
    const file = nodeStateFile(disk, dataDir);
    const state = await file.read();
    if (state !== undefined) await file.write({ ...state, isDetaching: true });
    for (const [shard, { path, isAlone }] of [...shards.entries()].toReversed()) {
      if (!isAlone) await startStandaloneLog(path, must(ends[shard]), options);
      await nodeStateFile(disk, path).remove();
    }
  });
}

/**
 * Returns the log position at which each shard stopped, or undefined unless all are at the mutually
 * consistent positions that shard 0 has recorded. Standalone shards need no position.
 */
function recordedEnds(
  shards: readonly StoppedShard[],
): (ShutdownPosition | undefined)[] | undefined {
  if (shards.every(({ isAlone }) => isAlone)) return [];
  const cut = shards[META_SHARD]?.state?.cut ?? [];
  const isAtCut = ({ base, state, isAlone }: StoppedShard, shard: number): boolean =>
    base.appliedIndex === cut[shard] && (isAlone || state?.stopped?.position.index === cut[shard]);
  if (cut.length !== shards.length || !shards.every(isAtCut)) return undefined;
  return shards.map(({ state }) => state?.stopped);
}

function notAligned(path: string, isBegun: boolean): CronosError {
  const state = isBegun
    ? `Some shards in ${path} are detached, and the others are at a different point in time.`
    : `The shards of the node in ${path} are at different points in time. Add --cluster with ` +
      "its servers to align them. Without the servers,";
  const advice =
    `\`cronosdb repair --yes ${path}\` continues with the data on its disk, which after a kill ` +
    "can be little or nothing: without --yes it reports how much";
  return new CronosError("INVALID_ARGUMENT", `${state} ${advice}`, { details: { path } });
}
