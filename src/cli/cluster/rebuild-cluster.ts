/**
 * Implements `cronosdb cluster rebuild`, which restores a cluster from one node's data directory
 * after the NATS servers have lost the log or its newest records.
 *
 *   remove streams ──> make the directory standalone ──> the next start moves the log to NATS
 *
 * The command can be run again after an interruption.
 */
import { CronosError } from "../../base/errors.ts";
import { connectNode } from "../../cluster/connect-node.ts";
import type { NodeConnection } from "../../cluster/connect-node.ts";
import { newestRecordFile } from "../../cluster/newest-record-tracker.ts";
import { isSameStreamCreationTime, nodeStateFile } from "../../cluster/node-file.ts";
import { removeClusterNatsStreams } from "../../cluster/remove-streams.ts";
import { shardDirectory, listClusteredShards } from "../../engine/layout/directories.ts";
import { streamHasRecord } from "../../log/jetstream/local-history.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { sleep } from "../../ports/sleep.ts";
import { clusterJoinOptions } from "../../server/cluster-join-options.ts";
import type { ServerConfig } from "../../server/config/server-config.ts";
import { repairDirectory } from "../repair-command.ts";

const disk = new RealDisk();
const clock = new RealClock();

/**
 * Rebuilds the cluster and returns the lines to print. Without `isConfirmed`, nothing is changed.
 */
export async function rebuildCluster(config: ServerConfig, isConfirmed: boolean) {
  const { cluster, dataDir } = config;
  if (cluster === undefined) throw refused("--cluster must name the NATS servers");
  const joinOptionsOf = (shard: number) => ({
    ...clusterJoinOptions(config, cluster, shard),
    isReader: true,
  });
  // Fails if the directory is in use, or has no database.
  const { lost } = await repairDirectory(dataDir, false);
  const meta = await connectNode(joinOptionsOf(0));
  await refuseLeader(meta, cluster.deadlines.leaseMs).finally(() => meta.close());
  const whole = [];
  for (const shard of await listClusteredShards(disk, dataDir)) {
    const connection = await connectNode(joinOptionsOf(shard));
    const path = shardDirectory(dataDir, shard);
    whole.push(await hasRecordsOf(path, connection).finally(() => connection.close()));
  }
  if (whole.length > 0 && !whole.includes(false)) {
    throw refused(`The NATS servers have all records of ${dataDir}: start the node as usual`);
  }
  const streams = await removeClusterNatsStreams(joinOptionsOf(0), !isConfirmed);
  if (!isConfirmed) {
    const losses = [...lost, ...streams.map((name) => `Stream ${name}`)];
    return [...losses.map((loss) => `WOULD BE LOST ${loss}`), "Nothing was changed: add --yes"];
  }
  const report = await repairDirectory(dataDir, true);
  return [
    ...streams.map((name) => `REMOVED Stream ${name}`),
    ...report.lost.map((loss) => `LOST ${loss}`),
    "Start this node first, as usual. Then start the others with new, empty data directories",
  ];
}

async function refuseLeader({ leases }: NodeConnection, leaseMs: number): Promise<void> {
  const before = await leases.state();
  await sleep(clock, leaseMs);
  if ((await leases.state()).lastSequence === before.lastSequence) return;
  throw refused("The cluster has a leader: stop all nodes first");
}

async function hasRecordsOf(path: string, { log, logMadeAt }: NodeConnection): Promise<boolean> {
  const node = await nodeStateFile(disk, path).read();
  const newest = await newestRecordFile(disk, path).read();
  if (node === undefined || !isSameStreamCreationTime(node.log, logMadeAt)) return false;
  return newest === undefined || streamHasRecord(log, clock, newest);
}

function refused(reason: string): CronosError {
  return new CronosError("INVALID_ARGUMENT", `Cannot rebuild the cluster. ${reason}`);
}
