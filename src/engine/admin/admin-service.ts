/** Implements AdminApi on top of the log, the shard and the disk of an open database. */
import { logIndex } from "../../base/ids.ts";
import type { Log } from "../../log/log.ts";
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout, sleep } from "../../ports/sleep.ts";
import { requestCompaction } from "../../shard/compaction-requests.ts";
import { FollowerShard, leaderOnlyError } from "../../shard/follower-shard.ts";
import type { Shard } from "../../shard/shard.ts";
import type { BaseTree } from "../../store/base-tree.ts";
import { StoreCompactor } from "../../store/store-compactor.ts";
import type { AdminApi, CompactResult, LogStatus } from "./admin-api.ts";
import { combineCompactionStatuses } from "../common/compaction.ts";
import type {
  CompactionControl,
  CompactionRequest,
  CompactionStatus,
} from "../common/compaction.ts";
import { databaseId } from "../common/database-id.ts";
import { verifyAllRowsReadable } from "./verify-rows.ts";
import type { EngineSettings } from "../common/settings.ts";

export interface AdminDependencies {
  readonly log: Log;
  readonly shard: Shard;
  readonly base: BaseTree;
  readonly clock: Clock;
  /** Set on the leader of a cluster. */
  readonly leading?: object | undefined;
  /** Returns the other shards' part of a compaction, if there are other shards. */
  readonly otherCompactions: (
    request: CompactionRequest,
  ) => Promise<readonly CompactionStatus[]> | undefined;
  /** Calls flushOwnForBackup() on the other shards, if there are any. */
  readonly flushOthers: () => Promise<unknown> | undefined;
  readonly settings: Pick<EngineSettings, "nodeId" | "tickMs" | "wheelSize">;
  /** Flushes the memtable to the base tree, then trims the log. Rejects if either fails. */
  flush(): Promise<void>;
  /** Returns the free space on the database's file system. */
  freeBytes(): Promise<number>;
}

const COMPACTION_WAIT_MS = 500;

export class AdminService implements AdminApi {
  readonly #deps: AdminDependencies;
  readonly #compactor: StoreCompactor;

  constructor(deps: AdminDependencies) {
    this.#deps = deps;
    this.#compactor = new StoreCompactor({
      ...deps,
      waitForRoom: (checkOpen) => this.#waitForOtherShards(checkOpen),
    });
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

  /**
   * Flushes all shards, so that a full backup has no log records with deleted data. Never rejects,
   * because the backup is complete without the flush.
   */
  async flushForBackup(): Promise<void> {
    await Promise.allSettled([this.flushOwnForBackup(), this.#deps.flushOthers()]);
  }

  /** This shard's part of flushForBackup(). */
  async flushOwnForBackup(): Promise<void> {
    const { shard, base } = this.#deps;
    if (shard.cause !== undefined) return;
    // The records stay until the next flush, because an incremental backup may still need them.
    const firstUnflushed = logIndex(base.appliedIndex + 1);
    const release = shard.holdLog(() => firstUnflushed);
    await shard.flush().finally(release);
  }

  readonly compaction: CompactionControl = async (request) => {
    const [own, others = []] = await Promise.all([
      this.ownCompaction(request),
      this.#deps.otherCompactions(request),
    ]);
    return combineCompactionStatuses([own, ...others]);
  };

  /** This shard's part of compaction(). */
  async ownCompaction({ start, wait }: CompactionRequest): Promise<CompactionStatus> {
    const { shard, base, clock, leading } = this.#deps;
    const compactor = this.#compactor;
    if (shard instanceof FollowerShard) throw leaderOnlyError();
    if (start === true) {
      if (leading !== undefined) await shard.execute(requestCompaction);
      compactor.start();
    }
    if (wait === true) await awaitWithTimeout(clock, COMPACTION_WAIT_MS, compactor.ended);
    const { rows, bytesOnDisk, bytesReusable } = base.stats();
    const { rowsCopied = 0, bytesBefore = bytesOnDisk, outcome } = compactor.run ?? {};
    const { bytesAfter = bytesOnDisk, error } = outcome ?? {};
    const figures = { rowsCopied, rows, bytesBefore, bytesAfter, bytesFreeable: bytesReusable };
    if (error !== undefined)
      return { ...figures, state: "failed", error: error.message, errorCode: error.code };
    return {
      ...figures,
      state: compactor.isRunning ? "running" : outcome === undefined ? "none" : "done",
    };
  }

  close(): Promise<void> {
    return this.#compactor.close();
  }

  /**
   * Waits for the compactions of the shards that free more space than this one, because they may
   * share its disk. That order keeps shards from waiting for each other. Returns false if there are
   * no other shards.
   */
  async #waitForOtherShards(checkOpen: () => void): Promise<boolean> {
    const { clock, otherCompactions } = this.#deps;
    const readOthers = async () => (await otherCompactions({})?.catch(() => [])) ?? [];
    if ((await readOthers()).length === 0) return false;
    for (;;) {
      // Pause first, because the request to start may not have reached every shard yet.
      await sleep(clock, COMPACTION_WAIT_MS);
      checkOpen();
      const own = expectedGain(await this.ownCompaction({}));
      const running = (await readOthers()).filter(({ state }) => state === "running");
      if (running.every((other) => expectedGain(other) <= own)) return true;
    }
  }

  async #oldestAt(): Promise<number> {
    const { log } = this.#deps;
    for await (const record of log.read(log.first)) return record.time;
    return 0;
  }
}

/** Returns the bytes that a compaction frees at least, both before and after it replaces the file. */
function expectedGain({ bytesBefore, bytesAfter, bytesFreeable }: CompactionStatus): number {
  return bytesBefore - bytesAfter + bytesFreeable;
}
