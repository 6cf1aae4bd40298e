/**
 * Restores a data directory from single-file backups.
 *
 *   store/...        written in place
 *   restoring/       holds the log until everything is verified and on disk
 *   records/         the final name of restoring/
 *
 * restoring/ is created first, so an interrupted restore can be recognized (unfinished-copy.ts).
 */
import { crc32 } from "node:zlib";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { LogCopyWriter } from "../../log/segments/copied-log.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import { verifySegments } from "../../log/segments/verify-segments.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import type { DecodedRecord } from "../../log/record.ts";
import { readRunManifestListing } from "../../store/runs/run-tree.ts";
import { SequentialFileWriter } from "./sequential-file-writer.ts";
import { readBackups } from "./read-backup.ts";
import type { BackupChain, BackupReceiver, BackupSummary } from "./read-backup.ts";
import { beginDirectoryCopy, finishDirectoryCopy, unfinishedLogPath } from "./unfinished-copy.ts";
import type { CopyTarget } from "./unfinished-copy.ts";
import { shardDirectory } from "../layout/directories.ts";

export interface RestoreDependencies {
  readonly disk: Disk;
  readonly random: Random;
  /** Cleans up after a failed restore. If omitted, the partial files remain. */
  readonly empty?: (directory: string, target: CopyTarget) => Promise<void>;
}

export interface RestoreOptions {
  /** The target directory. The restore fails with ALREADY_EXISTS unless it is empty or missing. */
  readonly to: string;
  /** The point in time to restore, in Unix ms. Defaults to the newest state. */
  readonly at?: number | undefined;
  /** Adds files to the directory before it becomes a database. */
  readonly beforeFinish?: () => Promise<void>;
}

/**
 * Restores a full backup and its increments. Resolves once all data has been verified, synced to
 * disk and read back.
 */
export async function restoreBackup(
  backups: BackupChain,
  { to, at, beforeFinish }: RestoreOptions,
  deps: RestoreDependencies,
): Promise<BackupSummary> {
  const { disk } = deps;
  const target = await beginDirectoryCopy(disk, to);
  const directory = new RestoreDirectoryWriter({ to, at }, deps);
  try {
    const summary = await readBackups(backups, directory);
    if (at !== undefined) checkRestorableTime(at, summary);
    await beforeFinish?.();
    const last = await directory.finish();
    return { ...summary, last, until: at ?? summary.until };
  } catch (error) {
    await directory.close().catch(() => {});
    // Delete the partial restore, which is safe because the directory started empty. A cleanup
    // error is ignored, so that the original error is reported.
    await deps.empty?.(to, target).catch(() => {});
    throw error;
  }
}

/** Throws OUT_OF_RANGE unless the backups cover the time `at`. */
export function checkRestorableTime(at: number, { from, until }: BackupSummary): void {
  if (at >= from && at <= until) return;
  const range = `the backups cover ${formatIsoTime(from)} to ${formatIsoTime(until)}`;
  throw new CronosError(
    "OUT_OF_RANGE",
    `Cannot restore the state of ${formatIsoTime(at)}: ${range}`,
  );
}

async function readLogBack(disk: Disk, directory: string, head: LogPosition): Promise<void> {
  let last = 0;
  let problem: string | undefined;
  for await (const { problems, lastIndex } of verifySegments(disk, directory)) {
    problem ??= problems[0]?.problem;
    last = lastIndex;
  }
  if (problem === undefined && last === head.index) return;
  const state = problem ?? `it ends with record ${last} instead of ${head.index}`;
  throw readBackError(directory, state);
}

function readBackError(path: string, state: string): CronosError {
  const text = `${path} reads back differently than it was written: ${state}`;
  return new CronosError("CORRUPTION", text, { details: { file: path } });
}

export function formatIsoTime(ms: number): string {
  return new Date(ms).toISOString();
}

class RestoreDirectoryWriter implements BackupReceiver {
  readonly #to: string;
  readonly #deps: RestoreDependencies;
  #file: SequentialFileWriter | undefined;
  /** The path of the current file, and the checksum of the bytes written to it. */
  #path = "";
  #crc = 0;
  readonly #at: number;
  #log: LogCopyWriter | undefined;
  readonly #shards = new Map<number, RestoreDirectoryWriter>();

  constructor({ to, at = Number.POSITIVE_INFINITY }: RestoreOptions, deps: RestoreDependencies) {
    this.#to = to;
    this.#at = at;
    this.#deps = deps;
  }

  async file(path: string): Promise<void> {
    const { disk } = this.#deps;
    await this.#endFile();
    await disk.makeDirectory(`${this.#to}/store/runs`);
    this.#path = `${this.#to}/${path}`;
    this.#crc = 0;
    this.#file = await SequentialFileWriter.create(disk, this.#path);
  }

  async bytes(bytes: Uint8Array): Promise<void> {
    if (bytes.length > 0) this.#crc = crc32(bytes, this.#crc);
    await this.#file?.append(bytes);
  }

  async log(before: LogPosition): Promise<void> {
    // An incremental backup appends to the log that is already open.
    if (this.#log !== undefined) return;
    const { disk } = this.#deps;
    await this.#endFile();
    await disk.makeDirectory(`${this.#to}/store/runs`);
    const directory = unfinishedLogPath(this.#to);
    this.#log = await LogCopyWriter.begin({ ...this.#deps, directory }, before);
  }

  async record(record: DecodedRecord): Promise<void> {
    // Record times never decrease, so this keeps a prefix of the log.
    if (record.record.time <= this.#at) await this.#log?.append(record);
  }

  async shard(shard: number): Promise<BackupReceiver> {
    const known = this.#shards.get(shard);
    if (known !== undefined) return known;
    const to = shardDirectory(this.#to, shard);
    await beginDirectoryCopy(this.#deps.disk, to);
    const directory = new RestoreDirectoryWriter({ to, at: this.#at }, this.#deps);
    this.#shards.set(shard, directory);
    return directory;
  }

  /** Completes the restore after all data has been received. Returns the last record's position. */
  async finish(): Promise<LogPosition> {
    const { disk } = this.#deps;
    for (const shard of this.#shards.values()) await shard.finish();
    if (this.#shards.size > 0) await disk.syncDirectory(`${this.#to}/shards`);
    const log = must(this.#log);
    await log.finish();
    this.#log = undefined;
    await readLogBack(disk, unfinishedLogPath(this.#to), log.head);
    await this.#removeOldRuns();
    await disk.syncDirectory(`${this.#to}/store/runs`);
    await disk.syncDirectory(`${this.#to}/store`);
    await finishDirectoryCopy(disk, this.#to);
    return log.head;
  }

  async close(): Promise<void> {
    for (const shard of this.#shards.values()) await shard.close();
    await this.#file?.close();
    await this.#log?.close();
  }

  async #endFile(): Promise<void> {
    await this.#file?.finish(async (chunks) => {
      let crc = 0;
      for await (const chunk of chunks) crc = crc32(chunk, crc);
      if (crc !== this.#crc) throw readBackError(this.#path, "its checksum is wrong");
    });
    this.#file = undefined;
  }

  /** Deletes run files that a merge made obsolete during the backup. */
  async #removeOldRuns(): Promise<void> {
    const { disk } = this.#deps;
    const directory = `${this.#to}/store/runs`;
    const list = await readRunManifestListing(disk, directory);
    for (const name of await disk.list(directory)) {
      if (name === "manifest" || list?.names.has(name) === true) continue;
      await disk.remove(`${directory}/${name}`);
    }
  }
}
