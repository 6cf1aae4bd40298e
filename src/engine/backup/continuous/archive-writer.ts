/**
 * Appends backups to an archive, and keeps two servers from mixing their histories in it.
 *
 * Every entry takes the next number with a conditional write, and an increment continues its
 * predecessor's log positions and checksums. Someone else's newest entry is therefore either part of
 * this database's log, as after a failover, or the end of this writer's right to write.
 * docs/design/backups.md has the cases.
 */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Disk } from "../../../ports/disk.ts";
import type { Random } from "../../../ports/random.ts";
import type { ChainBreak } from "../increment.ts";
import { endOfBackup } from "../read-backup.ts";
import type { Archive } from "./archive.ts";
import { uploadName } from "./archive-entry.ts";
import type { ArchiveEntry, EntryDescription } from "./archive-entry.ts";
import { lastEntriesOfGenerations } from "./generations.ts";
import { readBackupProgress, writeBackupProgress } from "./progress-file.ts";
import type { BackupProgress } from "./progress-file.ts";
import type { Upload } from "./upload.ts";

export interface ArchiveWriterDependencies {
  readonly dataDir: string;
  readonly disk: Disk;
  readonly random: Random;
  readonly databaseId: string;
  /** The nodes of a cluster write under one name. */
  readonly clusterName: string | undefined;
  warn(message: string): void;
}

export class ArchiveWriter {
  /** The newest entry, if an increment may follow it. */
  head: EntryDescription | undefined;
  /** While this is true, the log is kept for the increment that will follow a full backup. */
  isFullRunning = false;
  readonly #deps: ArchiveWriterDependencies;
  #progress: BackupProgress;
  /** The highest number in the archive, or undefined before the first look. */
  #number: number | undefined;
  /** Whether this database may begin a generation even if the head is not in its log. */
  #mayDiverge = true;
  /** Whether it may do so if the log is too short to tell. */
  #isOwn = true;
  #wasFenced = false;

