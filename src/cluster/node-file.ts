/**
 * The file `node` in the data directory of a node: its rows are here, its log is not. It tells
 * which log that is, and whether the rows are all on disk, as after a stop in order.
 */
import type { LogPosition } from "../log/segments/segment-format.ts";
import type { Disk } from "../ports/disk.ts";
import { stateFile } from "./state-file.ts";
import type { StateFile } from "./state-file.ts";

/**
 * Nodes that start at once ask for the stream at once, and each request sets its time. Which of
 * these a server tells may change when it is started again.
 */
const MADE_WITHIN_MS = 60_000;

export interface NodeState {
  /** When the stream of the log was made; see isSameLog(). */
  readonly log: string;
  /** Absent while the node runs, and after it was killed: rows may be only in the log then. */
  readonly stopped?: StoppedAt;
  /**
   * Only in the file of shard 0, once the shards are aligned: the newest record of each. It counts
   * while the directory has just these shards, and each store is exactly there.
   */
  readonly cut?: readonly number[];
  /** In the same file: other shards may stand alone already, and must not enter the cluster. */
  readonly isDetaching?: boolean;
}

export interface StoppedAt {
  /** The newest record in the rows. `chain` is 0 when the log could not be asked. */
  readonly position: LogPosition;
  /** The newest record in the log then; undefined: it could not be asked. */
  readonly newest?: number | undefined;
}

/** Whether streams that were made at these times are one: made again later, it is another log. */
export function isSameLog(madeAt: string, otherMadeAt: string): boolean {
  const apartMs = Math.abs(Date.parse(madeAt) - Date.parse(otherMadeAt));
  return madeAt === otherMadeAt || apartMs < MADE_WITHIN_MS;
}

export function nodeFile(disk: Disk, directory: string): StateFile<NodeState> {
  return stateFile<NodeState>(disk, directory, "node");
}
