/** Implements AdminApi on top of the log, the shard and the disk of an open database. */
import type { Log } from "../../log/log.ts";
import { FollowerShard } from "../../shard/follower-shard.ts";
import type { Shard } from "../../shard/shard.ts";
import type { AdminApi, CompactResult, LogStatus } from "./admin-api.ts";
import { databaseId } from "../common/database-id.ts";
import { verifyAllRowsReadable } from "./verify-rows.ts";
import type { EngineSettings } from "../common/settings.ts";

export interface AdminDependencies {
  readonly log: Log;
  readonly shard: Shard;
  readonly settings: Pick<EngineSettings, "nodeId" | "tickMs" | "wheelSize">;
  /** Flushes the memtable to the base tree, then trims the log. */
  flush(): Promise<void>;
  /** Returns the free space on the database's file system. */
  freeBytes(): Promise<number>;
}

export class AdminService implements AdminApi {
  readonly #deps: AdminDependencies;

  constructor(deps: AdminDependencies) {
    this.#deps = deps;
  }

  get nodeId(): string {
    return this.#deps.settings.nodeId;
  }

  get wheel(): AdminApi["wheel"] {
    const { tickMs, wheelSize } = this.#deps.settings;
    return { tickMs, slots: wheelSize };
  }

  databaseId(): string | undefined {
    const { shard } = this.#deps;
    if (shard instanceof FollowerShard) shard.refresh();
    return databaseId(shard.tip);
  }

  /**
   * Reads every row to verify its checksum, and rejects with CORRUPTION on a mismatch. Resolves to
   * false if `shouldContinue` returned false, which stops the scan early.
   */
  readAllRows(shouldContinue: () => boolean): Promise<boolean> {
    const { shard } = this.#deps;
    return verifyAllRowsReadable(() => {
      if (!shouldContinue()) return undefined;
      if (shard instanceof FollowerShard) shard.refresh();
      return shard.current;
    });
  }

  async logStatus(): Promise<LogStatus> {
    const { log, freeBytes } = this.#deps;
    const stats = await log.stats();
    const isEmpty = log.first > log.head;
    return {
      segmentFiles: stats.segments,
      firstIndex: isEmpty ? 0 : stats.firstIndex,
      lastIndex: stats.headIndex,
      indexEntries: stats.indexEntries,
      oldestAt: isEmpty ? 0 : await this.#oldestAt(),
      newestAt: log.headTime,
      bytes: stats.bytes,
      freeBytes: await freeBytes(),
    };
  }

  async compact(): Promise<CompactResult> {
    const before = await this.#deps.log.stats();
    await this.#deps.flush();
    const after = await this.#deps.log.stats();
    const removedSegments = before.segments.filter((segment) => !after.segments.includes(segment));
    return {
      segmentsRemoved: removedSegments.length,
      bytesFreed: Math.max(0, before.bytes - after.bytes),
    };
  }

  async #oldestAt(): Promise<number> {
    const { log } = this.#deps;
    for await (const record of log.read(log.first)) return record.time;
    return 0;
  }
}
