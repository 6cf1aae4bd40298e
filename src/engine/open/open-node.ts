/**
 * Opens a directory as a cluster node. The rows are local, and the log is a stream that all nodes
 * share. The database is writable only while the node is the leader.
 *
 *   <path>/LOCK      the same as for a standalone database
 *   <path>/store/    the base tree
 *   <path>/copying   exists while rows are being copied from another node
 *   <path>/history   the newest record that the rows may reflect (cluster/newest-record-tracker.ts)
 *   <path>/node      identifies the log that the rows belong to (cluster/node-file.ts)
 */
import { must } from "../../base/assert.ts";
import { ClusterNode } from "../../cluster/cluster-node.ts";
import { connectNode } from "../../cluster/connect-node.ts";
import type { BrokerReport } from "../../cluster/broker-report.ts";
import { connectWithRetries } from "../../cluster/connect-with-retries.ts";
import type { NodeConnection, NodeConnectionOptions } from "../../cluster/connect-node.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import { defaultClusterTimeouts } from "../../cluster/deadlines.ts";
import { newestRecordFile } from "../../cluster/newest-record-tracker.ts";
import type { LogRetentionHandle } from "../../cluster/log-retention.ts";
import type { ClusterNodeOptions, LeaderServices } from "../../cluster/node-options.ts";
import type { InterNodeStream } from "../../cluster/inter-node-stream.ts";
import { InterNodeMultiplexer } from "../../cluster/inter-node-multiplexer.ts";
import { BrokerFindingsReporter } from "../../cluster/report-findings.ts";
import { rejectDuplicateNodeName } from "../../cluster/node-request.ts";
import { createRowCopyProgressFile } from "../../cluster/copy-progress-file.ts";
import { toCronosError } from "../../base/errors.ts";
import { catchUpWithLeader } from "../../cluster/catch-up.ts";
import { ReplicaPeerEndpoint } from "../../cluster/replica-peer-endpoint.ts";
import { replicaPeerName, shardCountOf } from "../../cluster/roster.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { nodesExpectedToHoldShard, verifyReplicas } from "../../cluster/verify-replicas.ts";
import type { ReplicaVerification } from "../../cluster/verify-replicas.ts";
import { ShutdownTimeout } from "../../cluster/shutdown-timeout.ts";
import type { StreamAdmin } from "../../cluster/stream-reconciler.ts";
import type { Clock } from "../../ports/clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import type { FollowerSnapshotSource } from "../../shard/follower-shard.ts";
import type { DiskSpaceProbe } from "../../shard/disk-reserve.ts";
import { explainDirectoryErrors, createDiskSpaceMeter } from "../common/data-directory.ts";
import { SpillFileManager } from "../common/spill-file-manager.ts";
import { Engine } from "../engine.ts";
import type { EngineDependencies } from "../engine.ts";
import { databaseIdOf, prepareDirectoryForCluster } from "./prepare-for-cluster.ts";
import { recordCleanShutdown } from "./leave-cluster.ts";
import { openOnDiskBaseTree } from "./open-file-tree.ts";
import { saveDivergedRows } from "./diverged-rows.ts";
import type { DivergedRowsDependencies } from "./diverged-rows.ts";
import type { EngineSettings } from "../common/settings.ts";
import { readStoreFileChunks } from "../backup/store-blocks.ts";
import { refuseUnfinishedCopy } from "../backup/unfinished-copy.ts";
import { processMemory } from "../../ports/memory-gauge.ts";
import { nominalBytes } from "../common/settings.ts";
import { refuseUnfinishedRepair } from "../layout/unfinished-repair.ts";

/** The callbacks that the server supplies when it opens a node's engine. */
export type EngineCallbacks = Pick<EngineDependencies, "metrics" | "warn" | "sendPoints">;

export interface OpenNodeOptions extends Pick<
  ClusterNodeOptions,
  "onRole" | "onPause" | "onCutOff" | "onError" | "addresses" | "deadlines"
