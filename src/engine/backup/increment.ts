/** Checks that an incremental backup continues exactly where the previous backup ended. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import type { BackupBlock } from "./backup-blocks.ts";

type LastRecord = Pick<LogPosition, "index" | "chain">;

/** Why no increment can follow a backup: the shards, the history or the start of the log differ. */
export type ChainBreak = "shards" | "history" | "trimmed";

export interface ShardBackupEndPosition extends LastRecord {
  readonly shard: number;
}

/** The last record of a backup's meta shard and, in `further`, of each of its other shards. */
export interface BackupEndPosition extends LastRecord {
  readonly further?: readonly ShardBackupEndPosition[];
}

/**
 * Passes through the log blocks of an incremental backup. `first` is the log's oldest record.
 * Throws OUT_OF_RANGE if records after `since` have been trimmed, and INVALID_ARGUMENT if the log
 * does not contain the previous backup's last record.
 */
export async function* incrementalBackupBlocks(
  blocks: AsyncIterable<BackupBlock>,
  { first, since }: { readonly first: number; readonly since: LastRecord },
): AsyncGenerator<BackupBlock, void> {
  if (first > since.index + 1) throw logTooShort(first, since);
  for await (const block of blocks) {
    if (block.kind === "log") checkContinued(block.before, since);
    yield block.kind === "log" ? { ...block, needed: since.index } : block;
  }
}

/** Throws INVALID_ARGUMENT unless the previous backup has exactly these non-meta shards. */
export function checkSameShards(
  further: readonly number[],
  since: BackupEndPosition | undefined,
): void {
  if (since === undefined) return;
  const now = formatShards(further);
  const before = formatShards(nonMetaShardsOf(since));
  if (now === before) return;
  const state = `The database has ${now}, but the previous backup has ${before}`;
  throw brokenChainError("shards", `${state}: make a full backup`);
}

/** Returns a shard's last record in the backup, or undefined if the backup lacks that shard. */
export function lastRecordOfShard(end: BackupEndPosition, shard: number): LastRecord | undefined {
  return shard === META_SHARD ? end : end.further?.find((each) => each.shard === shard);
}

export function nonMetaShardsOf({ further = [] }: Pick<BackupEndPosition, "further">): number[] {
  return further.map(({ shard }) => shard);
}

/** Formats a set of shards for messages. The result does not depend on their order. */
export function formatShards(further: readonly number[]): string {
  if (further.length === 0) return "one shard";
  return `the shards ${[META_SHARD, ...further].sort((a, b) => a - b).join(", ")}`;
}

function checkContinued(inLog: LastRecord, since: LastRecord): void {
  if (inLog.index === since.index && inLog.chain === since.chain) return;
  const state = "The previous backup is of another database, or of another state of this one";
  throw brokenChainError("history", `${state}: make a full backup`);
}

function logTooShort(first: number, { index }: LastRecord): CronosError {
  const state = `it begins with record ${first}, but the previous backup ends with ${index}`;
  const advice = "Make a full backup, and let the server keep more with --log-keep";
  return brokenChainError("trimmed", `The log lacks the required records: ${state}. ${advice}`);
}

function brokenChainError(chainBreak: ChainBreak, text: string): CronosError {
  const code = chainBreak === "trimmed" ? "OUT_OF_RANGE" : "INVALID_ARGUMENT";
  return new CronosError(code, text, { details: { chainBreak } });
}

/** Returns undefined if an increment has failed for a reason that a full backup would not avoid. */
export function chainBreakOf(error: unknown): ChainBreak | undefined {
  if (!isCronosError(error)) return undefined;
  const { chainBreak } = error.details as { readonly chainBreak?: ChainBreak };
  return chainBreak ?? (error.code === "OUT_OF_RANGE" ? "trimmed" : undefined);
}
