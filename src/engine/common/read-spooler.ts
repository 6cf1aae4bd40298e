/**
 * Frees the snapshots of cursors and queries that wait for a slow client. Such a snapshot keeps
 * flushed memtables in memory, and makes the data file grow by everything that is written. So the
 * rest of the result is read ahead into a temporary file, a *spool*, from which the client continues.
 *
 *   direct ──a flush finds it idle or costly──▶ filling ──▶ complete: the snapshot is released
 *                                                  ├──large, and may resume──▶ detached: the same
 *                                                  └──no space──▶ blocked ──idle and costly──▶ aborted
 *
 * A detached read continues on a newer state once its spool is empty. A blocked read keeps its
 * snapshot, and is subject to the limit in shard/snapshot-tracker.ts.
 */
import { isError } from "../../base/any-realm.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { Fifo } from "../../base/fifo.ts";
import type { SpillFile } from "../../mql/query-context.ts";
import type { Clock } from "../../ports/clock.ts";
import { nextUpkeepSlice } from "../../ports/scheduler.ts";
import { detachFromTrace } from "../../ports/tracing.ts";
import type { Shard } from "../../shard/shard.ts";
import type { SpillFileManager } from "./spill-file-manager.ts";

const MB = 1024 * 1024;

export const defaultSpoolLimits = {
  /** A read is spooled when its snapshot has kept this much disk space from being reused. */
  pinnedBytes: 16 * MB,
  /** A flush also spools a read that has been idle for this long, to free its memtables. */
  idleMs: 1_000,
  /** Each read may spool this much. Beyond it, a read that may resume does so. */
  ownBytes: 32 * MB,
  /** The size of all spools, above which reads resume if they may, and none exceeds `ownBytes`. */
  totalBytes: 1024 * MB,
  /** The number of temporary files, each of which needs a file descriptor. */
  files: 256,
  /** The size of all blocks in memory, above which a read needs a file to be spooled. */
  memoryBytes: 8 * MB,
  /**
   * A read that cannot be spooled is aborted when it exceeds both of these limits since its client
   * last used it. Small writes at full speed need about that time for that size.
   */
  blockedPinnedBytes: 100 * MB,
  blockedIdleMs: 3_000,
  /** The library's cursors have no timeout, so their spools are removed after this idle time. */
  forgottenMs: 24 * 3_600_000,
};

/** A spool's first block stays in memory up to this size, so that a small result needs no file. */
const MEMORY_BLOCK_BYTES_MAX = 64 * 1024;

/** A read that holds a snapshot. */
export interface SpoolSource {
  /** Whether the read also holds snapshots on the other shards, if there are any. */
  readonly spansShards?: boolean;
  /** Reads for about one time slice. Returns the encoded results, or undefined at their end. */
  readAhead(): Buffer | undefined | Promise<Buffer | undefined>;
  /** Releases the snapshot and returns true, if the read may continue on a newer state. */
  dropSnapshot(): boolean;
  /** Ends the read and releases its snapshot. */
  close(): void;
}

export interface ReadSpoolerDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly spillFiles: SpillFileManager;
}

export class ReadSpooler {
  readonly deps: ReadSpoolerDependencies;
  limits = defaultSpoolLimits;
  /** The open spools. They and the totals of their files are maintained by `Spool`. */
  readonly spools = new Set<Spool>();
  readonly files = { count: 0, bytes: 0 };
  memoryBytes = 0;
  #lastSlice = Promise.resolve();

  constructor(deps: ReadSpoolerDependencies) {
    this.deps = deps;
    deps.shard.onSnapshotCost((grownBytes) => {
      for (const spool of this.spools) spool.review(grownBytes);
    });
  }