> {
  readonly clock: Clock;
  readonly settings: EngineSettings;
  readonly place: NodeConnectionOptions;
  readonly warn: (message: string) => void;
  /** The timeout for the initial connection to NATS; see connect-with-retries.ts. */
  readonly patienceMs?: number | undefined;
  readonly info?: (message: string) => void;
  /** Called when the node becomes the leader. It opens the database and serves it until closed. */
  readonly lead: (open: (reports: EngineCallbacks) => Promise<Engine>) => Promise<LeaderServices>;
  /** Called when the node becomes a follower. The database is read-only and may be stale. */
  readonly follow?: (
    open: (reports: EngineCallbacks) => Engine,
    rows: Pick<FollowerSnapshotSource, "isEmpty">,
  ) => Promise<LeaderServices>;
  /** True if this process runs one of a node's several shards. */
  readonly isShard?: boolean;
  /** The number of shards that share the free space of the disk. */
  readonly shardsOnDisk?: number;
  /** Called when this replica is no longer needed. See ReplicaPeerEndpointDependencies. */
  readonly onSurplus?: () => void;
  /**
   * Accepts a client connection forwarded by another node. Returns false if no listener takes it.
   */
  readonly onStream: (port: string, stream: InterNodeStream) => boolean;
}

/** A running cluster node. */
export interface RunningClusterNode {
  /** The name of the current leader, if it is known. */
  readonly leader: string | undefined;
  /** The cluster as this node sees it. */
  readonly view: ClusterView;
  /** See ClusterNode.isCatchingUp. */
  readonly isCatchingUp: boolean;
  /** See ClusterMembers.hasHadLeader. */
  readonly hasHadLeader: boolean;
  /**
   * True if a role change now would be graceful and all nodes support resuming client connections.
   */
  readonly mayResumeClients: boolean;
  /** Hands leadership to another node. See ClusterNode.transfer(). */
  transfer(to?: string, isAwaited?: boolean): Promise<string>;
  /** Compares the data of all replicas. See verifyReplicas(). */
  verify(after?: string): Promise<ReplicaVerification>;
  /** Waits for this node to catch up with the leader. See catchUp(). */
  catchUp(): Promise<boolean>;
  /** Prevents trimming of the log. See ClusterNode.holdLog(). */
  holdLog(after?: number): LogRetentionHandle;
  /** Flushes the replica of a shard that a backup on this node copies. */
  flush(shard: number): Promise<void>;
  /** Returns the current status of the NATS servers. Rejects if they do not respond. */
  report(): Promise<BrokerReport>;
  /** The shard's replica process. It is set only with the option `isShard`. */
  readonly process: ReplicaPeerEndpoint | undefined;
  /**
   * Returns a holdLog() for another shard, bound to one node that has it. Throws UNAVAILABLE if
   * there is no such node.
   */
  holdLogOf(shard: number): (after?: number) => Promise<LogRetentionHandle>;
  readonly streamAdmin: StreamAdmin;
  /** Connections to other nodes. */
  readonly streams: InterNodeMultiplexer;
  /** Begins a graceful shutdown. See ClusterNode.retire(). */
  retire(): Promise<boolean>;
  /** Shuts down cleanly, so that another node can become the leader immediately. */
  close(): Promise<void>;
}

