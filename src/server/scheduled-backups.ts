/**
 * The backups that a server makes by itself: a file of everything each interval, of which the
 * newest are kept.
 *
 *   waiting ── interval after the newest file ──> copying ── done ──> waiting
 *                                                    └── failed ──> waiting, for less time
 *
 * The files have the time in their names, so a new start goes on where the last one was.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import { saveBackup } from "../engine/backup/save-backup.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { Disk } from "../ports/disk.ts";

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
    error(details: object, text: string): void;
  };
  readonly create: () => Promise<AsyncIterable<Uint8Array>>;
}

/** For metrics. */
export interface BackupCounts {
  /** Unix ms of the newest backup; undefined: there is none. */
  readonly lastSuccess: number | undefined;
  /** Size of the last one since the start. */
  readonly lastBytes: number;
  readonly errors: number;
}

/** After a failure it is tried again, unless the next one is due before. */
const RETRY_MS = 5 * 60_000;
const namePattern = /^cronosdb-(\d{4}-\d\d-\d\d)T(\d\d)-(\d\d)-(\d\d)Z\.backup(\.part)?$/;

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
        this.#counts = { ...this.#counts, lastSuccess: undefined };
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
    const { disk, clock } = this.#parts;
    try {
      await disk.makeDirectory(directory);
      const lastSuccess = (await this.#files()).at(-1)?.time;
      this.#counts = { ...this.#counts, lastSuccess };
      // The clock may have been ahead when the last one was made.
      const next = lastSuccess === undefined ? 0 : Math.min(lastSuccess, clock.now()) + intervalMs;
      this.#wait(next);
    } catch (error) {
      this.#failed(error);
    }
  }

  #wait(until: number): void {
    if (this.#isStopped) return;
    this.#timer = this.#parts.clock.at(until, () => {
      this.#running = this.#make();
    });
  }

  async #make(): Promise<void> {
    const { directory, intervalMs } = this.#schedule;
    const { disk, clock, log, create } = this.#parts;
    const time = clock.now();
    const shown = new Date(time).toISOString().slice(0, 19).replaceAll(":", "-");
    const name = `cronosdb-${shown}Z.backup`;
    try {
      await disk.makeDirectory(directory);
      await this.#removeParts();
      const chunks = this.#untilStopped(await create());
      const place = { directory, name, partName: `${name}.part` };
      const { bytes } = await saveBackup(chunks, place, disk);
      this.#counts = { ...this.#counts, lastSuccess: time, lastBytes: bytes };
      log.info({ file: `${directory}/${name}`, bytes }, "Backup made");
      await this.#removeOld();
      this.#wait(time + intervalMs);
    } catch (error) {
      if (!this.#isStopped) this.#failed(error);
    }
  }

  #failed(error: unknown): void {
    const { directory, intervalMs } = this.#schedule;
    const { clock, log } = this.#parts;
    this.#counts = { ...this.#counts, errors: this.#counts.errors + 1 };
    log.error({ directory }, `Backup failed: ${toCronosError(error).message}`);
    this.#wait(clock.now() + Math.min(RETRY_MS, intervalMs));
  }

  async *#untilStopped(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      if (this.#isStopped) throw new CronosError("CLOSED", "The server stops");
      yield chunk;
    }
  }

  /** Whole backups, oldest first. */
  async #files(): Promise<{ readonly name: string; readonly time: number }[]> {
    const names = await this.#parts.disk.list(this.#schedule.directory);
    const files = names.flatMap((name) => {
      const [, day, hour, minute, second, part] = namePattern.exec(name) ?? [];
      if (day === undefined || part !== undefined) return [];
      return [{ name, time: Date.parse(`${day}T${hour}:${minute}:${second}Z`) }];
    });
    return files.sort((a, b) => a.time - b.time);
  }

  async #removeOld(): Promise<void> {
    const { directory, keep } = this.#schedule;
    const files = await this.#files();
    for (const { name } of files.slice(0, Math.max(0, files.length - keep))) {
      await this.#parts.disk.remove(`${directory}/${name}`);
    }
  }

  /** What a server left that was killed. */
  async #removeParts(): Promise<void> {
    const { directory } = this.#schedule;
    for (const name of await this.#parts.disk.list(directory)) {
      const [, , , , , part] = namePattern.exec(name) ?? [];
      if (part !== undefined) await this.#parts.disk.remove(`${directory}/${name}`);
    }
  }
}
