/**
 * Converts a cluster node's directory into a standalone database:
 *
 *   clean shutdown ──> all rows on disk, the log position in the file `node`
 *   detachNode()   ──> newer records applied, if the cluster is reachable
 *                  ──> a new local log that starts there ──> file `node` removed
 *
 * The cluster's stream and the other nodes are not changed.
 *
 * Nodes with several shards are handled by offline/detach-shards.ts.
 */
import type { NodeConnection } from "../../cluster/connect-node.ts";
import { createRowCopyProgressFile } from "../../cluster/copy-progress-file.ts";
import { NewestRecordTracker, newestRecordFile } from "../../cluster/newest-record-tracker.ts";
import { isSameStreamCreationTime, nodeStateFile } from "../../cluster/node-file.ts";
import type { StoredNodeState, ShutdownPosition } from "../../cluster/node-file.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { isDivergedHistoryError } from "../../log/jetstream/local-history.ts";
import { findRecordPosition } from "../../log/jetstream/find-record-position.ts";
import { StreamFollower } from "../../log/jetstream/stream-follower.ts";
import { createEmptyLogAfter } from "../../log/segments/begin-log.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { FollowerLogApplier } from "../../shard/follower.ts";
import { openReplica } from "../../shard/replica.ts";
import type { Replica } from "../../shard/replica.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { FlushJournal } from "../../store/flush-journal.ts";
import { explainDirectoryErrors } from "../common/data-directory.ts";
import { storedShardCount } from "../layout/rows.ts";

/** How long a stopping node waits to learn its position in the log. */
const POSITION_TIMEOUT_MS = 3_000;

type LogConnection = Pick<NodeConnection, "log" | "logMadeAt">;
export type DetachConnection = LogConnection & Pick<NodeConnection, "close">;

export interface NodeDirectory {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly path: string;
}

/** Performs the last step of a clean shutdown: flushes all rows and records the log position. */
export async function recordCleanShutdown(
  { disk, clock, path }: NodeDirectory,
  replica: Replica,
  connection: LogConnection,
): Promise<void> {
  await flush(clock, replica);
  const { log, logMadeAt } = connection;
  const stopped = await whereStopped(clock, log, replica.base.appliedIndex);
  await nodeStateFile(disk, path).write({ log: logMadeAt, stopped });
}

async function flush(clock: Clock, replica: Replica): Promise<void> {
  const follower = new FollowerLogApplier({ replica, clock });
  try {
    await follower.flush();
  } finally {
    await follower.close();
  }
  // The empty write advances the applied index past records that changed no rows.
  await replica.base.write([], replica.index);
}

async function whereStopped(
  clock: Clock,
  log: LogConnection["log"],
  index: number,
): Promise<ShutdownPosition> {
  const request = findRecordPosition(log, clock, logIndex(index));
  const found = await awaitWithTimeout(clock, POSITION_TIMEOUT_MS, request).catch(() => undefined);
  // If the record's position is unknown, use the current time for it. Log time must never decrease,
  // and no other upper bound is known.
  const unknown = { index, chain: 0, time: clock.now(), epoch: epoch(0) };
  return { position: found?.position ?? unknown, newest: found?.newest };
}

export interface DetachOptions extends Omit<NodeDirectory, "path"> {
  readonly random: Random;
  readonly memtableBytesMax: number;
  readonly openStore: (directory: string) => Promise<BaseTree>;
  /** Connects to the cluster to read newer records. If omitted, only local data is used. */
  readonly connect?: (() => Promise<DetachConnection>) | undefined;
  readonly info: (message: string) => void;
  readonly warn: (message: string) => void;
}

/**
 * Makes a node's directory standalone, or does nothing if it already is. Throws INVALID_ARGUMENT if
 * acknowledged writes could be lost silently.
 */
export async function detachNode(path: string, options: DetachOptions): Promise<void> {
  const { disk, warn, openStore } = options;
  const file = nodeStateFile(disk, path);
  if (!(await disk.exists(`${path}/node`))) return;
  const unlock = await explainDirectoryErrors(path, disk.lockDirectory(path, warn));
  try {
    const state = await file.read();
    if (state !== undefined && (await findLogDirectory(disk, path)) === undefined) {
      if ((await createRowCopyProgressFile(disk, path).read()) !== undefined)
        throw incompleteCopyError(path);
      const base = await openStore(`${path}/store`);
      try {
        const stopped = await lastPosition(path, { ...options, base, state });
        if (storedShardCount(base) > 1) throw missingShardError(path, 1);
        await startStandaloneLog(path, stopped, options);
      } finally {
        await base.close();
      }
    }
    await file.remove();
  } finally {
    await unlock();
  }
}

