/**
 * The blocks of a backup of a cluster with several shards, on any of its nodes that runs: the
 * store of one replica of each, and the logs behind them from their streams. The leaders have
 * different clocks, so no moment is a cut: causal-cut.ts finds one.
 */
import { must } from "../../base/assert.ts";
import type { HeldLog } from "../../cluster/log-holds.ts";
import type { Clock } from "../../ports/clock.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { blocksOfShards } from "./blocks-of-shards.ts";
import type { CutLog, HeldShard, ShardLogs, ShardsBackup } from "./blocks-of-shards.ts";
import { causalCut } from "./causal-cut.ts";
import { GrowingStream } from "./growing-stream.ts";
import { extentOf, nodeLogBlocks, overtaken } from "./node-log-blocks.ts";
import type { BackupParts } from "./record-blocks.ts";

export interface NodeShard {
  readonly shard: number;
  /** See ClusterNode.holdLog(). Called several times in a backup, for the newest record. */
  readonly holdLog: (after?: number) => Promise<HeldLog>;
}

export interface NodeBackupParts extends BackupParts {
  /** See ClusterNode.holdLog(). */
  readonly holdLog: (after?: number) => HeldLog;
  /** All shards of the cluster beside the meta shard, as they are now; it must leave none out. */
  readonly further?: () => Promise<readonly NodeShard[]>;
}

interface Hold {
  readonly held: HeldLog;
  readonly again: () => Promise<HeldLog>;
}

export async function* nodeShardBlocks(
  backup: Omit<ShardsBackup, "further"> & { readonly further: readonly NodeShard[] },
  parts: NodeBackupParts,
): AsyncGenerator<BackupBlock, void> {
  const isFull = backup.since === undefined;
  const logs: ShardLogs<Hold> = {
    async hold(shard, after) {
      const { holdLog } = backup.further.find((each) => each.shard === shard) ?? parts;
      const again = async (): Promise<HeldLog> => holdLog(after);
      return { held: await again(), again };
    },
    release: ({ held }) => held.release(),
    remoteStore: ({ held }) => held.readStore?.(),
    async cut(all) {
      const time = parts.clock.now();
      const streams = all.map((each) => new StreamLog(each, parts.clock, isFull));
      const cut = await causalCut(streams, parts.clock);
      return streams.map((log, at) => () => log.upTo(must(cut[at]), time));
    },
    further: async () => numbersOf((await parts.further?.()) ?? []),
  };
  try {
    yield* blocksOfShards({ ...backup, further: numbersOf(backup.further) }, logs, parts.disk);
  } catch (error) {
    throw isFull ? overtaken(error) : error;
  }
}

function numbersOf(shards: readonly NodeShard[]): number[] {
  return shards.map(({ shard }) => shard).sort((a, b) => a - b);
}

class StreamLog extends GrowingStream {
  readonly #held: HeldLog;
  readonly #clock: Clock;
  readonly #after: number;
  readonly #needed: number;

  constructor({ log, after, needed }: HeldShard<Hold>, clock: Clock, isFull: boolean) {
    const least = isFull ? Math.max(needed, log.held.wholeFrom) : needed;
    super(log.held.stream, clock, async () => {
      const heard = await log.again();
      heard.release();
      return Math.max(least, heard.newest);
    });
    this.#held = log.held;
    this.#clock = clock;
    this.#after = after;
    this.#needed = least;
  }

  async upTo(to: number, time: number): ReturnType<CutLog> {
    const extent = { ...(await extentOf(this.#held, this.#clock, to)), time };
    // A log that ends before the other backup is told to be another one by its last record.
    const after = Math.min(this.#after, to);
    const source = { log: this.#held, clock: this.#clock, extent };
    const blocks = nodeLogBlocks(source, { after, needed: this.#needed, to });
    return { first: extent.runs?.first ?? 1, blocks };
  }
}
