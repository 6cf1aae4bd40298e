/**
 * Prepares a data directory for use by a cluster node, depending on what it contains:
 *
 *   nothing                   it stays empty, and the node copies the other nodes' data
 *   a node of this cluster    it stays unchanged
 *   a standalone database     its log moves to the cluster (cluster/move-log.ts)
 *   another cluster's node    it is rejected
 *
 * A move goes: log ──> rows on disk ──> log in the stream ──> file `node` ──> log removed. Until
 * the last step the directory can still be opened standalone, and every step is safe to repeat.
 */
import { newestRecordFile } from "../../cluster/newest-record-tracker.ts";
import { LeaderLease } from "../../cluster/leader-lease.ts";
import { moveLogToCluster } from "../../cluster/move-log.ts";
import type { MoveLogOptions } from "../../cluster/move-log.ts";
import { isSameStreamCreationTime, nodeStateFile } from "../../cluster/node-file.ts";
import type { ShutdownPosition } from "../../cluster/node-file.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import { isTransientReadError } from "../../log/jetstream/fetch-message.ts";
import type { ShardStream } from "../../log/jetstream/shard-stream.ts";
import { removeLog } from "../../log/segments/begin-log.ts";
import { findLogDirectory, openLogDirectory } from "../../log/segments/log-directory.ts";
import { openSegmentLog } from "../../log/segments/segment-log.ts";
import { retry } from "../../ports/backoff.ts";
import type { Disk } from "../../ports/disk.ts";
import { openReplica } from "../../shard/replica.ts";
import { replayLogIntoReplica } from "../../shard/replay.ts";
import type { BaseTree, ReadView } from "../../store/base-tree.ts";
import { databaseId } from "../common/database-id.ts";
import { readShardIdentity } from "../layout/rows.ts";

/** How long to retry reading the lease, since NATS may be electing a leader for its stream. */
const LEASE_TIMEOUT_MS = 30_000;
const LEASE_RETRY_MS = 250;

export interface PrepareForClusterOptions extends Omit<MoveLogOptions, "own" | "stream"> {
  readonly disk: Disk;
  readonly base: BaseTree;
  readonly memtableBytesMax: number;
  readonly log: ShardStream;
  /** The creation time of the log's stream, which identifies the log. */
  readonly logMadeAt: string;
  readonly databaseId?: () => string | undefined;
  readonly info: (message: string) => void;
}

/**
 * The caller must hold the lock on `path`. Throws INVALID_ARGUMENT if the directory contains a
 * different database than the cluster.
 */
export async function prepareDirectoryForCluster(
  path: string,
  options: PrepareForClusterOptions,
): Promise<void> {
  const { disk, base, logMadeAt, info } = options;
  const file = nodeStateFile(disk, path);
  if ((await findLogDirectory(disk, path)) === undefined) {
    const before = await file.read();
    const isOtherLog = before !== undefined && !isSameStreamCreationTime(before.log, logMadeAt);
    if (base.appliedIndex > 0 && (isOtherLog || (await isOtherDatabase(options)))) {
      throw otherLogError(path, options.log.name);
    }
    if (base.appliedIndex > 0 && before === undefined) await refuseWithoutLog(disk, path);
    await completeHistory(path, before?.stopped, options);
    await file.write({ log: logMadeAt });
    return;
  }
  const head = await moveOwnLog(path, options);
  await file.write({ log: logMadeAt });
  // Remove an earlier version's log first. Without records/, it would be mistaken for the current
  // log.
  await removeLog(disk, `${path}/log`);
  await removeLog(disk, `${path}/records`);
  // Remove the file that lists the events held by in-process handlers; a cluster node does not use
  // it.
  if (await disk.exists(`${path}/in-work`)) await disk.remove(`${path}/in-work`);
  info(`The database in ${path} now belongs to the cluster, with all of its ${head} records`);
}

/** Returns the database id stored in a shard, or undefined if it is missing or unreadable. */
export function databaseIdOf(rows: ReadView, shard: number): string | undefined {
  try {
    return shard === META_SHARD ? databaseId(rows) : readShardIdentity(rows)?.database;
  } catch {
    // Ignore a damaged row, so that it cannot prevent lease renewal. Code that needs the row
    // reports the error.
    return undefined;
  }
}

/** Compares database ids, because two clusters' streams can have the same creation time. */
async function isOtherDatabase(options: PrepareForClusterOptions): Promise<boolean> {
  const own = options.databaseId?.();
  if (own === undefined) return false;
  const lease = new LeaderLease({ ...options, stream: options.leases });
  const rule = {
    firstMs: LEASE_RETRY_MS,
    forMs: LEASE_TIMEOUT_MS,
    isTransient: isTransientReadError,
  };
  await retry(options.clock, rule, () => lease.poll());
  return (lease.claim.database ?? own) !== own;
}

/**
 * Brings the file `history` up to date. Earlier CronosDB versions and offline shard alignment write
 * rows without updating it.
 */
async function completeHistory(
  path: string,
  stopped: ShutdownPosition | undefined,
  { disk, base }: PrepareForClusterOptions,
): Promise<void> {
  const file = newestRecordFile(disk, path);
  if (((await file.read())?.index ?? 0) >= base.appliedIndex) return;
  const { index, chain: crc = 0 } = stopped?.position ?? {};
  await (index === base.appliedIndex && crc !== 0 ? file.write({ index, crc }) : file.remove());
}

/**
 * Throws if the directory has traces of a lost log. Nodes of earlier versions also lack the file
 * `node`, but they never had a local log. Such traces therefore mean a standalone database whose
 * newest records are missing.
 */
async function refuseWithoutLog(disk: Disk, path: string): Promise<void> {
  for (const name of ["records", "log", "in-work"]) {
    if (!(await disk.exists(`${path}/${name}`))) continue;
    const state = `Database in ${path} has no log: ${path}/records holds no segments`;
    throw missingFileError(state, `${path}/records`, { isRepairable: true });
  }
}

/** Flushes the local log to the base tree and copies it to the stream. Returns its last index. */
async function moveOwnLog(path: string, options: PrepareForClusterOptions): Promise<number> {
  const { disk, base, memtableBytesMax, log: stream, info } = options;
  const directory = await openLogDirectory(disk, path);
  const own = await openSegmentLog(directory, options);
  try {
    const replica = openReplica(base, memtableBytesMax);
    await replayLogIntoReplica(own, replica, { hasDiskSpace: async () => true });
    replica.store.freeze(replica.index);
    await replica.store.flush(replica.index);
    info(`Moving the log of ${path} to stream ${stream.name} of the cluster`);
    await moveLogToCluster({ ...options, own, stream });
    await base.write([], own.head);
    const crc = await own.crcBefore(logIndex(own.head + 1));
    await newestRecordFile(disk, path).write({ index: own.head, crc });
    return own.head;
  } finally {
    await own.close();
  }
}

function otherLogError(path: string, stream: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Directory ${path} belongs to another log than stream ${stream}. Check --cluster and ` +
      "--cluster-name. If the NATS servers have lost the log, this directory may be the last " +
      "copy: keep it, and see `cronosdb cluster rebuild`. If the cluster has been rebuilt from " +
      "another node, give this one a new --data-dir",
    { details: { path, stream } },
  );
}
