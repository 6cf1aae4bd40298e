/**
 * Sends a database's log to an object store every few seconds, and now and then a full backup.
 *
 *   round        sends an increment if the log has grown, and starts a generation if one is due
 *   generation   uploads a full backup while the rounds continue, and then removes old generations
 *   inspection   looks for lost objects at the start and every hour, and then begins a generation
 *   catchUp()    gives a generation the time that a short-lived program does not
 *   finish()     a last round, after the database has stopped writing
 *
 * Invariants: rounds, and the entry of a full backup, run one at a time. Nothing in the database waits
 * for this class.
 */
import { CancellationSource } from "../../../base/cancellation.ts";
import { CronosError, toCronosError } from "../../../base/errors.ts";
import { backoffMs } from "../../../ports/backoff.ts";
import type { Timer } from "../../../ports/clock.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import type { ContinuousBackupStatus } from "../../common/backup-status.ts";
import { chainBreakOf } from "../increment.ts";
import type { BackupEndPosition } from "../increment.ts";
import { Archive } from "./archive.ts";
import type { ArchiveDependencies } from "./archive.ts";
import type { EntryDescription } from "./archive-entry.ts";
import { ArchiveWriter } from "./archive-writer.ts";
import type { ArchiveWriterDependencies } from "./archive-writer.ts";
import { BackupMonitor } from "./backup-monitor.ts";
import type { BackupLog } from "./backup-monitor.ts";
import { findLostObject, removeOldGenerations } from "./generations.ts";
import { timeOfFirstRecord, uploadParts } from "./upload.ts";
import type { Upload } from "./upload.ts";

const DAY_MS = 86_400_000;
export const INSPECTION_MS = 3_600_000;
/** Less than this is restored in moments, so it is not worth a generation and the oldest one's loss. */
export const INCREMENT_BYTES_MIN = 64 * 1024 * 1024;
/** A round gives up early, because the next one takes over. A full backup has more to lose. */
const RETRY_MS = { round: 3000, generation: 60_000 } as const;
const GENERATION_BACKOFF = { firstMs: 1000, maxMs: 300_000 };
/** Service managers usually allow 30 s for a shutdown. */
export const FINISH_MS = 20_000;
/** A database that closes within BRIEF_MS of its start waits this long for a generation. */
const CATCH_UP_MS = 10_000;
const BRIEF_MS = 60_000;
/** After this many entries of other writers in one round, the round fails. */
const RACES_MAX = 5;
/** A status does not wait longer for the logs, so that it also works beside a frozen shard. */
const LOG_CHECK_MS = 1000;

export interface ContinuousBackupDependencies
  extends ArchiveDependencies, Omit<ArchiveWriterDependencies, "warn"> {
  readonly log: BackupLog;
  readonly intervalMs: number;
  /** How many generations are kept. */
  keep(): number;
  /** Streams a full backup, or an increment after `since`. It must throw its errors. */
  create(since?: BackupEndPosition): Promise<AsyncIterable<Uint8Array>>;
  /** Verifies all rows. Resolves with false if interrupted; rejects with CORRUPTION. */
  readAllRows(shouldContinue: () => boolean): Promise<boolean>;
}

export class ContinuousBackup {
  readonly #deps: ContinuousBackupDependencies;
  readonly #writer: ArchiveWriter;
  readonly #monitor: BackupMonitor;
  readonly #running = new CancellationSource();
  readonly #startedAt: number;
  #queue: Promise<unknown> = Promise.resolve();
  #generation: Promise<void> | undefined;
  #logCheck: Promise<void> | undefined;
  #failedGenerations = 0;
  #nextGenerationAt = 0;
  #nextInspectionAt = 0;
  /** A process that was stopped may have left old generations. */
  #mustRemove = true;
  #timer: Timer | undefined;

  constructor(deps: ContinuousBackupDependencies) {
    this.#deps = deps;
    this.#startedAt = deps.clock.monotonic();
    this.#writer = new ArchiveWriter({ ...deps, warn: deps.log.warn });
    this.#monitor = new BackupMonitor(deps.store.url, deps);
    this.#timer = deps.clock.after(0, () => void this.#tick());
  }

  /** What the last round has found. */
  get status(): ContinuousBackupStatus {
    return this.#monitor.status(this.#writer.head);
  }

