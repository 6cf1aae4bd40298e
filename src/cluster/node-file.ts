/**
 * The file `node` marks a data directory as belonging to a cluster node, which has local rows but
 * no local log. It identifies the log stream, and records whether a clean shutdown has written all
 * rows to disk.
 */
import type { LogPosition } from "../log/segments/segment-format.ts";
import type { Disk } from "../ports/disk.ts";
import { createStateFile } from "./state-file.ts";
import type { StateFile } from "./state-file.ts";

/**
 * The tolerance when comparing creation times. Nodes that start together all request the stream,
 * each with its own time, and a server may report a different one of those times after a restart.
 */
const MADE_WITHIN_MS = 60_000;

export interface StoredNodeState {
  /** The creation time of the log stream (see isSameStreamCreationTime()). */
  readonly log: string;
  /**
   * The position at the last clean shutdown. It is absent while the node runs and after a crash,
   * when some rows may be only in the log.
   */
  readonly stopped?: ShutdownPosition;
  /**
   * The newest record of each shard after all shards were brought to mutually consistent log
   * positions (align-shards.ts). Only shard 0's file has it. It is valid while the directory has
   * exactly these shards at these records.
   */
  readonly cut?: readonly number[];
  /**
   * Set in shard 0's file during `--detach`. Other shards may already be standalone, and must not
   * rejoin the cluster.
   */
  readonly isDetaching?: boolean;
}

export interface ShutdownPosition {
  /** The newest record in the rows. Its `chain` is 0 if the log was unreachable. */
  readonly position: LogPosition;
  /** The newest record in the log at shutdown, or undefined if the log was unreachable. */
  readonly newest?: number | undefined;
}

/**
 * Returns whether two creation times belong to the same stream. A recreated stream is a different
 * log.
 */
export function isSameStreamCreationTime(madeAt: string, otherMadeAt: string): boolean {
  const apartMs = Math.abs(Date.parse(madeAt) - Date.parse(otherMadeAt));
  return madeAt === otherMadeAt || apartMs < MADE_WITHIN_MS;
}

export function nodeStateFile(disk: Disk, directory: string): StateFile<StoredNodeState> {
  return createStateFile<StoredNodeState>(disk, directory, "node");
}
