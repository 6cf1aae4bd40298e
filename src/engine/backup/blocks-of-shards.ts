/**
 * The order of a backup of several shards, wherever their logs are: all stores, then all logs up to
 * a cut, that of the meta shard last. A backup behind another one has no stores.
 *
 * The cut is a state which a crash could have left: with a record it has those of other shards
 * because of which that was written. So a transaction over several shards is in the backup as a
 * whole, or the first start rolls it back.
 */
import { must } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { StorePieces } from "../../cluster/log-holds.ts";
import { META } from "../../cluster/slot-map.ts";
import type { Disk } from "../../ports/disk.ts";
import { shardDirectory } from "../layout/directories.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { checkSameShards, continuing, endOfShard, shownShards } from "./increment.ts";
import type { BackupEnd } from "./increment.ts";
import { storeBlocks } from "./store-blocks.ts";

export interface ShardsBackup {
  readonly dataDir: string;
  /** The shards beside the meta shard. */
  readonly further: readonly number[];
  readonly since?: BackupEnd | undefined;
}

export interface HeldShard<Log> {
  readonly log: Log;
  /** The backup has the records behind this one. */
  readonly after: number;
  /** The newest record of which the store has something; 0 without a store. */
  readonly needed: number;
}

/** Called when it is the turn of that log, which may have been trimmed since the cut. */
export type CutLog = () => Promise<{
  /** The oldest record that is there. */
  readonly first: number;
  /** From "log" to "end". */
  readonly blocks: AsyncIterable<BackupBlock>;
}>;

export interface ShardLogs<Log> {
  /** Keeps the records behind `after`; without it, those that the store does not have. */
  hold(shard: number, after: number | undefined): Promise<Log>;
  release(log: Log): Promise<void> | void;
  /** Undefined: the store is in the data directory. */
  remoteStore?(log: Log): StorePieces | undefined;
  /** Each log up to a cut that has all that was acknowledged until now. */
  cut(all: readonly HeldShard<Log>[]): Promise<readonly CutLog[]>;
  /** The shards beside the meta shard as they are now. */
  further(): Promise<readonly number[]>;
}

export async function* blocksOfShards<Log>(
  { dataDir, further, since }: ShardsBackup,
  logs: ShardLogs<Log>,
  disk: Disk,
): AsyncGenerator<BackupBlock, void> {
  checkSameShards(further, since);
  const shards = [...further, META];
  const ends = shards.map((shard) => since && must(endOfShard(since, shard)));
  const held: Log[] = [];
  try {
    const all: HeldShard<Log>[] = [];
    for (const [at, shard] of shards.entries()) {
      const after = ends[at]?.index;
      const log = await logs.hold(shard, after);
      held.push(log);
      // Nothing is needed: a log that ends before the other backup is not damaged, but another one.
      if (after !== undefined) all.push({ log, after, needed: 0 });
      else {
        yield { kind: "shard", shard };
        const store = logs.remoteStore?.(log) ?? storeBlocks(shardDirectory(dataDir, shard), disk);
        const { min, max } = yield* store;
        all.push({ log, after: min, needed: max });
      }
    }
    const cut = await logs.cut(all);
    if (shownShards(await logs.further()) !== shownShards(further)) {
      throw new CronosError("CONFLICT", "Shards were added or removed meanwhile");
    }
    for (const [at, shard] of shards.entries()) {
      const { first, blocks } = await must(cut[at])();
      const end = ends[at];
      yield* logOfShard(shard, end ? continuing(blocks, { first, since: end }) : blocks);
    }
  } finally {
    for (const log of held) await logs.release(log);
  }
}

async function* logOfShard(
  shard: number,
  blocks: AsyncIterable<BackupBlock>,
): AsyncGenerator<BackupBlock, void> {
  yield { kind: "shard", shard };
  try {
    for await (const block of blocks) {
      yield block.kind === "end" && shard !== META ? { ...block, kind: "shard end" } : block;
    }
  } catch (cause) {
    const { code, message } = toCronosError(cause);
    throw new CronosError(code, `Shard ${shard}: ${message}`, { cause });
  }
}