  /** All spools share one place in the scheduler, or a thousand would starve the flush. */
  nextSlice(): Promise<void> {
    const slice = () => nextUpkeepSlice(this.deps.clock, "spooling of idle cursors");
    return (this.#lastSlice = this.#lastSlice.then(slice));
  }

  /** Called when the snapshots that this shard's reads hold on another shard have become costlier. */
  reviewRemote(grownBytes: number): void {
    for (const spool of this.spools) if (spool.spansShards) spool.review(grownBytes);
  }
}

interface StoredBlock {
  readonly position: number;
  readonly length: number;
}

/**
 * The results that were read ahead for one client. The client calls take() first, and reads the
 * source itself, between beginDirectRead() and endDirectRead(), only while `isDirect` is true.
 */
export class Spool {
  /** Resolves when the source has returned the block that is being read ahead. Never rejects. */
  reading: Promise<void> | undefined;
  readonly #spooler: ReadSpooler;
  readonly #source: SpoolSource;
  #blocks = new Fifo<StoredBlock | Buffer>();
  #file: SpillFile | undefined;
  #fileBytes = 0;
  #memoryBytes = 0;
  #state: "direct" | "filling" | "detached" | "blocked" | "complete" = "direct";
  #isClientReading = false;
  #pinnedBytes = 0;
  /** The part of `#pinnedBytes` that was added since the client last used the read. */
  #idlePinnedBytes = 0;
  #usedAt: number;
  #filledAt = 0;
  /** The error that follows the spooled results, so that a partial result never looks complete. */
  #failure: Error | undefined;

  constructor(spooler: ReadSpooler, source: SpoolSource) {
    this.#spooler = spooler;
    this.#source = source;
    this.#usedAt = spooler.deps.clock.monotonic();
    spooler.spools.add(this);
  }

  get spansShards(): boolean {
    return this.#source.spansShards === true;
  }

  get hasBlocks(): boolean {
    return this.#blocks.peek() !== undefined;
  }

  /** Whether the next results must come from the source. */
  get isDirect(): boolean {
    return this.#state !== "complete" && !this.hasBlocks && this.reading === undefined;
  }

  /** Whether the client has taken all results. */
  get isExhausted(): boolean {
    return this.#state === "complete" && !this.hasBlocks && this.#failure === undefined;
  }

  /** Records that the client is still reading. */
  touch(): void {
    this.#usedAt = this.#spooler.deps.clock.monotonic();
    this.#idlePinnedBytes = 0;
  }

