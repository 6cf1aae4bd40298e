/** What quotas and full disks need to know about a write, also across shards. */

/**
 * What an operation that consumes may add beyond the bytes that it has declared. Queue libraries
 * store a lock, timestamps and a result in the script that takes or finishes a job.
 */
export const BOOKKEEPING_BYTES = 16 * 1024;

export type WriteOutcomeListener = (isApplied: boolean) => void;

/** How one shard's part of a transaction changes the usage of a quota or a cache. */
export interface UsagePart {
  /** The name of the quota's namespace, or the id of the cache's. */
  readonly owner: string | number;
  /** The usage on that shard before the transaction. */
  readonly storedBytes: number;
  readonly bytes: number;
  /** The part of `bytes` for which the transaction can be rejected. */
  readonly ownBytes: number;
  /** See Transaction.consume(). */
  readonly consumedBytes: number | undefined;
  readonly defines: boolean;
}

/** How one shard's part of a transaction changes the use of its disk. */
export interface DiskPart {
  /** It is 0 unless the disk is full. */
  readonly addedBytes: number;
  /** See Transaction.consume(). */
  readonly consumedBytes: number | undefined;
  /** The message of the DISK_FULL error, if the part alone would be rejected. */
  readonly refusal?: string | undefined;
}

/** What a shard reports when it prepares, so that the commit-point shard can check the totals. */
export interface PreparedUsage {
  readonly parts: UsagePart[];
  disk?: DiskPart | undefined;
}

export type UsageByShard = readonly (readonly [shard: number, usage: PreparedUsage])[];

/** Describes an operation that a cross-shard transaction prepares. */
export interface PreparedWrite {
  /** The size of the change history that it stores when it finishes. */
  readonly historyBytes: number;
  /** If given, the guard adds to it instead of rejecting, and the commit-point shard decides. */
  readonly parts: UsagePart[] | undefined;
}
