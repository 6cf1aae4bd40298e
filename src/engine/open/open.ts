/**
 * Opens a database: chooses its log, store, clock and disk, and assembles the engine.
 *
 *   <path>/LOCK      the owning process (ports/lock-holder.ts); LOCK.* show that it is alive
 *   <path>/records/  the log's segment files (log/segments)
 *   <path>/in-work   the events that in-process handlers hold (events/deliveries/crash-marker-file.ts)
 *   <path>/spill-*   temporary files of queries (common/spill-file-manager.ts)
 *   <path>/shards/N/ the same layout for each additional shard
 *   <path>/store/    the base tree (store/lmdb); runs/ has the time-series rows (store/runs)
 */
import { CronosError, toCronosError } from "../../base/errors.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import { parseSize } from "../../base/parse-size.ts";
import { MemoryLog } from "../../log/memory/memory-log.ts";
import { findLogDirectory, openLogDirectory } from "../../log/segments/log-directory.ts";
import { openSegmentLog } from "../../log/segments/segment-log.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk, FileWriter } from "../../ports/disk.ts";
import { processMemory } from "../../ports/memory-gauge.ts";
import type { MemoryPressure } from "../../ports/memory-gauge.ts";
import type { S3Options } from "../../ports/objects/s3-location.ts";
import type { Random } from "../../ports/random.ts";
import { fileOwnershipError } from "../../ports/no-access.ts";
import { openFileLimitError } from "../../ports/open-files.ts";
import { RealClock } from "../../ports/real-clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { RealRandom } from "../../ports/real-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { detachFromTrace } from "../../ports/tracing.ts";
import type { BaseTree, ReadView } from "../../store/base-tree.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { SpillFileManager } from "../common/spill-file-manager.ts";
import { DamageReporter } from "./damage-reports.ts";
import { removeWorldAccess } from "./remove-world-access.ts";
import { explainDirectoryErrors, createDiskSpaceMeter } from "../common/data-directory.ts";
import type { ListenOptions } from "./listen-options.ts";
import { openOnDiskBaseTree } from "./open-file-tree.ts";
import { Engine } from "../engine.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import { noMetrics } from "../common/metrics.ts";
import type { EngineSettings } from "../common/settings.ts";
import type { PointSender } from "../series/standing/subscription-sender.ts";
import { formatRecoveryReport } from "./recovery-report.ts";
import { resolveEngineSettings } from "../common/settings.ts";
import { firstUnsentRecord } from "../backup/continuous/progress-file.ts";
import { refuseUnfinishedCopy } from "../backup/unfinished-copy.ts";
import { checkUnsharded, readShardIdentity, storedShardCount } from "../layout/rows.ts";
import { refuseUnfinishedRepair } from "../layout/unfinished-repair.ts";

export type { S3Options };

/** Options of open(). */
export interface OpenOptions {
  /**
   * The system clock ("real"), or a clock that moves only through `db.clock.advance()`. Default:
   * "simulated" in memory, "real" in a directory.
   */
  readonly clock?: "real" | "simulated";
  /** Serves the console and the listed protocols from this process. Needs the system clock. */
  readonly listen?: ListenOptions | undefined;
  /**
   * Lets several processes of one machine open the directory. One of them serves the others, and
   * another takes over when it ends. The database then works like the result of connect().
   */
  readonly shared?: boolean | undefined;
  /**
   * The memory that the database is sized for, in bytes or as text such as "256MB". At least 128MB.
   * Default: three quarters of the memory of the container or machine.
   */
  readonly memory?: number | string | undefined;
  /**
   * Sends all writes to "s3://bucket/prefix" or to a directory every 10 s, and when the database is
   * closed. See docs/operations/continuous-backups.md.
   */
  readonly backupUrl?: string | undefined;
  /** Encrypts the backups. It must have at least 16 characters, and is needed to restore them. */
  readonly backupKey?: string | undefined;
  /** How many generations, each a full backup and its increments, are kept. Default: 7. */
  readonly backupKeep?: number | undefined;
  /** Restores the newest backup in `backupUrl` if the directory has no database. */
  readonly restoreIfEmpty?: boolean | undefined;
  /** The endpoint and credentials for `backupUrl`. Default: AWS's environment variables. */
  readonly s3?: S3Options | undefined;
  /** Overrides of the default settings. */
  readonly settings?: Partial<EngineSettings>;
  readonly metrics?: EngineMetrics;
  /** Receives warnings for the operator; default: standard error. */
  readonly warn?: (message: string) => void;
  /**
   * Receives the recovery report (where the log ends, and what was replayed or truncated), and the
   * names of operations that block the event loop for over 100 ms. Default: none.
   */
  readonly info?: (message: string) => void;
  /** Sends the points of subscriptions (CREATE SUBSCRIPTION). Without it, they are not sent. */
  readonly sendPoints?: PointSender;
}

