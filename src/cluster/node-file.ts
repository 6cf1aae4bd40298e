/**
 * The file `node` marks a data directory as belonging to a cluster node, which stores its data
 * locally and its log in NATS. It identifies the log stream, and records whether a clean shutdown
 * has written all data to disk.
 */
import type { LogPosition } from "../log/segments/segment-format.ts";
import type { Disk } from "../ports/disk.ts";
import { createStateFile } from "./state-file.ts";
import type { StateFile } from "./state-file.ts";

/**
 * The tolerance when comparing a NATS stream's creation times. Nodes that start together all ask to
 * create the stream, each request has its own timestamp, and a NATS server may report a different
 * one of them after a restart.
 */
const MADE_WITHIN_MS = 60_000;

export interface StoredNodeState {
  /** The creation time of the log stream (see isSameStreamCreationTime()). */
  readonly log: string;
  /**
   * The log position at the last clean shutdown. It is absent while the node runs and after a
   * crash, when some writes may be only in the log.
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
  /**
   * The position of the newest log record in the local data. Its running checksum, `chain`, is 0 if
   * the log was unreachable.
   */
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
