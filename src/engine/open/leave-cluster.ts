/**
 * The way from a node's directory to one that stands alone:
 *
 *   node stops in order ──> all rows on disk, the place in the log in the file `node`
 *   detachNode()        ──> records behind that, if the cluster can be asked
 *                       ──> a new log that begins there ──> no file `node`
 *
 * The log in the stream stays as it is, and so do the other nodes.
 *
 * Not here: a node with several shards (offline/detach-shards.ts).
 */
import type { NodeConnection } from "../../cluster/connect-node.ts";
import { copyPlaceFile } from "../../cluster/copy-place-file.ts";
import { History, historyFile } from "../../cluster/history.ts";
import { isSameLog, nodeFile } from "../../cluster/node-file.ts";
import type { NodeState, StoppedAt } from "../../cluster/node-file.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import { hasDiverged } from "../../log/jetstream/own-history.ts";
import { positionInStream } from "../../log/jetstream/position-in-stream.ts";
import { StreamFollower } from "../../log/jetstream/stream-follower.ts";
import { beginLog } from "../../log/segments/begin-log.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { within } from "../../ports/sleep.ts";
import { Follower } from "../../shard/follower.ts";
import { openReplica } from "../../shard/replica.ts";
import type { Replica } from "../../shard/replica.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { inDirectory } from "../common/data-directory.ts";
import { storedShards } from "../layout/rows.ts";

/** How long a node that stops asks where the log is. */
const ASK_MS = 3_000;

type LogConnection = Pick<NodeConnection, "log" | "logMadeAt">;
export type OwnConnection = LogConnection & Pick<NodeConnection, "close">;

export interface NodeDirectory {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly path: string;
}

/** What a node that stops in order does last: all rows are on disk, and the directory says so. */
export async function settleRows(
  { disk, clock, path }: NodeDirectory,
  replica: Replica,
  connection: LogConnection,
): Promise<void> {
  await flush(clock, replica);
  const { log, logMadeAt } = connection;
  const stopped = await whereStopped(clock, log, replica.base.appliedIndex);
  await nodeFile(disk, path).write({ log: logMadeAt, stopped });
}

async function flush(clock: Clock, replica: Replica): Promise<void> {
  const follower = new Follower({ replica, clock });
  try {
    await follower.flush();
  } finally {
    await follower.close();
  }
  // Records without rows count, too.
  await replica.base.write([], replica.index);
}

async function whereStopped(
  clock: Clock,
  log: LogConnection["log"],
  index: number,
): Promise<StoppedAt> {
  const asked = positionInStream(log, clock, logIndex(index));
  const found = await within(clock, ASK_MS, asked).catch(() => undefined);
  // The time of the log must not go back; nobody can say more than that it is not over.
  const unknown = { index, chain: 0, time: clock.now(), epoch: epoch(0) };
  return { position: found?.position ?? unknown, newest: found?.newest };
}

export interface DetachOptions extends Omit<NodeDirectory, "path"> {
  readonly random: Random;
  readonly memtableBytesMax: number;
  readonly openStore: (directory: string) => Promise<BaseTree>;
  /** Connects to the rest of the log; absent: only what is in the directory counts. */
  readonly connect?: (() => Promise<OwnConnection>) | undefined;
  readonly info: (message: string) => void;
  readonly warn: (message: string) => void;
}

/**
 * Makes the directory of a node one that stands alone; one that does already stays as it is.
 * Throws INVALID_ARGUMENT when acknowledged writes would be lost unseen.
 */
