/** Creates a server's backups, both on request and on a schedule. */
import { isDeepStrictEqual } from "node:util";
import { shardNumbers } from "../cluster/slot-map.ts";
import { createBackup } from "../engine/backup/create-backup.ts";
import type { FailureOptions } from "../engine/backup/encode-backup.ts";
import type { BackupEndPosition } from "../engine/backup/increment.ts";
import { throttleChunks } from "../engine/backup/throttle.ts";
import type { RunningClusterNode } from "../engine/open/open-node.ts";
import { RealDisk } from "../ports/real-disk.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { isInsideDirectory } from "./config/backup-directory.ts";
import { BackupScheduler } from "./backup-scheduler.ts";
import type {
  BackupStatistics,
  BackupSchedule,
  BackupSchedulerDependencies,
} from "./backup-scheduler.ts";
import { ServerContinuousBackup } from "./server-continuous-backup.ts";

type Dependencies = Pick<BackupSchedulerDependencies, "clock" | "log">;
type Node = Promise<
  Pick<RunningClusterNode, "holdLog" | "holdLogOf" | "flush"> & {
    /**
     * Returns the cluster's current number of shards. Rejects if this node lacks their processes.
     */
    countShards(): Promise<number>;
  }
>;
type Database = Pick<BackupSchedulerDependencies, "databaseId" | "readAllRows"> & {
  /** Flushes all shards of a server that is not part of a cluster. */
  flush(): Promise<void>;
};

/** A backup waits this long for its flush. `cronosdb backup` waits twice as long for a response. */
const FLUSH_MS_MAX = 15_000;

export class ServerBackupService {
  readonly continuous: ServerContinuousBackup;
  readonly #dataDir: string;
  readonly #deps: Omit<BackupSchedulerDependencies, "create" | keyof Database>;
  readonly #node: Node | undefined;
  #schedule: BackupSchedule | undefined;
  #scheduled: BackupScheduler | undefined;
  #database: Database = {
    databaseId: () => undefined,
    readAllRows: async () => false,
    flush: async () => {},
  };
  #isStopped = false;

  /** `node` is given only if the server is part of a cluster. */
  constructor(dataDir: string, { clock, log }: Dependencies, node?: Node) {
    this.#dataDir = dataDir;
    this.#deps = { disk: new RealDisk(), clock, log };
    this.#node = node;
    const source = {
      dataDir,
      clock,
      create: (since?: BackupEndPosition) => this.#create(since, { throwsErrors: true }),
      readAllRows: (shouldContinue: () => boolean) => this.#database.readAllRows(shouldContinue),
    };
    this.continuous = new ServerContinuousBackup(source, log);
  }

  get counts(): BackupStatistics {
    return this.#scheduled?.counts ?? { lastSuccess: undefined, lastBytes: 0, errors: 0 };
  }

  readonly create = (since?: BackupEndPosition) => this.#create(since, {});

  async #create(
    since: BackupEndPosition | undefined,
    failures: FailureOptions,
  ): Promise<AsyncIterable<Uint8Array>> {
    const dataDir = this.#dataDir;
    const deps = { ...this.#deps, ...failures };
    if (since === undefined) await awaitWithTimeout(deps.clock, FLUSH_MS_MAX, this.#flush());
    if (this.#node === undefined) {
      return throttleChunks(await createBackup(dataDir, deps, since), deps.clock);
    }
    const { createNodeBackup } = await import("../engine/backup/node-backup.ts");
    const { holdLog, holdLogOf, countShards } = await this.#node;
    const further = async () => {
      return shardNumbers(await countShards())
        .slice(1)
        .map((shard) => ({ shard, holdLog: holdLogOf(shard) }));
    };
    return throttleChunks(
      createNodeBackup(dataDir, { ...deps, holdLog, further }, since),
      deps.clock,
    );
  }

  /**
   * Moves the log's records into the store, so that a full backup holds only live rows. If that
   * fails, as on a full disk, the backup includes the records.
   */
  async #flush(): Promise<void> {
    if (this.#node === undefined) return this.#database.flush();
    const { flush, countShards } = await this.#node;
    const shards = await countShards().then(shardNumbers, () => []);
    await Promise.allSettled(shards.map((shard) => flush(shard)));
  }

  /** Sets the open database. A cluster node calls this again after each role change. */
  setDatabase(database: Database): void {
    this.#database = database;
  }

  /** Sets or disables the backup schedule. An unchanged schedule has no effect. */
  setSchedule(schedule: BackupSchedule | undefined): void {
    if (this.#isStopped || isDeepStrictEqual(schedule, this.#schedule)) return;
    this.#schedule = schedule;
    if (schedule !== undefined && isInsideDirectory(schedule.directory, this.#dataDir)) {
      const text = "backup-dir is in data-dir: the backups would be lost with the database";
      this.#deps.log.warn({ directory: schedule.directory }, text);
    }
    if (this.#scheduled !== undefined) return this.#scheduled.change(schedule);
    if (schedule === undefined) return;
    this.#scheduled = new BackupScheduler(schedule, {
      ...this.#deps,
      create: this.create,
      databaseId: () => this.#database.databaseId(),
      readAllRows: (shouldContinue) => this.#database.readAllRows(shouldContinue),
    });
    this.#scheduled.start();
  }

  /** Stops the schedule, and cancels any automatic backup in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#scheduled?.stop(), this.continuous.stop()]);
  }
}
