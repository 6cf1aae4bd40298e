/**
 * The new file of a compaction, in compacted/ until it is complete. Rows are copied in key order,
 * which fills the pages, and the tree's commits are repeated for the rows copied so far. So no
 * snapshot is held, and the old file does not grow meanwhile.
 *
 * Invariant: between calls, the copy has exactly the tree's rows before `#next`. The tree must not
 * commit during a call.
 */
import { mkdirSync, rmSync, statfsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { withRealTimers } from "../../ports/machine-time.ts";
import type { BaseTreeStats, ValueOrTombstone } from "../base-tree.ts";
import { openLmdbEnvironment, putMetadataNumber } from "./lmdb-environment.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { commitFailureCause, lmdbError } from "./lmdb-errors.ts";
import { syncLastCommit } from "./lmdb-file.ts";
import { LmdbRowIterator } from "./lmdb-rows.ts";
import { readLmdbTreeStats, readMemoryMapUsage } from "./lmdb-stats.ts";
import { checkMemoryMapCanGrow } from "./map-size.ts";

const SLICE_ROWS = 1_500;
const SLICE_BYTES = 2 * 1024 * 1024;
/**
 * The copy leaves this much of the disk free for the log, or this fraction of a small disk. A smaller
 * copy leaves only its own size, because it is soon done, and may be the only way to make room.
 */
const LEFT_FREE = { bytes: 16 * 1024 * 1024, fraction: 1 / 16 };
/** The same, counting the free pages of the old file, so that writes do not reach the reserve. */
const LEFT_USABLE = { bytes: 128 * 1024 * 1024, fraction: 1 / 4 };
/** LMDB merges pages that are less than a quarter full. */
const FILL_MIN = 1 / 4;
const PAGE_BYTES = 4096;
const EMPTY_FILE_BYTES = 16 * PAGE_BYTES;

export interface RowWrite {
  readonly key: Key;
  readonly entry: ValueOrTombstone;
}

function copyDirectoryOf(file: string): string {
  return join(dirname(file), "compacted");
}

/** Removes what an interrupted compaction of `file` has left. */
export function removeCompactedCopy(file: string): void {
  rmSync(copyDirectoryOf(file), { recursive: true, force: true });
}

export class CompactedCopy {
  rowsCopied = 0;
  readonly #source: LmdbEnvironment;
  readonly #target: LmdbEnvironment;
  /** The smallest key that is not copied yet, or undefined at the end. */
  #next: Key | undefined = "";
  #failure: unknown;
  #closing: Promise<void> | undefined;

  /** Throws DISK_FULL if the copy certainly does not fit. */
  constructor(source: LmdbEnvironment) {
    this.#source = source;
    const stats = readLmdbTreeStats(source);
    checkSpace(source.file, stats, stats.bytesUsed * FILL_MIN);
    removeCompactedCopy(source.file);
    mkdirSync(copyDirectoryOf(source.file), 0o700);
    this.#target = openLmdbEnvironment(copyDirectoryOf(source.file));
  }

  get file(): string {
    return this.#target.file;
  }

  get isComplete(): boolean {
    return this.#next === undefined;
  }

  /** Throws CORRUPTION at a damaged row, whose key could make the next slice skip others. */
  async copySlice(): Promise<void> {
    this.#throwIfFailed();
    if (this.#next === undefined) return;
    const slice: RowWrite[] = [];
    let bytes = 0;
    let next: Key | undefined;
    const rest = { start: this.#next, end: undefined };
    for (const [key, entry] of new LmdbRowIterator(this.#source, rest, {})) {
      if (slice.length === SLICE_ROWS || bytes >= SLICE_BYTES) {
        next = key;
        break;
      }
      slice.push({ key, entry });
      bytes += key.length + entry.length;
    }
    await this.#write(slice, 2 * bytes);
    this.#next = next;
    this.rowsCopied += slice.length;
  }

  /** Repeats a commit of the tree. A failure ends only the compaction. */
  async repeat(writes: readonly RowWrite[]): Promise<void> {
    const next = this.#next;
    const copied = next === undefined ? writes : writes.filter(({ key }) => key < next);
    if (copied.length === 0 || this.#failure !== undefined) return;
    const bytes = copied.reduce((sum, { entry }) => sum + PAGE_BYTES + (entry?.length ?? 0), 0);
    await this.#write(copied, 2 * bytes).catch((error: unknown) => this.fail(error));
  }

  fail(error: unknown): void {
    this.#failure ??= error;
  }

  /** Makes the copy a durable tree with the indexes of the original, and closes it. */
  async finish(appliedIndex: number, partialIndex: number): Promise<void> {
    this.#throwIfFailed();
    const [expected, found] = [this.#source, this.#target].map((it) => readLmdbTreeStats(it).rows);
    if (found !== expected) {
      const { file } = this.#source;
      const state = `a scan finds ${found} of its ${expected} rows; run cronosdb inspect`;
      throw new CronosError("CORRUPTION", `Cannot compact ${file}: ${state}`, {
        details: { file },
      });
    }
    await this.#commit(0, () => {
      putMetadataNumber(this.#target, "applied", appliedIndex);
      if (partialIndex > appliedIndex) putMetadataNumber(this.#target, "partial", partialIndex);
    });
    await syncLastCommit(this.file);
    await this.#close();
  }

  /** Removes the directory, with the file unless that has been moved. */
  async remove(): Promise<void> {
    await this.#close();
    await rm(dirname(this.file), { recursive: true, force: true });
  }

  #close(): Promise<void> {
    return (this.#closing ??= this.#target.root.close());
  }

  #throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #write(writes: readonly RowWrite[], bytes: number): Promise<void> {
    const { rows, codec } = this.#target;
    return this.#commit(bytes, () => {
      for (const { key, entry } of writes)
        void (entry === null ? rows.remove(key) : rows.put(key, codec.store(key, entry)));
    });
  }

  /** The space is checked first, because LMDB may not survive a commit that runs out of it. */
  async #commit(bytes: number, batch: () => void): Promise<void> {
    const { rows, file } = this.#target;
    checkSpace(this.#source.file, readLmdbTreeStats(this.#source), bytes);
    checkMemoryMapCanGrow(file, readMemoryMapUsage(this.#target));
    try {
      await withRealTimers(() => rows.batch(batch));
    } catch (error) {
      throw lmdbError(await commitFailureCause(error), "write to", file);
    }
    rows.resetReadTxn();
  }
}

function checkSpace(file: string, source: BaseTreeStats, bytes: number): void {
  const { bavail, blocks, bsize } = statfsSync(dirname(file));
  const least = (left: typeof LEFT_FREE): number =>
    Math.min(left.bytes, blocks * bsize * left.fraction);
  const kept = Math.max(
    Math.min(least(LEFT_FREE), source.bytesUsed + EMPTY_FILE_BYTES),
    least(LEFT_USABLE) - source.bytesReusable,
  );
  if (bavail * bsize - bytes >= kept) return;
  const needed = `up to ${Math.ceil((source.bytesUsed + kept) / 2 ** 20)} MB of free disk space`;
  const text = `Cannot compact ${file}: a copy of its rows needs ${needed}; this file was not changed`;
  throw new CronosError("DISK_FULL", text, { details: { file } });
}