/** Starts a local log. After this the directory is standalone, even if its file `node` remains. */
export async function startStandaloneLog(
  path: string,
  { position, newest }: ShutdownPosition,
  { disk, random, info, warn }: Pick<DetachOptions, "disk" | "random" | "info" | "warn">,
): Promise<void> {
  // A killed node can have left this file, and a standalone server would never remove it.
  await new FlushJournal(disk, `${path}/store`).remove();
  await createEmptyLogAfter(disk, { directory: `${path}/records`, before: position, random });
  info(`${path} is detached from its cluster, with all records up to ${position.index}`);
  if (newest !== position.index) warn(missingText(path, position.index, newest));
}

interface Found extends DetachOptions {
  readonly base: BaseTree;
  readonly state: StoredNodeState;
}

async function lastPosition(path: string, found: Found): Promise<ShutdownPosition> {
  const { connect, base, state } = found;
  if (connect !== undefined) {
    const connection = await connect();
    try {
      return await catchUp(path, found, connection);
    } finally {
      await connection.close();
    }
  }
  const { stopped } = state;
  if (stopped !== undefined && stopped.position.index === base.appliedIndex) return stopped;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} was not shut down cleanly: records after ${base.appliedIndex} may be only ` +
      "in the log of the cluster. Add --cluster with its servers to read them from there. " +
      "Without the servers, `cronosdb repair --yes` continues without these records",
    { details: { path, appliedIndex: base.appliedIndex } },
  );
}

/** Applies the cluster's records that are newer than the local rows. */
async function catchUp(
  path: string,
  { base, state, disk, clock, memtableBytesMax }: Found,
  { log: stream, logMadeAt }: LogConnection,
): Promise<ShutdownPosition> {
  if (!isSameStreamCreationTime(logMadeAt, state.log)) throw logMismatchError(path);
  const { newest } = await findRecordPosition(stream, clock, base.appliedIndex);
  return applyClusterLogUpTo(path, newest, { base, stream, disk, clock, memtableBytesMax });
}

export interface ApplyLogDependencies extends Pick<
  DetachOptions,
  "disk" | "clock" | "memtableBytesMax"
> {
  readonly base: BaseTree;
  readonly stream: LogConnection["log"];
  /** Wraps every wait for the NATS servers, so that the caller can impose a timeout. */
  readonly inTime?: <T>(answer: Promise<T>) => Promise<T>;
}

/** Applies and flushes the records up to exactly index `to`. */
export async function applyClusterLogUpTo(
  path: string,
  to: number,
  deps: ApplyLogDependencies,
): Promise<ShutdownPosition> {
  const { base, stream, clock, memtableBytesMax, inTime = (answer) => answer } = deps;
  const replica = openReplica(base, memtableBytesMax);
  const history = await NewestRecordTracker.open(newestRecordFile(deps.disk, path), stream.name);
  const follower = new FollowerLogApplier({ replica, clock, history });
  const source = new StreamFollower({ stream, clock, history, from: logIndex(replica.index + 1) });
  try {
    while (replica.index < to) {
      for (const record of await inTime(source.next())) {
        if (record.index > to) break;
        await follower.backpressure();
        follower.apply(record);
      }
    }
  } catch (error) {
    if (isDivergedHistoryError(error)) throw divergedError(path, error);
    throw isCronosError(error, "OUT_OF_RANGE") ? nodeBehindTrimmedLogError(path, error) : error;
  } finally {
    source.close();
    await follower.close();
  }
  await history.save();
  await flush(clock, replica);
  return inTime(whereStopped(clock, stream, replica.index));
}

function missingText(path: string, index: number, newest: number | undefined): string {
  const missing =
    newest === undefined
      ? `Any writes that the cluster acknowledged after record ${index} are not in ${path}`
      : `Records ${index + 1} to ${newest}, which the cluster had acknowledged, are not in ${path}`;
  return `${missing}. To recover them, restore a backup of the cluster, or detach another node`;
}

function divergedError(path: string, cause: CronosError): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} has records that the NATS servers have lost, so their log does not continue ` +
      "its rows. `cronosdb repair --yes` makes a single server of the rows as they are",
    { cause, details: { path } },
  );
}

export function missingShardError(path: string, shard: number): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} has no copy of shard ${shard}. Start it with --cluster and --processes ` +
      "until it follows all shards, and detach it afterwards. With --replicas, restore a backup " +
      `instead, or copy shards/${shard} from a stopped node that has it`,
    { details: { path } },
  );
}

export function incompleteCopyError(path: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} was still copying rows from another node: detach that node instead`,
    { details: { path } },
  );
}

export function logMismatchError(path: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `The log on these servers does not belong to the node in ${path}: omit --cluster`,
    { details: { path } },
  );
}

export function nodeBehindTrimmedLogError(path: string, cause?: unknown): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `The log of the cluster does not reach back to what is in ${path}. Start the node with ` +
      "--cluster alone, so that it copies the rows of another one, and detach it afterwards",
    { cause, details: { path } },
  );
}
