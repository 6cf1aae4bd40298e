/**
 * Makes a full backup at a fixed interval, and keeps the newest files.
 *
 *   waiting ── interval after the newest file ──> copying ── done ──> waiting
 *                                                    └── failed ──> waiting, for less time
 *
 * File names contain the time, so the schedule continues across restarts.
 *
 * Only this database's backups with a time in the past are counted and removed. A backup of another
 * database may be its last copy, and a time in the future means that some clock was wrong. A backup
 * copies damaged rows unchanged, so old backups are removed only after all rows have been verified.
 */
import { CronosError, isCronosError, toCronosError } from "../base/errors.ts";
import { saveBackup } from "../engine/backup/save-backup.ts";
import type { ContinuousBackupStatus } from "../engine/common/backup-status.ts";
import { explainDirectoryErrors } from "../engine/common/data-directory.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Disk } from "../ports/disk.ts";
import { parseBackupFileNames, formatBackupFileName } from "./backup-names.ts";
import type { BackupFile } from "./backup-names.ts";

export interface BackupSchedule {
  readonly directory: string;
  readonly intervalMs: number;
  /** How many files are kept. */
  readonly keep: number;
}

export interface BackupSchedulerDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: {
    info(details: object, text: string): void;
    warn(details: object, text: string): void;
    error(details: object, text: string): void;
  };
  /**
   * Returns the database's id, or undefined while a node has no data yet or is changing its role.
   */
  readonly databaseId: () => string | undefined;
  /**
   * Verifies all rows by reading them. Resolves with false if interrupted; rejects with CORRUPTION.
   */
  readonly readAllRows: (goesOn: () => boolean) => Promise<boolean>;
  readonly create: () => Promise<AsyncIterable<Uint8Array>>;
}

/** The statistics of automatic backups, for metrics and the server status. */
export interface BackupStatistics {
  /** The time of the newest backup in Unix ms, or undefined if there is none. */
  readonly lastSuccess: number | undefined;
  /** The size of the last backup that this process made. */
  readonly lastBytes: number;
  readonly errors: number;
  /** The error of the last attempt, or undefined if it succeeded. */
  readonly failure?: string | undefined;
  /** The backups to backup-url, if this process sends them. */
  readonly continuous?: ContinuousBackupStatus | undefined;
}

/** The delay before retrying a failed backup, unless the interval is shorter. */
const RETRY_MS = 5 * 60_000;
/** How often to poll for the database's id while it is unknown. */
const ID_WAIT_MS = 1000;

export class BackupScheduler {
  #schedule: BackupSchedule;
  readonly #deps: BackupSchedulerDependencies;
  #counts: BackupStatistics = { lastSuccess: undefined, lastBytes: 0, errors: 0 };
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(schedule: BackupSchedule, deps: BackupSchedulerDependencies) {
    this.#schedule = schedule;
    this.#deps = deps;
  }

  get counts(): BackupStatistics {
    return this.#counts;
  }

  /** Schedules the next backup, which starts immediately if no backup exists yet. */
  start(): void {
    this.#running = this.#plan();
  }

  /** Replaces or disables the schedule. A backup in progress finishes first. */
  change(schedule: BackupSchedule | undefined): void {
    this.#timer?.cancel();
    const replan = async (before: Promise<void> | undefined): Promise<void> => {
      await before;
      this.#timer?.cancel();
      if (schedule === undefined) {
        this.#counts = { ...this.#counts, lastSuccess: undefined, failure: undefined };
      } else if (!this.#isStopped) {
        this.#schedule = schedule;
        await this.#plan();
      }
    };
    this.#running = replan(this.#running);
  }

