/**
 * Writes the current segment file and preallocates space ahead of the writes.
 *
 *   0        header   writes            offset        allocatedEnd = size of the file
 *   ├──────────┴─────────────────────────┤ ....zeros.... ┤
 *
 * Space is preallocated in the background by writing zeros in steps. A synced write into existing
 * blocks takes half the time of one that extends the file, because the file system has no metadata
 * to commit. A write that would overlap a step ends it and waits for its current piece, and a step
 * never touches written bytes, so zeros cannot overwrite data.
 *
 * While writes are large, nothing is preallocated and they extend the file: zeros would double the
 * bytes written, to save a commit of metadata that is small beside such a write.
 *
 * After a failed write, the contents after `offset` are unknown. Nothing may be written until cut()
 * has removed them.
 */
import type { Disk, DiskFile, WriteHint } from "../../ports/disk.ts";
import { encodeSegmentHeader, segmentHeaderBytes } from "./segment-format.ts";
import type { SegmentHeader } from "./segment-format.ts";
import { SegmentScanner } from "./segment-scanner.ts";
import type { ScanStart } from "./segment-scanner.ts";
import { segmentCorruptionError } from "./segment-tail.ts";

export interface SegmentWriterOptions {
  /** Each write is durable when it resolves. */
  readonly durableWrites: boolean;
  /** Space is allocated up to this size of the file. */
  readonly segmentBytes: number;
}

/** The size of the first preallocation step. Steps start small, so that a small log stays small. */
const firstStepBytes = 256 * 1024;
const stepBytesMax = 8 * 1024 * 1024;
/** The maximum fraction of the free disk space that is preallocated. */
const preallocatedFractionMax = 1 / 16;
/** The number of bytes that cut() writes to check that the disk has space again. */
const probeBytes = 64 * 1024;
/**
 * The buffer of zeros for preallocation. A larger one would delay concurrent log writes for longer.
 */
const zeros = Buffer.alloc(1024 * 1024);
/**
 * While log writes average less than this, zeros are written in pieces of similar size (see
 * `WriteHint`).
 */
const smallWriteBytes = 32 * 1024;
/**
 * Preallocation stops only after this many writes with a large average. The small writes after a
 * single batch, such as its acknowledgements, then still have space if the disk fills up.
 */
const largeWritesMin = 8;
const pageBytes = 4096;
const smallPieceBytes = 256 * 1024;

export class SegmentWriter {
  readonly path: string;
  readonly header: SegmentHeader;
  readonly #disk: Disk;
  readonly options: SegmentWriterOptions;
  #file: DiskFile;
  #offset: number;
  #allocatedEnd: number;
  #stepBytes = firstStepBytes;
  #step: Promise<void> | undefined;
  #isStepEnding = false;
  /** The average size of recent writes. */
  #writeBytes = 0;
  /** For how many writes in a row that average has been large. */
  #largeWrites = 0;
  /** Whether preallocation has failed. It then stays off until cut() succeeds. */
  #stepFailed = false;

  private constructor(
    disk: Disk,
    segmentFile: { file: DiskFile; header: SegmentHeader; offset: number; size: number },
    options: SegmentWriterOptions,
  ) {
    this.#disk = disk;
    this.#file = segmentFile.file;
    this.path = segmentFile.file.path;
    this.header = segmentFile.header;
    this.#offset = segmentFile.offset;
    this.#allocatedEnd = Math.max(segmentFile.size, segmentFile.offset);
    this.options = options;
  }

  /** Creates a segment file; its header and its name are durable when this resolves. */
  static async create(
    disk: Disk,
    segmentFile: { directory: string; path: string; header: SegmentHeader },
    options: SegmentWriterOptions,
  ): Promise<SegmentWriter> {
    const { directory, path, header } = segmentFile;
    const file = await open(disk, path, options);
    try {
      // Empty the file, because a failed attempt to start this segment may have left data in it.
      await file.truncate(0);
      await file.write([encodeSegmentHeader(header)], 0);
      await file.sync();
      await disk.syncDirectory(directory);
    } catch (error) {
      await file.close();
      throw error;
    }
    const size = segmentHeaderBytes;
    return new SegmentWriter(disk, { file, header, offset: size, size }, options);
  }

  /**
   * Reopens a segment to continue writing at `offset`. The bytes from there to `size` must be
   * zeros.
   */
  static async resume(
    disk: Disk,
    segmentFile: { path: string; header: SegmentHeader; offset: number; size: number },
    options: SegmentWriterOptions,
  ): Promise<SegmentWriter> {
    const file = await open(disk, segmentFile.path, options);
    return new SegmentWriter(disk, { ...segmentFile, file }, options);
  }

  /** The file offset of the next write. */
  get offset(): number {
    return this.#offset;
  }

  /** The size of the file, including preallocated space. */
  get size(): number {
    return this.#allocatedEnd;
  }

  isDeleted(): boolean {
    return this.#file.isDeleted?.() === true;
  }

