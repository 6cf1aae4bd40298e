/**
 * The operator's view of the layers below the data models: the log, the disk and the timing wheel.
 */
import type { CompactionControl } from "../common/compaction.ts";

/** The status of the node's log and of the disk that holds it. */
export interface LogStatus {
  /** The names of the segment files, oldest first. A replicated log reports its stream's name. */
  readonly segmentFiles: readonly string[];
  /** The indexes of the oldest and newest records, or 0 if the log is empty. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /** The number of entries in the log's in-memory sparse indexes. */
  readonly indexEntries: number;
  /** The write times of the oldest and newest records in Unix ms, or 0 if the log is empty. */
  readonly oldestAt: number;
  readonly newestAt: number;
  readonly bytes: number;
  /** The free space on the file system in bytes, or 0 for an in-memory database. */
  readonly freeBytes: number;
}

export interface CompactResult {
  readonly segmentsRemoved: number;
  readonly bytesFreed: number;
}

export interface AdminApi {
  readonly nodeId: string;
  /**
   * The tick interval and slot count of the timing wheel, the scheduler's circular array of timers.
   */
  readonly wheel: { readonly tickMs: number; readonly slots: number };
  logStatus(): Promise<LogStatus>;
  /**
   * Returns the number of segment files, for callers that lack permission for logStatus(). If this
   * method is absent, use logStatus().
   */
  segmentCount?(): Promise<number>;
  /**
   * Flushes the memtable to the base tree, so that every log segment except the last can be
   * deleted. This also happens automatically once enough data has accumulated. Rejects if the log
   * could not be trimmed.
   */
  compact(): Promise<CompactResult>;
  /** Starts or reports the rewriting of the store's files without their free space. */
  readonly compaction?: CompactionControl | undefined;
}