export async function openNode(
  path: string,
  options: OpenNodeOptions,
): Promise<RunningClusterNode> {
  const { clock, settings, place, warn } = options;
  const disk = new RealDisk();
  await explainDirectoryErrors(path, disk.makeDirectory(path));
  const unlock = await explainDirectoryErrors(path, disk.lockDirectory(path, warn));
  // Cleanup functions, which run in reverse order on shutdown or if opening fails.
  const closers: (() => Promise<void>)[] = [unlock];
  const close = async (): Promise<void> => {
    for (const closer of closers.toReversed()) await closer();
  };
  try {
    await refuseUnfinishedCopy(disk, path);
    await refuseUnfinishedRepair(disk, path);
    const spillFiles = await SpillFileManager.open(path, { disk, settings, warn });
    closers.push(() => spillFiles.close());
    const openStore = (directory: string) =>
      openOnDiskBaseTree(disk, directory, { warn, settings, hasRemoteLog: true });
    const base = await openStore(`${path}/store`);
    closers.push(() => base.close());
    const connection = await connectWithRetries(() => connectNode(place, warn), options);
    closers.push(() => connection.close());
    await rejectDuplicateNodeName(connection.peers, place.node);
    connection.watch(warn);
    // Only the meta shard reports on the NATS servers, since all shards use the same ones.
    if (place.shard === String(META_SHARD)) {
      const findings = new BrokerFindingsReporter({
        clock,
        warn,
        report: () => connection.report(),
      });
      closers.push(async () => findings.close());
    }
    const random = new RealRandom();
    const memtableBytesMax = settings.memtableBytes;
    const shard = Number(place.shard);
    await prepareDirectoryForCluster(path, {
      databaseId: () => databaseIdOf(base, shard),
      ...connection,
      disk,
      clock,
      random,
      base,
      memtableBytesMax,
      node: place.node,
      deadlines: options.deadlines,
      info: options.info ?? (() => {}),
    });
    const streams = new InterNodeMultiplexer({
      ...options,
      ...connection,
      random,
      node: place.node,
    });
    closers.push(async () => streams.close());
    const space = createDiskSpaceMeter(disk, path, { ...options, settings });
    const { follow: _, ...nodeOptions } = options;
    const node = await ClusterNode.start({
      ...nodeOptions,
      ...connection,
      ...databases(options, { base, disk: space, random, spillFiles, pressure: processMemory }),
      name: place.node,
      databaseIdOf: (rows) => databaseIdOf(rows, shard),
      random,
      base,
      ...filesOf(path, { disk, base, openStore, connection }, options),
      memtableBytesMax,
      pressure: processMemory,
      disk: space,
    });
    const process = processOf(node, { connection, path }, options);
    const stop = stopOf(node, { connection, streams, process }, options);
    closers.push(...stop.closers);
    return opened(node, { close, retire: stop.retire, streams, process, connection }, options);
  } catch (error) {
    await close();
    throw error;
  }
}

/** Returns access to the state files that the node keeps next to its rows. */
function filesOf(
  path: string,
  { connection, ...parts }: DivergedRowsDependencies & { readonly connection: NodeConnection },
  { clock, warn }: OpenNodeOptions,
): Pick<ClusterNodeOptions, "copyPlace" | "historyFile" | "setAside" | "onRowsLeft"> {
  const { disk } = parts;
  return {
    copyPlace: createRowCopyProgressFile(disk, path),
    historyFile: newestRecordFile(disk, path),
    setAside: () => saveDivergedRows(path, parts),
    onRowsLeft: async (replica, history) => {
      try {
        await history.save();
        await recordCleanShutdown({ disk, clock, path }, replica, connection);
      } catch (error) {
        warn(`Rows are not all on disk, only in the log: ${toCronosError(error).message}`);
      }
    },
  };
}

interface OpenedParts extends Pick<RunningClusterNode, "close" | "retire" | "streams" | "process"> {
  readonly connection: NodeConnection;
}

function opened(
  node: ClusterNode,
  { connection, ...rest }: OpenedParts,
  { clock, deadlines: { timeoutMs } = defaultClusterTimeouts }: OpenNodeOptions,
): RunningClusterNode {
  return {
    ...rest,
    streamAdmin: connection.streamAdmin,
    report: () => connection.report(),
    catchUp: () => catchUpWithLeader(node, { peers: connection.peers, clock, timeoutMs }),
    transfer: (to, isAwaited) => node.transfer(to, isAwaited),
    verify: (after) => {
      const { process } = rest;
      const nodesOf = (shard: number) => {
        return nodesExpectedToHoldShard(node.view.nodes, process?.assignment ?? {}, shard);
      };
      const compare = (shard: number, start: string) => {
        return process?.compare(shard, start) ?? node.check.compare(start);
      };
      const shardCount = shardCountOf(process?.roster.replicas);
      return verifyReplicas({ clock, shardCount, nodesOf, compare }, after);
    },
    holdLog: (after) => node.holdLog(after),
    flush: async (shard) => (shard === META_SHARD ? node.flush() : rest.process?.flush(shard)),
    holdLogOf: (shard) => {
      const replica = must(rest.process);
      const source = replica.sourceOf(shard);
      return async (after) => {
        const stream = await connection.logOf(shard);
        return { ...(await replica.holdLog(shard, after, source)), stream };
      };
    },
    get leader() {
      return node.leader;
    },
    get mayResumeClients() {
      return node.holdsLease && node.capabilities.supports("clientHandover");
    },
    get hasHadLeader() {
      return node.hasHadLeader;
    },
    get isCatchingUp() {
      return node.isCatchingUp;
    },
    get view() {
      const { view } = node;
      const all = [view, ...(rest.process?.roster.replicas ?? [])];
      return { ...view, differing: [...new Set(all.flatMap((each) => each.differing ?? []))] };
    },
  };
}

