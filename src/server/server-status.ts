/** Builds the response of GET /api/v1/server, which describes this process and its machine. */
import { resolve } from "node:path";
import { productVersion } from "../base/product-version.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import type { Clock } from "../ports/clock.ts";
import { RealDisk } from "../ports/real-disk.ts";
import { systemMemoryBytes } from "../ports/system-memory.ts";
import type { ServerStatus } from "../protocols/http/server-control.ts";
import type { ShardMemoryStatus } from "../protocols/memory-budget-status.ts";
import { formatListenAddress } from "./config/listen-address.ts";
import type { ListenAddress } from "./config/listen-address.ts";
import type { ServerConfig } from "./config/server-config.ts";
import type { BackupStatistics } from "./backup-scheduler.ts";
import { describeMemoryBudget } from "./memory-status.ts";
import type { MemoryUseSource } from "./memory-status.ts";
import type { RecordedStall } from "./recent-stalls.ts";

export interface ServerStatusInputs extends Pick<
  ServerStatus,
  "eventLoopDelay" | "logSync" | "settings"
> {
  readonly config: ServerConfig;
  readonly clock: Clock;
  readonly engine?: MemoryUseSource;
  readonly backups: BackupStatistics;
  readonly damagedReads: number;
  readonly stalls: readonly RecordedStall[];
  /** The enabled listeners, keyed by name. */
  readonly listeners: ReadonlyMap<string, StatusOfListener>;
  /** The connection counts of each other process, keyed by listener name. */
  readonly others?: readonly Readonly<Record<string, number>>[];
  readonly otherMemory?: readonly ShardMemoryStatus[];
}

interface StatusOfListener {
  readonly address: ListenAddress;
  connections?(): number;
}

export async function buildServerStatus(parts: ServerStatusInputs): Promise<ServerStatus> {
  const { config, clock, eventLoopDelay, stalls, logSync, settings, damagedReads } = parts;
  const { lastSuccess, failure, continuous } = parts.backups;
  const listeners = [...parts.listeners];
  const addresses = listeners.map(([name, { address }]) => [name, formatListenAddress(address)]);
  const connections = listeners.flatMap(([name, listener]) => {
    const more = (parts.others ?? []).reduce((sum, counts) => sum + (counts[name] ?? 0), 0);
    return listener.connections === undefined ? [] : [[name, listener.connections() + more]];
  });
  const uptimeMs = Math.round(process.uptime() * 1_000);
  return {
    version: productVersion,
    node: config.engine.nodeId,
    startedAt: clock.now() - uptimeMs,
    uptimeMs,
    addresses: Object.fromEntries(addresses) as ServerStatus["addresses"],
    dataDir: resolve(config.dataDir),
    ...(await diskOf(config.dataDir)),
    memory: memory(parts),
    eventLoopDelay,
    ...(stalls.length > 0 && { stalls }),
    logSync,
    ...(lastSuccess !== undefined && { lastBackupAt: lastSuccess }),
    ...(failure !== undefined && { backupFailure: failure }),
    ...(continuous !== undefined && { continuousBackup: continuous }),
    ...(damagedReads > 0 && { damagedReads }),
    connections: Object.fromEntries(connections) as ServerStatus["connections"],
    settings,
  };
}

/**
 * Returns the disk space, or nothing on an error, so that the status still works on a failed disk.
 */
async function diskOf(path: string): Promise<Pick<ServerStatus, "disk">> {
  const disk = new RealDisk();
  return Promise.all([disk.freeBytes(path), disk.totalBytes(path)]).then(
    ([freeBytes, totalBytes]) => ({ disk: { freeBytes, totalBytes } }),
    () => ({}),
  );
}

function memory({ engine, config, otherMemory = [] }: ServerStatusInputs): ServerStatus["memory"] {
  const { rss: residentBytes, heapUsed: heapBytes } = process.memoryUsage();
  const budget = describeMemoryBudget(engine, config.engine);
  const shards = otherMemory.length > 0 && {
    shards: [{ shard: META_SHARD, budget }, ...otherMemory],
  };
  return { residentBytes, heapBytes, totalBytes: systemMemoryBytes(), budget, ...shards };
}