  /** Cancels any backup in progress, and resolves when the database is no longer being read. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#running;
  }

  async #plan(): Promise<void> {
    const { directory, intervalMs } = this.#schedule;
    const { clock, log, databaseId } = this.#deps;
    try {
      const id = databaseId();
      if (id === undefined) return this.#wait(clock.now() + ID_WAIT_MS, () => this.#plan());
      const files = (await this.#files()).filter(({ isPart }) => !isPart);
      const own = ownFiles(files, id, clock.now());
      if (own.length < files.length) {
        const text =
          "Backups of another database, of an earlier version or with a time in the future " +
          "are neither counted nor removed";
        log.warn({ directory, files: files.length - own.length }, text);
      }
      const lastSuccess = own.at(-1)?.time;
      this.#counts = { ...this.#counts, lastSuccess, failure: undefined };
      this.#wait(lastSuccess === undefined ? 0 : lastSuccess + intervalMs, () => this.#make(id));
    } catch (error) {
      this.#failed(error, () => this.#plan());
    }
  }

  #wait(until: number, next: () => Promise<void>): void {
    if (this.#isStopped) return;
    this.#timer = this.#deps.clock.at(until, () => {
      this.#running = next();
    });
  }

  async #make(id: string): Promise<void> {
    const { directory, intervalMs, keep } = this.#schedule;
    const { disk, clock, log, create } = this.#deps;
    const time = clock.now();
    const name = formatBackupFileName(time, id);
    try {
      // Remove partial files that a killed server left behind.
      const parts = (await this.#files()).filter((file) => file.isPart && file.databaseId === id);
      await this.#remove(parts, "Unfinished backup removed");
      const chunks = this.#untilStopped(await create());
      const destination = { directory, name, partName: `${name}.part` };
      const { bytes } = await saveBackup(chunks, destination, disk);
      this.#counts = { ...this.#counts, lastSuccess: time, lastBytes: bytes, failure: undefined };
      log.info({ file: `${directory}/${name}`, bytes }, "Backup made");
      const own = ownFiles(await this.#files(), id, time);
      const isSound = await this.#verifyRows();
      if (isSound) await this.#remove(own.slice(0, -keep), "Old backup removed");
      this.#wait(time + intervalMs, () => this.#make(id));
    } catch (error) {
      if (!this.#isStopped) this.#failed(error, () => this.#make(id));
    }
  }

  async #verifyRows(): Promise<boolean> {
    try {
      return await this.#deps.readAllRows(() => !this.#isStopped);
    } catch (error) {
      if (!isCronosError(error, "CORRUPTION")) throw error;
      this.#reportFailure(
        `The newest backup has damaged rows, so older ones are kept: ${error.message}`,
      );
      return false;
    }
  }

  #failed(error: unknown, again: () => Promise<void>): void {
    this.#reportFailure(toCronosError(error).message);
    this.#wait(this.#deps.clock.now() + Math.min(RETRY_MS, this.#schedule.intervalMs), again);
  }

  #reportFailure(failure: string): void {
    this.#counts = { ...this.#counts, errors: this.#counts.errors + 1, failure };
    this.#deps.log.error({ directory: this.#schedule.directory }, `Backup failed: ${failure}`);
  }

  async *#untilStopped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      if (this.#isStopped) throw new CronosError("CLOSED", "The server stops");
      yield chunk;
    }
  }

  /** Lists the backup files, oldest first. Creates the directory if it is missing. */
  async #files(): Promise<BackupFile[]> {
    const { directory } = this.#schedule;
    const { disk } = this.#deps;
    await explainDirectoryErrors(directory, disk.makeDirectory(directory));
    return parseBackupFileNames(await disk.list(directory));
  }

  async #remove(files: readonly BackupFile[], text: string): Promise<void> {
    for (const { name } of files) {
      const file = `${this.#schedule.directory}/${name}`;
      await this.#deps.disk.remove(file);
      this.#deps.log.info({ file }, text);
    }
  }
}

/** Returns the complete backups of the database `id` that are not newer than `until`. */
function ownFiles(files: readonly BackupFile[], id: string, until: number): BackupFile[] {
  return files.filter(({ isPart, databaseId, time }) => {
    return !isPart && databaseId === id && time <= until;
  });
}