/** Additional options for the server and the command-line tools. */
export interface ShardOpenOptions extends OpenOptions {
  /** Allows opening a single shard of a sharded database, which holds only part of the data. */
  readonly isShard?: boolean;
  /** The number of shards that share the free space of the disk. */
  readonly shardsOnDisk?: number;
  /** Replaces the default implementation of the real clock. */
  readonly systemClock?: Clock;
  /** If true, quotas are not enforced, as in the embedded library. */
  readonly ignoresQuotas?: boolean | undefined;
  /** Keeps the records that a continuous backup of the database in `dataDir` has yet to send. */
  readonly backedUp?: { readonly dataDir: string; readonly shard: number } | undefined;
}

/** The system dependencies, which a simulation replaces with its own. */
export interface SystemDependencies {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly random: Random;
  readonly openBaseTree: (directory: string, settings: EngineSettings) => Promise<BaseTree>;
  readonly pressure?: MemoryPressure;
}

export type RealClockOptions = OpenOptions & { readonly clock: "real" };
export type SimulatedClockOptions = OpenOptions & { readonly clock: "simulated" };

/** A database whose clock moves only through advance(). */
export interface MemoryDatabase extends Engine {
  readonly clock: SimulatedClock;
}

/** Opens the database in the directory `path`, which is created if missing, or in memory. */
export function open(path: ":memory:", options: RealClockOptions): Promise<Engine>;
export function open(path: ":memory:", options?: OpenOptions): Promise<MemoryDatabase>;
export function open(path: string, options: SimulatedClockOptions): Promise<MemoryDatabase>;
export function open(path: string, options?: ShardOpenOptions): Promise<Engine>;
export async function open(path: string, options: ShardOpenOptions = {}): Promise<Engine> {
  if (typeof path !== "string" || path === "") {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Path must be a directory or ":memory:": got ${path}`,
    );
  }
  const { clock: time = path === ":memory:" ? "simulated" : "real" } = options;
  if (time !== "simulated" && time !== "real") {
    const text = `Clock must be "real" or "simulated": got ${String(time)}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  if (time === "real")
    return detachFromTrace(() =>
      openWithClock(options.systemClock ?? new RealClock(), path, options),
    )();
  const clock = new SimulatedClock(new RealClock().now());
  const engine = await detachFromTrace(() => openWithClock(clock, path, options))();
  return Object.assign(engine, { clock });
}

/** Like open(), but with a clock supplied by the caller. */
export async function openWithClock(
  clock: Clock,
  path: string,
  options: OpenOptions,
): Promise<Engine> {
  if (path === ":memory:") return openMemory(clock, options);
  const { metrics, warn } = resolveMetricsAndWarn(options);
  const damage = new DamageReporter({ clock, metrics, warn });
  let isOpen = false;
  try {
    const engine = await openDirectory(path, realComponents({ clock, damage, warn }), options);
    isOpen = true;
    return engine;
  } catch (error) {
    const atLimit = openFileLimitError(error, `Cannot open the database in ${path}`);
    throw atLimit ?? (await fileOwnershipError(error, path)) ?? error;
  } finally {
    damage.startEnded({ isOpen });
  }
}

/** Opens a database in a directory, using the given clock, disk and other system dependencies. */
export async function openDirectory(
  path: string,
  components: SystemDependencies,
  options: ShardOpenOptions = {},
): Promise<Engine> {
  const { disk, clock, random } = components;
  const { backedUp } = options;
  const settings = settingsOf(options);
  await explainDirectoryErrors(path, disk.makeDirectory(path));
  const unlock = await explainDirectoryErrors(
    path,
    disk.lockDirectory(path, resolveMetricsAndWarn(options).warn),
  );
  try {
    await removeWorldAccess(disk, path, resolveMetricsAndWarn(options).warn);
    await refuseUnfinishedCopy(disk, path);
    await refuseUnfinishedRepair(disk, path);
    await refuseWithoutLog(disk, path);
    const spillFiles = await SpillFileManager.open(path, {
      disk,
      settings,
      ...resolveMetricsAndWarn(options),
    });
    const logDirectory = await openLogDirectory(disk, path);
    const log = await openSegmentLog(logDirectory, { disk, clock, random }, settings);
    const { head } = log;
    const resumesClock = clock instanceof SimulatedClock && options.clock === "simulated";
    if (resumesClock) {
      // Resume at the time of the last record, in case the simulated clock had been advanced.
      clock.step(Math.max(log.headTime - clock.now(), 0));
    }
    const base = await components
      .openBaseTree(`${path}/store`, settings)
      .catch(async (error: unknown) => {
        await log.close();
        throw error;
      });
    const { appliedIndex: applied } = base;
    const startedMs = clock.monotonic();
    const engine = await Engine.start({
      log,
      base,
      clock,
      random,
      settings,
      ...resolveMetricsAndWarn(options),
      sendPoints: options.sendPoints,
      ignoresQuotas: options.ignoresQuotas,
      logNeededFrom: backedUp && (() => firstUnsentRecord(disk, backedUp.dataDir, backedUp.shard)),
      release: () => spillFiles.close().finally(unlock),
      storesClosingTime: resumesClock,
      spillFiles,
      pressure: components.pressure,
      marks: openInProgressEventsFile(disk, `${path}/in-work`, resolveMetricsAndWarn(options).warn),
      freeBytes: () => disk.freeBytes(path),
      disk: createDiskSpaceMeter(disk, path, { ...options, settings }),
    });
    const durationMs = clock.monotonic() - startedMs;
    try {
      if (options.isShard !== true) await checkSingleShard(engine.shardParts.shard.tip, disk, path);
    } catch (error) {
      await engine.close();
      throw error;
    }
    options.info?.(formatRecoveryReport({ head, applied, durationMs, tornTail: log.tornTail }));
    return engine;
  } catch (error) {
    await unlock();
    throw error;
  }
}

async function checkSingleShard(view: ReadView, disk: Disk, path: string): Promise<void> {
  const count = readShardIdentity(view) === undefined ? storedShardCount(view) : 1;
  if (count > 1) {
    const { checkShardsExist } = await import("./shard-directories.ts");
    await checkShardsExist(disk, path, count);
  }
  checkUnsharded(view, path);
}

/**
 * Throws if there is a store without a log. The log is created before the store, so its files are
 * lost, and with them all writes that had not reached the store.
 */
async function refuseWithoutLog(disk: Disk, path: string): Promise<void> {
  const store = `${path}/store`;
  if ((await findLogDirectory(disk, path)) !== undefined) return;
  if (!(await disk.exists(store)) || (await disk.list(store)).length === 0) return;
  if (await disk.exists(`${path}/node`)) throw nodeError(path);
  const state = `Database in ${path} has no log: ${path}/records holds no segments`;
  throw missingFileError(state, `${path}/records`, { isRepairable: true });
}

function nodeError(path: string): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `Directory ${path} belongs to a node of a cluster: start it with --cluster, or with --detach ` +
      "to run it as a standalone server",
    { details: { path } },
  );
}