  /** Returns the next block, if there is one. After the last one, throws the source's error. */
  take(): Buffer | undefined {
    const block = this.#blocks.shift();
    if (block === undefined && this.#failure !== undefined) throw this.#failure;
    if (block === undefined) return undefined;
    if (!("position" in block)) this.#countMemory(-block.length);
    try {
      return "position" in block ? this.#file?.read(block.position, block.length) : block;
    } catch (error) {
      this.#abort(toCronosError(error));
      throw error;
    } finally {
      if (!this.hasBlocks) this.#removeFile();
    }
  }

  beginDirectRead(): void {
    this.#isClientReading = true;
    if (this.#state === "detached" || this.#state === "blocked") this.#state = "direct";
  }

  endDirectRead(): void {
    this.#isClientReading = false;
    this.touch();
  }

  /** Decides what to do after the snapshots have kept `grownBytes` more from being reused. */
  review(grownBytes: number): void {
    const { limits, deps } = this.#spooler;
    const now = deps.clock.monotonic();
    const idleMs = now - this.#usedAt;
    const hasSnapshot = this.#state !== "detached" && this.#state !== "complete";
    if (hasSnapshot) {
      this.#pinnedBytes += grownBytes;
      this.#idlePinnedBytes += grownBytes;
    }
    if (this.#isClientReading) return;
    const idle = (): string => `it was idle for ${Math.floor(idleMs / 1000)} s`;
    if (this.#file !== undefined && deps.shard.cause?.code === "DISK_FULL") {
      this.#abort(abortedError("the disk is full, and its results were in a temporary file"));
    } else if (Math.min(idleMs, now - this.#filledAt) >= limits.forgottenMs && this.hasBlocks) {
      this.#abort(abortedError(idle()));
    } else if (this.#state === "blocked") {
      if (this.#idlePinnedBytes < limits.blockedPinnedBytes || idleMs < limits.blockedIdleMs)
        return;
      const cost = `prevents the reuse of ${Math.ceil(this.#pinnedBytes / MB)} MB of disk space`;
      this.#abort(abortedError(`${idle()}, ${cost}, and is too large for a temporary file`));
    } else if (this.#state === "direct") {
      if (this.#pinnedBytes < limits.pinnedBytes && idleMs < limits.idleMs) return;
      this.#state = "filling";
      this.#filledAt = now;
      void detachFromTrace(() => this.#fill())();
    }
  }

  /** Frees the file. The source is closed by its owner. */
  close(): void {
    this.#state = "complete";
    this.#blocks = new Fifo();
    this.#countMemory(-this.#memoryBytes);
    this.#removeFile();
    this.#spooler.spools.delete(this);
  }

  async #fill(): Promise<void> {
    while (this.#state === "filling") {
      await this.#spooler.nextSlice();
      if (this.#state !== "filling") return;
      // The next flush starts again, if the snapshot is still there.
      if (this.#isClientReading || !this.#spooler.deps.shard.isReadable) this.#state = "direct";
      else if (this.#hasSpace()) await this.#readBlock();
      else this.#stop();
    }
  }

  #hasSpace(): boolean {
    const { limits, files } = this.#spooler;
    if (this.#file === undefined && !this.#mayUseMemory && files.count >= limits.files)
      return false;
    const isWithinOwn = this.#fileBytes < limits.ownBytes;
    const isWithinTotal = files.bytes < limits.totalBytes;
    if (isWithinOwn && isWithinTotal) return true;
    return !this.#detach() && (isWithinOwn || isWithinTotal);
  }

  get #mayUseMemory(): boolean {
    return !this.hasBlocks && this.#spooler.memoryBytes < this.#spooler.limits.memoryBytes;
  }

  #countMemory(bytes: number): void {
    this.#memoryBytes += bytes;
    this.#spooler.memoryBytes += bytes;
  }

  #detach(): boolean {
    if (!this.#source.dropSnapshot()) return false;
    this.#state = "detached";
    this.#pinnedBytes = 0;
    return true;
  }

  #stop(): void {
    if (this.#state === "filling" && !this.#detach()) this.#state = "blocked";
  }

  #readBlock(): Promise<void> | undefined {
    try {
      const block = this.#source.readAhead();
      if (!(block instanceof Promise)) return void this.#add(block);
      const added = block.then((read) => this.#add(read)).catch((error) => this.#fail(error));
      return (this.reading = added.finally(() => (this.reading = undefined)));
    } catch (error) {
      return void this.#fail(error);
    }
  }

  #add(block: Buffer | undefined): void {
    if (this.#state !== "filling" || block?.length === 0) return;
    if (block === undefined) {
      this.#state = "complete";
      return this.#source.close();
    }
    const isSmall = this.#mayUseMemory && block.length <= MEMORY_BLOCK_BYTES_MAX;
    const position = isSmall ? undefined : this.#append(block);
    if (position !== undefined) return this.#blocks.push({ position, length: block.length });
    this.#blocks.push(block);
    this.#countMemory(block.length);
    if (!isSmall) this.#stop();
  }

  /** Returns the block's position in the file, or undefined if it cannot be written. */
  #append(block: Buffer): number | undefined {
    const { files, limits, deps } = this.#spooler;
    try {
      if (this.#file === undefined) {
        if (files.count >= limits.files) return undefined;
        this.#file = deps.spillFiles.create();
        files.count++;
      }
      const position = this.#file.append(block);
      this.#fileBytes += block.length;
      files.bytes += block.length;
      return position;
    } catch {
      // A full or failing disk does not end the read, which still has its snapshot.
      return undefined;
    }
  }

  #fail(error: unknown): void {
    if (this.#state !== "filling") return;
    this.#failure = isError(error) ? error : toCronosError(error);
    this.#add(undefined);
  }

  #abort(why: Error): void {
    this.close();
    this.#failure = why;
    this.#source.close();
  }

  #removeFile(): void {
    if (this.#file === undefined) return;
    this.#file.close();
    this.#file = undefined;
    this.#spooler.files.count--;
    this.#spooler.files.bytes -= this.#fileBytes;
    this.#fileBytes = 0;
  }
}

function abortedError(reason: string): CronosError {
  const advice = "read less at a time, or consume the result faster";
  return new CronosError("OVERLOADED", `Read was aborted: ${reason}; ${advice}`);
}