  /** Also counts the writes since the last round, which it finds in the log. */
  async currentStatus(): Promise<ContinuousBackupStatus> {
    if (this.#running.aborted) return this.status;
    this.#logCheck ??= this.#noteUnsentWrites().finally(() => (this.#logCheck = undefined));
    await awaitWithTimeout(this.#deps.clock, LOG_CHECK_MS, this.#logCheck);
    return this.status;
  }

  /**
   * Completes a generation that is due, and removes old ones, while the database is still open.
   * Otherwise a script that always ends within moments would add increments for ever.
   */
  async catchUp(): Promise<void> {
    const { clock, log, store } = this.#deps;
    const isBrief = clock.monotonic() - this.#startedAt < BRIEF_MS;
    if (!isBrief || this.#running.aborted || this.status.failure !== undefined) return;
    const alive = clock.keepAlive();
    const maintained = this.#round().then(() => this.#generation);
    await awaitWithTimeout(clock, CATCH_UP_MS, maintained).finally(() => alive.cancel());
    if (this.#generation === undefined) return;
    const advice = "keep the database open longer now and then";
    log.warn(`The full backup to ${store.url} or its check has not ended: ${advice}`);
  }

  /** Ends the uploads. Resolves when the database is no longer being read. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    this.#running.abort(new CronosError("CLOSED", "The backup has stopped"));
    await this.#generation;
    await this.#queue;
    await this.#logCheck;
  }

  /** Sends the remaining writes, for at most FINISH_MS. A failure is logged. */
  async finish(): Promise<void> {
    await this.stop();
    const { clock } = this.#deps;
    const signal = new CancellationSource();
    const late = new CronosError("TIMEOUT", `The upload has not ended in ${FINISH_MS / 1000} s`);
    const timers = [clock.after(FINISH_MS, () => signal.abort(late)), clock.keepAlive()];
    const archive = new Archive(this.#deps, { signal, retryMs: RETRY_MS.round });
    try {
      await this.#sendIncrement(archive);
      if (this.#writer.head === undefined) await this.#sendFull(archive);
    } catch (error) {
      const { message } = toCronosError(error);
      this.#deps.log.error(`The newest writes are not in the backup: ${message}`);
    } finally {
      for (const timer of timers) timer.cancel();
    }
  }

  async #tick(): Promise<void> {
    const { clock, intervalMs } = this.#deps;
    const startedAt = clock.monotonic();
    await this.#round();
    if (this.#running.aborted) return;
    const delayMs = Math.max(0, startedAt + intervalMs - clock.monotonic());
    this.#timer = clock.after(delayMs, () => void this.#tick());
  }

  async #round(): Promise<void> {
    const signal = this.#running;
    const archive = new Archive(this.#deps, { signal, retryMs: RETRY_MS.round });
    try {
      await this.#inTurn(() => this.#sendIncrement(archive));
      this.#monitor.succeeded("increment");
      if (!signal.aborted) this.#maintainIfDue();
    } catch (error) {
      if (!signal.aborted) this.#monitor.failed("increment", error);
    }
  }

  /** Afterwards the archive has all writes so far, unless the writer has no head. */
  async #sendIncrement(archive: Archive): Promise<void> {
    const writer = this.#writer;
    const monitor = this.#monitor;
    if (!writer.hasLooked || writer.head === undefined || monitor.isFailing) {
      await this.#noteUnsentWrites();
      await writer.refresh(archive);
    }
    for (let races = 0; races < RACES_MAX; races++) {
      const { head } = writer;
      if (head === undefined) return monitor.unsentSince();
      const upload = await this.#uploadIncrement(archive, head);
      if (upload === undefined) continue;
      writer.confirmHead();
      if (upload.summary.bytes === 0) return monitor.sentUntil(upload.summary.until);
      // The next number may belong to a generation that another writer has already removed.
      if (await writer.refresh(archive)) continue;
      if (await writer.addIncrement(archive, upload))
        return monitor.sentUntil(upload.summary.until);
      await writer.refresh(archive);
    }
    throw new CronosError("FENCED", `Another server keeps writing to ${archive.url}`);
  }

  /** Returns undefined, and ends the generation, if no increment can follow the head. */
  async #uploadIncrement(archive: Archive, head: EntryDescription): Promise<Upload | undefined> {
    try {
      return await uploadParts(await this.#deps.create(head.end), {
        archive,
        name: this.#writer.newUploadName("increment"),
        onFirstRecord: (time) => this.#monitor.unsentSince(time),
        check: () => archive.signal.throwIfAborted(),
      });
    } catch (error) {
      const reason = chainBreakOf(error);
      if (reason === undefined) throw error;
      this.#monitor.unsentSince();
      this.#writer.endGeneration(archive, reason);
      this.#monitor.generationEnded(reason);
      return undefined;
    }
  }

  /** Dates the oldest unsent write from the log alone, because the store may not answer. */
  async #noteUnsentWrites(): Promise<void> {
    const end = this.#writer.knownEnd;
    if (this.#monitor.hasUnsent) return;
    if (end === undefined) return this.#monitor.unsentSince();
    try {
      const time = await timeOfFirstRecord(await this.#deps.create(end));
      // A round may have sent that write meanwhile.
      if (end !== this.#writer.knownEnd) return await this.#noteUnsentWrites();
      if (time !== undefined) this.#monitor.unsentSince(time);
    } catch {
      // The increment itself reports why the log cannot be read.
      this.#monitor.unsentSince();
    }
  }

  #maintainIfDue(): void {
    const { head, isRestored } = this.#writer;
    const { clock } = this.#deps;
    if (this.#generation !== undefined || clock.monotonic() < this.#nextGenerationAt) return;
    const isDue = head === undefined || isRestored || isGenerationOver(head, clock.now());
    if (!isDue && !this.#mustRemove && clock.monotonic() < this.#nextInspectionAt) return;
    this.#generation = this.#maintain(isDue).finally(() => (this.#generation = undefined));
  }

  async #maintain(needsFull: boolean): Promise<void> {
    const { clock } = this.#deps;
    const signal = this.#running;
    const archive = new Archive(this.#deps, { signal, retryMs: RETRY_MS.generation });
    try {
      if (needsFull || (await this.#hasLostObject(archive))) await this.#sendFull(archive);
      if (this.#mustRemove) await this.#removeOld(archive);
      this.#nextInspectionAt = clock.monotonic() + INSPECTION_MS;
      this.#failedGenerations = 0;
      this.#monitor.succeeded("generation");
    } catch (error) {
      const delayMs = backoffMs(GENERATION_BACKOFF, this.#failedGenerations++);
      this.#nextGenerationAt = clock.monotonic() + delayMs;
      if (!signal.aborted) this.#monitor.failed("generation", error);
    }
  }

  /** Increments succeed after a gap too, but none of them could be restored. */
  async #hasLostObject(archive: Archive): Promise<boolean> {
    const { head } = this.#writer;
    const name = head && (await findLostObject(archive, head));
    if (name === undefined) return false;
    const text = `Object ${archive.url}/${name} is missing or damaged: a new generation begins`;
    this.#monitor.failed("generation", new CronosError("CORRUPTION", text));
    return true;
  }

  async #removeOld(archive: Archive): Promise<void> {
    const { keep, readAllRows, log } = this.#deps;
    const areRowsSound = () => readAllRows(() => !archive.signal.aborted);
    const count = await removeOldGenerations(archive, { keep: keep(), areRowsSound });
    if (count > 0) log.info(`Removed ${count} old backups from ${archive.url}`);
    this.#mustRemove = false;
  }

  async #sendFull(archive: Archive): Promise<void> {
    const { clock, create, log } = this.#deps;
    const writer = this.#writer;
    const startedAt = clock.now();
    await this.#inTurn(() => writer.refresh(archive));
    writer.isFullRunning = true;
    try {
      const check = this.#spaceGuard(archive);
      const name = writer.newUploadName("full");
      const upload = await uploadParts(await create(), { archive, name, check });
      await this.#inTurn(() => this.#addFull(archive, upload, startedAt));
      log.info(`A new generation in ${archive.url} begins with ${upload.summary.bytes} bytes`);
    } finally {
      writer.isFullRunning = false;
    }
    this.#mustRemove = true;
    await this.#inTurn(() => this.#sendIncrement(archive));
  }

  async #addFull(archive: Archive, upload: Upload, startedAt: number): Promise<void> {
    for (let races = 0; races < RACES_MAX; races++) {
      await this.#writer.refresh(archive);
      // The old generation then reaches into the new one, and it proves that the head is ours.
      await this.#sendIncrement(archive);
      if (await this.#writer.addFull(archive, upload, startedAt)) return;
    }
    throw new CronosError("FENCED", `Another server keeps writing to ${archive.url}`);
  }

  /** A full backup keeps old pages and log files from being freed, so a slow one could fill the disk. */
  #spaceGuard(archive: Archive): () => void {
    const { disk, dataDir } = this.#deps;
    const freeBytesMin = disk.spaceSync(dataDir).freeBytes / 2;
    return () => {
      archive.signal.throwIfAborted();
      if (disk.spaceSync(dataDir).freeBytes >= freeBytesMin) return;
      const text = "The full backup was too slow: half of the free disk space was used meanwhile";
      throw new CronosError("DISK_FULL", text);
    };
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => {});
    return done;
  }
}

function isGenerationOver(head: EntryDescription, now: number): boolean {
  const { generationAt, fullBytes, incrementBytes } = head;
  if (incrementBytes > Math.max(fullBytes, INCREMENT_BYTES_MIN)) return true;
  return incrementBytes > 0 && now - generationAt >= DAY_MS;
}