/**
 * Opens the file `in-work`, which lists the events that in-process handlers are working on. A
 * failure only causes a warning and never prevents opening the database.
 */
function openInProgressEventsFile(
  disk: Disk,
  path: string,
  warn: (message: string) => void,
): FileWriter | undefined {
  try {
    return disk.openWriter(path);
  } catch (error) {
    warn(`Attempts that end the process will not count as failed: ${toCronosError(error).message}`);
    return undefined;
  }
}

function openMemory(clock: Clock, options: OpenOptions): Promise<Engine> {
  return Engine.start({
    log: new MemoryLog(),
    base: openMemoryTree(),
    clock,
    random: new RealRandom(),
    settings: settingsOf(options),
    ...resolveMetricsAndWarn(options),
    sendPoints: options.sendPoints,
    release: async () => {},
    freeBytes: async () => 0,
  });
}

function realComponents({
  clock,
  damage,
  warn,
}: {
  readonly clock: Clock;
  readonly damage: DamageReporter;
  readonly warn: (message: string) => void;
}): SystemDependencies {
  const disk = new RealDisk();
  return {
    clock,
    disk,
    random: new RealRandom(),
    pressure: processMemory,
    openBaseTree: async (directory, settings) => {
      const options = { warn, nameDamage: damage.name, settings };
      const tree = await openOnDiskBaseTree(disk, directory, options);
      damage.view = tree;
      return tree;
    },
  };
}

export function settingsOf({ memory, settings }: OpenOptions): EngineSettings {
  const memoryBytes = typeof memory === "string" ? parseSize(memory) : memory;
  return resolveEngineSettings({
    ...settings,
    memoryBytes: settings?.memoryBytes || (memoryBytes ?? 0),
  });
}

interface MetricsAndWarn {
  readonly metrics: EngineMetrics;
  readonly warn: (message: string) => void;
}

export function resolveMetricsAndWarn(options: OpenOptions): MetricsAndWarn {
  return {
    metrics: options.metrics ?? noMetrics,
    warn: options.warn ?? ((message) => process.emitWarning(message, "CronosDB")),
  };
}