  constructor(deps: ArchiveWriterDependencies) {
    this.#deps = deps;
    const stored = readBackupProgress(deps.disk, deps.dataDir);
    const { writer, ...rest } = stored ?? { writer: this.#token(), number: 0 };
    const { clusterName } = deps;
    this.#progress = { ...rest, writer: clusterName === undefined ? writer : `@${clusterName}` };
  }

  /** The end of the last backup that is known here, also while the store cannot be reached. */
  get knownEnd(): BackupProgress["end"] {
    return this.#number === undefined ? this.#progress.end : this.head?.end;
  }

  get hasLooked(): boolean {
    return this.#number !== undefined;
  }

  get isRestored(): boolean {
    return this.#progress.restoredAt !== undefined;
  }

  newUploadName(kind: "full" | "increment"): string {
    return uploadName(this.#number ?? 0, kind, this.#token());
  }

  /** Looks for entries that this writer does not know. Returns whether the head has changed. */
  async refresh(archive: Archive): Promise<boolean> {
    const known = this.#number;
    const numbers = await archive.numbers(Math.max(0, (known ?? this.#progress.number) - 1));
    if (numbers.length > 0 && numbers.at(-1) === known) return false;
    // The listing began at an entry that is gone, so the archive was emptied or is another one.
    const all = numbers.length > 0 ? numbers : await archive.numbers();
    const number = all.at(-1) ?? 0;
    if (number === known) return false;
    const { value: head } = await lastEntriesOfGenerations(archive, all).next();
    await this.#adopt(archive, number, head ?? undefined);
    return true;
  }

  /** Gives up the head, which no increment can follow. Throws FENCED if it is someone else's. */
  endGeneration(archive: Archive, reason: ChainBreak): void {
    if (reason === "history" ? this.#mayDiverge : this.#isOwn) return void (this.head = undefined);
    this.#isOwn = false;
    this.#wasFenced = true;
    throw fencedError(archive);
  }

  /** Notes that the head is in this database's log. */
  confirmHead(): void {
    this.#isOwn = true;
  }

  /** Returns false if another entry has come first. */
  async addIncrement(archive: Archive, upload: Upload): Promise<boolean> {
    const { generation, generationAt, from, fullBytes, incrementBytes } = must(this.head);
    const sizes = { fullBytes, incrementBytes: incrementBytes + upload.summary.bytes };
    return this.#add(archive, upload, { generation, generationAt, from, ...sizes });
  }

  /** Returns false if another entry has come first. */
  async addFull(archive: Archive, upload: Upload, generationAt: number): Promise<boolean> {
    const { from, bytes: fullBytes } = upload.summary;
    const generation = must(this.#number) + 1;
    const fields = { generation, generationAt, from, fullBytes, incrementBytes: 0 };
    return this.#add(archive, upload, fields);
  }

  async #add(archive: Archive, upload: Upload, fields: GenerationFields): Promise<boolean> {
    const { summary, name, parts, lastPiece } = upload;
    const { writer } = this.#progress;
    const number = must(this.#number) + 1;
    const own = { number, writer, databaseId: this.#deps.databaseId, upload: name, parts };
    const entry = { ...fields, ...own, end: endOfBackup(summary), until: summary.until };
    // After a crash, the directory must recognize its first entry.
    if (this.#progress.end === undefined) await this.#saveProgress({});
    if (!(await archive.putEntry(entry, lastPiece))) return false;
    this.head = entry;
    this.#number = number;
    this.#isOwn = this.#mayDiverge = true;
    if (entry.generation === number)
      await this.#saveProgress({ number, end: entry.end, restoredAt: undefined });
    else await this.#saveProgress(this.isFullRunning ? { number } : { number, end: entry.end });
    return true;
  }

  async #adopt(archive: Archive, number: number, head: ArchiveEntry | undefined): Promise<void> {
    if (head !== undefined && head.databaseId !== this.#deps.databaseId) {
      const state = `${archive.url} has the backups of another database`;
      const advice = "restore them into an empty data directory, or use another prefix";
      throw new CronosError("FENCED", `${state}: ${advice}`);
    }
    // A forgotten variable must not publish the whole database in plain text.
    if (head !== undefined && archive.lacksKeyFor(head)) {
      const state = `The backups in ${archive.url} are encrypted`;
      const advice = "give the backup key, or use another prefix for backups without one";
      throw new CronosError("INVALID_ARGUMENT", `${state}: ${advice}`);
    }
    const { writer, number: lastKnown } = this.#progress;
    const isKnown = number === lastKnown || head?.writer === writer;
    const isOwn = number === 0 || (isKnown && !this.#wasFenced);
    const isIntact = head?.number === number;
    const canContinue = isIntact && (await archive.canOpen(head));
    if (!canContinue && !isOwn) throw fencedError(archive);
    if (!canContinue && number > 0) {
      const cause = isIntact ? "has another backup key" : "is damaged";
      this.#deps.warn(`The newest backup in ${archive.url} ${cause}: a new generation begins`);
    }
    this.head = canContinue ? head : undefined;
    this.#isOwn = isOwn;
    // A power loss or a repair changes the log only between two starts. Later, a different history
    // under this writer's name comes from a copy of its directory.
    this.#mayDiverge = isOwn && (this.#number === undefined || number === 0);
    this.#number = number;
  }

  async #saveProgress(change: Partial<BackupProgress>): Promise<void> {
    this.#progress = { ...this.#progress, ...change };
    const { disk, dataDir } = this.#deps;
    // A full disk must not stop the backups. The log is then kept longer, within its limits.
    await writeBackupProgress(disk, dataDir, this.#progress).catch(() => {});
  }

  #token(): string {
    return Buffer.from(this.#deps.random.bytes(8)).toString("hex");
  }
}

type GenerationFields = Pick<
  EntryDescription,
  "generation" | "generationAt" | "from" | "fullBytes" | "incrementBytes"
>;

function fencedError({ url }: Archive): CronosError {
  const state = `Another server has written to ${url}, and this database lacks its writes`;
  const advice = "give this server another prefix, or stop both and restore it again";
  return new CronosError("FENCED", `${state}: ${advice}`);
}