export async function detachNode(path: string, options: DetachOptions): Promise<void> {
  const { disk, warn, openStore } = options;
  const file = nodeFile(disk, path);
  if (!(await disk.exists(`${path}/node`))) return;
  const unlock = await inDirectory(path, disk.lockDirectory(path, warn));
  try {
    const state = await file.read();
    if (state !== undefined && (await findLogDirectory(disk, path)) === undefined) {
      if ((await copyPlaceFile(disk, path).read()) !== undefined) throw notWhole(path);
      const base = await openStore(`${path}/store`);
      try {
        const stopped = await lastPosition(path, { ...options, base, state });
        if (storedShards(base) > 1) throw lacksShard(path, 1);
        await beginOwnLog(path, stopped, options);
      } finally {
        await base.close();
      }
    }
    await file.remove();
  } finally {
    await unlock();
  }
}

/** From then on the directory stands alone, with or without its file `node`. */
export async function beginOwnLog(
  path: string,
  { position, newest }: StoppedAt,
  { disk, random, info, warn }: Pick<DetachOptions, "disk" | "random" | "info" | "warn">,
): Promise<void> {
  await beginLog(disk, { directory: `${path}/records`, before: position, random });
  info(`${path} is detached from its cluster, with all records up to ${position.index}`);
  if (newest !== position.index) warn(missingText(path, position.index, newest));
}

interface Found extends DetachOptions {
  readonly base: BaseTree;
  readonly state: NodeState;
}

async function lastPosition(path: string, found: Found): Promise<StoppedAt> {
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

/** Applies what the log of the cluster has behind the rows. */
async function catchUp(
  path: string,
  { base, state, disk, clock, memtableBytesMax }: Found,
  { log: stream, logMadeAt }: LogConnection,
): Promise<StoppedAt> {
  if (!isSameLog(logMadeAt, state.log)) throw otherLog(path);
  const { newest } = await positionInStream(stream, clock, base.appliedIndex);
  return applyLog(path, newest, { base, stream, disk, clock, memtableBytesMax });
}

export interface ApplyParts extends Pick<DetachOptions, "disk" | "clock" | "memtableBytesMax"> {
  readonly base: BaseTree;
  readonly stream: LogConnection["log"];
  /** Each wait for the servers passes through it, so that it can reject instead. */
  readonly inTime?: <T>(answer: Promise<T>) => Promise<T>;
}

/** Brings the rows on disk to the record `to`, and no further. */
export async function applyLog(path: string, to: number, parts: ApplyParts): Promise<StoppedAt> {
  const { base, stream, clock, memtableBytesMax, inTime = (answer) => answer } = parts;
  const replica = openReplica(base, memtableBytesMax);
  const history = await History.open(historyFile(parts.disk, path), stream.name);
  const follower = new Follower({ replica, clock, history });
  const source = new StreamFollower({ stream, clock, history, from: logIndex(replica.index + 1) });
  try {
    while (replica.index < to) {
      for (const record of await inTime(source.next())) {
        if (record.index > to) break;
        await follower.room();
        follower.apply(record);
      }
    }
  } catch (error) {
    if (hasDiverged(error)) throw forked(path, error);
    throw isCronosError(error, "OUT_OF_RANGE") ? tooOld(path, error) : error;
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

function forked(path: string, cause: CronosError): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} has records that the NATS servers have lost, so their log does not continue ` +
      "its rows. `cronosdb repair --yes` makes a single server of the rows as they are",
    { cause, details: { path } },
  );
}

export function lacksShard(path: string, shard: number): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} has no copy of shard ${shard}. Start it with --cluster and --processes ` +
      "until it follows all shards, and detach it afterwards. With --replicas, restore a backup " +
      `instead, or copy shards/${shard} from a stopped node that has it`,
    { details: { path } },
  );
}

export function notWhole(path: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Node in ${path} was still copying rows from another node: detach that node instead`,
    { details: { path } },
  );
}

export function otherLog(path: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `The log on these servers does not belong to the node in ${path}: omit --cluster`,
    { details: { path } },
  );
}

export function tooOld(path: string, cause?: unknown): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `The log of the cluster does not reach back to what is in ${path}. Start the node with ` +
      "--cluster alone, so that it copies the rows of another one, and detach it afterwards",
    { cause, details: { path } },
  );
}
