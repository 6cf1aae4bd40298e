/**
 * The backups that a server makes by itself: a file of everything each interval, of which the
 * newest are kept.
 *
 *   waiting ── interval after the newest file ──> copying ── done ──> waiting
 *                                                    └── failed ──> waiting, for less time
 *
 * The files have the time in their names, so a new start goes on where the last one was.
 *
 * Only backups of this database from the past count, and only they are removed. Another database's
 * may be all that is left of it. With a time in the future, it is not known which clock was wrong.
 * A backup copies damaged rows as they are, so none is removed until all rows have been read.
 */
import { CronosError, isCronosError, toCronosError } from "../base/errors.ts";
import { saveBackup } from "../engine/backup/save-backup.ts";
import { inDirectory } from "../engine/common/data-directory.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Disk } from "../ports/disk.ts";
import { backupFiles, backupName } from "./backup-names.ts";
import type { BackupFile } from "./backup-names.ts";

export interface BackupSchedule {
  readonly directory: string;
  readonly intervalMs: number;
  /** How many files are kept. */
  readonly keep: number;
}

export interface ScheduledBackupParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: {
    info(details: object, text: string): void;
    warn(details: object, text: string): void;
    error(details: object, text: string): void;
  };
  /** Undefined: not known now, on a node that has no rows yet or changes its role. */
  readonly databaseId: () => string | undefined;
  /** Resolves with false if it did not get to the end. Rejects with CORRUPTION. */
  readonly readAllRows: (goesOn: () => boolean) => Promise<boolean>;
  readonly create: () => Promise<AsyncIterable<Uint8Array>>;
}

/** For metrics and the status. */
export interface BackupCounts {
  /** Unix ms of the newest backup; undefined: there is none. */
  readonly lastSuccess: number | undefined;
  /** Size of the last one since the start. */
  readonly lastBytes: number;
  readonly errors: number;
  /** Why the last try has failed; undefined: it has not. */
  readonly failure?: string | undefined;
}

/** After a failure it is tried again, unless the next one is due before. */
const RETRY_MS = 5 * 60_000;
/** Between two looks for the id of the database. */
const ID_WAIT_MS = 1000;

export class ScheduledBackups {
  #schedule: BackupSchedule;
  readonly #parts: ScheduledBackupParts;
  #counts: BackupCounts = { lastSuccess: undefined, lastBytes: 0, errors: 0 };
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(schedule: BackupSchedule, parts: ScheduledBackupParts) {
    this.#schedule = schedule;
    this.#parts = parts;
  }

  get counts(): BackupCounts {
    return this.#counts;
  }

  /** Makes the first one when it is due: at once if there is none. */
  start(): void {
    this.#running = this.#plan();
  }

  /** Goes on with another schedule, or with none. A backup that is being made is finished first. */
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

  /** Ends a backup that is being made, and resolves when nothing is read any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    await this.#running;
  }

  async #plan(): Promise<void> {
    const { directory, intervalMs } = this.#schedule;
    const { clock, log, databaseId } = this.#parts;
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
    this.#timer = this.#parts.clock.at(until, () => {
      this.#running = next();
    });
  }

  async #make(id: string): Promise<void> {
    const { directory, intervalMs, keep } = this.#schedule;
    const { disk, clock, log, create } = this.#parts;
    const time = clock.now();
    const name = backupName(time, id);
    try {
      // What a server left that was killed.
      const parts = (await this.#files()).filter((file) => file.isPart && file.databaseId === id);
      await this.#remove(parts, "Unfinished backup removed");
      const chunks = this.#untilStopped(await create());
      const place = { directory, name, partName: `${name}.part` };
      const { bytes } = await saveBackup(chunks, place, disk);
      this.#counts = { ...this.#counts, lastSuccess: time, lastBytes: bytes, failure: undefined };
      log.info({ file: `${directory}/${name}`, bytes }, "Backup made");
      const own = ownFiles(await this.#files(), id, time);
      const isSound = await this.#isSound();
      if (isSound) await this.#remove(own.slice(0, -keep), "Old backup removed");
      this.#wait(time + intervalMs, () => this.#make(id));
    } catch (error) {
      if (!this.#isStopped) this.#failed(error, () => this.#make(id));
    }
  }

  async #isSound(): Promise<boolean> {
    try {
      return await this.#parts.readAllRows(() => !this.#isStopped);
    } catch (error) {
      if (!isCronosError(error, "CORRUPTION")) throw error;
      this.#tell(`The newest backup has damaged rows, so older ones are kept: ${error.message}`);
      return false;
    }
  }

  #failed(error: unknown, again: () => Promise<void>): void {
    this.#tell(toCronosError(error).message);
    this.#wait(this.#parts.clock.now() + Math.min(RETRY_MS, this.#schedule.intervalMs), again);
  }

  #tell(failure: string): void {
    this.#counts = { ...this.#counts, errors: this.#counts.errors + 1, failure };
    this.#parts.log.error({ directory: this.#schedule.directory }, `Backup failed: ${failure}`);
  }

  async *#untilStopped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      if (this.#isStopped) throw new CronosError("CLOSED", "The server stops");
      yield chunk;
    }
  }

  /** Oldest first. Creates the directory if it is missing. */
  async #files(): Promise<BackupFile[]> {
    const { directory } = this.#schedule;
    const { disk } = this.#parts;
    await inDirectory(directory, disk.makeDirectory(directory));
    return backupFiles(await disk.list(directory));
  }

  async #remove(files: readonly BackupFile[], text: string): Promise<void> {
    for (const { name } of files) {
      const file = `${this.#schedule.directory}/${name}`;
      await this.#parts.disk.remove(file);
      this.#parts.log.info({ file }, text);
    }
  }
}

/** The whole backups of a database up to a time. */
function ownFiles(files: readonly BackupFile[], id: string, until: number): BackupFile[] {
  return files.filter(({ isPart, databaseId, time }) => {
    return !isPart && databaseId === id && time <= until;
  });
}