  /** Appends the chunks, whose total size is `byteLength`, and advances the offset. */
  async write(chunks: readonly Uint8Array[], byteLength: number): Promise<void> {
    const end = this.#offset + byteLength;
    if (end > this.#allocatedEnd && this.#step !== undefined) await this.#endStep();
    await this.#file.write(chunks, this.#offset);
    this.#offset = end;
    this.#writeBytes += (byteLength - this.#writeBytes) / 4;
    this.#largeWrites = this.#writeBytes >= smallWriteBytes ? this.#largeWrites + 1 : 0;
    this.#allocatedEnd = Math.max(this.#allocatedEnd, end);
    this.#preallocate();
  }

  async sync(): Promise<void> {
    await this.#file.sync();
  }

  /** Durably truncates the remains of failed writes, and checks that the disk has space. */
  async cut(): Promise<void> {
    await this.#step;
    // Reopen the file, because a descriptor whose sync failed may or may not report that error
    // again.
    await this.#file.close();
    this.#file = await open(this.#disk, this.path, this.options);
    await this.#file.truncate(this.#offset);
    await this.#file.sync();
    this.#allocatedEnd = this.#offset;
    await this.#file.write([zeros.subarray(0, probeBytes)], this.#offset);
    this.#allocatedEnd += probeBytes;
    this.#stepFailed = false;
  }

  /** Writes the header once more; it is durable after the next sync. */
  async rewriteHeader(): Promise<void> {
    await this.#file.write([encodeSegmentHeader(this.header)], 0);
  }

  /**
   * Rewrites and syncs everything from `start` to the offset, because a failed sync may have marked
   * those pages clean without writing them. Throws CORRUPTION if the data cannot be read back.
   */
  async rewriteFrom(start: ScanStart, bodyBytesMax: number): Promise<void> {
    const { salt } = this.header;
    const scanner = new SegmentScanner(this.#file, { salt, bodyBytesMax, start });
    for (let at = start.offset; at < this.#offset;) {
      const step = await scanner.next();
      if (step.kind !== "write") {
        const problem = step.kind === "fault" ? step.problem : "a write is missing";
        throw segmentCorruptionError(this.path, step.offset, `after a failed sync ${problem}`);
      }
      const bytes = Buffer.allocUnsafe(step.end - at);
      await this.#file.read(bytes, at);
      await this.#file.write([bytes], at);
      at = step.end;
    }
    await this.#file.sync();
  }

  async close(): Promise<void> {
    await this.#step;
    await this.#file.close();
  }

  /** Closes a finished segment after releasing its unused preallocated space. */
  async complete(): Promise<void> {
    await this.#endStep();
    // Ignore a failure, because leftover zeros only waste space.
    await this.#file.truncate(this.#offset).catch(() => {});
    await this.#file.close();
  }

  /**
   * Ends the running step after its current piece. A whole step takes up to a hundred turns of the
   * event loop, each of which may contain a slice of other work.
   */
  #endStep(): Promise<void> | undefined {
    this.#isStepEnding = true;
    return this.#step;
  }

  /** Preallocates more space in the background when less than half of one increment is left. */
  #preallocate(): void {
    if (this.#step !== undefined || this.#stepFailed) return;
    if (this.#largeWrites >= largeWritesMin) return;
    if (this.#allocatedEnd - this.#offset >= this.#stepBytes / 2) return;
    const start = this.#allocatedEnd;
    const end = Math.min(start + this.#stepBytes, this.options.segmentBytes);
    if (end <= start) return;
    this.#isStepEnding = false;
    this.#step = this.#writeZeros(start, end).finally(() => {
      this.#step = undefined;
    });
  }

  #hint(): WriteHint | undefined {
    if (!this.options.durableWrites || this.#writeBytes >= smallWriteBytes) return undefined;
    return { pieceBytes: 2 ** Math.ceil(Math.log2(Math.max(pageBytes, this.#writeBytes))) };
  }

  async #writeZeros(start: number, wanted: number): Promise<void> {
    try {
      const free = await this.#disk.freeBytes(this.path);
      const end = Math.min(wanted, this.#offset + Math.floor(free * preallocatedFractionMax));
      if (end <= start) return;
      for (let at = start; at < end;) {
        const hint = this.#hint();
        const length = Math.min(hint === undefined ? zeros.length : smallPieceBytes, end - at);
        const piece = zeros.subarray(0, length);
        await this.#file.write([piece], at, hint);
        at += piece.length;
        this.#allocatedEnd = at;
        if (this.#isStepEnding) break;
      }
      this.#stepBytes = Math.min(2 * this.#stepBytes, stepBytesMax);
    } catch {
      // Stop preallocating, which is only an optimization. If the disk is full, a later write
      // reports it.
      this.#stepFailed = true;
    }
  }
}

async function open(disk: Disk, path: string, options: SegmentWriterOptions): Promise<DiskFile> {
  return disk.open(path, { mode: "write", durableWrites: options.durableWrites });
}