/** Returns the node's shutdown steps, in reverse order of execution. */
function stopOf(
  node: ClusterNode,
  { connection, streams, process }: Pick<OpenedParts, "connection" | "streams" | "process">,
  { clock, warn, deadlines: { timeoutMs } = defaultClusterTimeouts }: OpenNodeOptions,
) {
  const giveUp = (): void => {
    warn("The NATS servers do not respond: the node shuts down without them");
    streams.close();
    connection.close().catch(() => undefined);
  };
  const shutdownTimeout = new ShutdownTimeout({
    clock,
    leases: connection.leases,
    timeoutMs,
    giveUp,
  });
  const begin = async (): Promise<void> => {
    shutdownTimeout.begin();
    process?.stopping();
  };
  const end = async (): Promise<void> => {
    shutdownTimeout.end();
    process?.close();
  };
  const closers = [end, () => node.close(), () => streams.finish(), begin];
  return { closers, retire: () => begin().then(() => node.retire()) };
}

function processOf(
  node: ClusterNode,
  { connection, path }: { readonly connection: NodeConnection; readonly path: string },
  { place, clock, onSurplus, addresses, isShard = false }: OpenNodeOptions,
) {
  if (!isShard) return undefined;
  const shard = Number(place.shard);
  const name = place.node;
  const peers = connection.allPeers(replicaPeerName({ shard, node: name }));
  const own = {
    shard,
    name,
    zone: place.zone,
    readStore: () => readStoreFileChunks(path, new RealDisk()),
  };
  const mongo = addresses?.mongo;
  const random = new RealRandom();
  const endpoint = new ReplicaPeerEndpoint({
    ...own,
    mongo,
    onSurplus,
    node,
    peers,
    clock,
    random,
  });
  // A consumer of this shard can be connected through the process of any other shard. The slash
  // keeps these names apart from those of nodes.
  endpoint.roster.onHeartbeat((other) => {
    node.silentPeers.recordHeartbeat(`${other.node}/${other.shard}`);
  });
  return endpoint;
}

/** Returns the callbacks that open the engine as a leader and as a follower. */
function databases(
  { clock, settings, lead, follow }: OpenNodeOptions,
  deps: Pick<EngineDependencies, "base" | "random" | "spillFiles" | "pressure"> & {
    readonly disk: DiskSpaceProbe;
  },
): Pick<ClusterNodeOptions, "lead" | "follow"> {
  // Retain at least one memtable's worth of log. Otherwise it would be trimmed at each flush, every
  // few seconds, and a briefly disconnected node or client would miss records.
  const logKeptBytes = Math.max(settings.logKeptBytes, nominalBytes(settings, "memtableBytes"));
  const leadingSettings = { ...settings, logKeptBytes };
  const release = async (): Promise<void> => {};
  const freeBytes = async (): Promise<number> => (await deps.disk.measure()).freeBytes;
  return {
    lead: (log, leading) =>
      startLeaderServices(lead, (reports) => {
        const given = { ...reports, ...deps, log, leading, clock, settings: leadingSettings };
        return Engine.start({ ...given, release, freeBytes });
      }),
    ...(follow && {
      follow: (rows: FollowerSnapshotSource) =>
        follow((reports) => {
          return Engine.follow({ ...reports, ...deps, rows, clock, settings });
        }, rows),
    }),
  };
}

/**
 * Starts serving as the leader, and exposes the opened engine through the LeaderServices interface.
 */
async function startLeaderServices(
  lead: OpenNodeOptions["lead"],
  start: (reports: EngineCallbacks) => Promise<Engine>,
): Promise<LeaderServices> {
  let engine: Engine | undefined;
  const leader = await lead(async (reports) => (engine = await start(reports)));
  return {
    prepare: async () => engine?.prepareStart(),
    flush: async () => engine?.flush(),
    durableRows: () => engine?.durableRows,
    close: () => leader.close(),
  };
}
