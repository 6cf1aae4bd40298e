/**
 * Stores runs, which are sequences of records that are written once and read once. Records are
 * packed into blocks, which use far less memory than objects. Blocks stay in memory up to a budget,
 * and the rest go to a temporary file.
 *
 *   record   length of the key u32, key, document in BSON
 */
import { isCronosError } from "../../base/errors.ts";
import { countCpuWorkForBytes } from "../../base/work-meter.ts";
import { int32At } from "../../bson/read.ts";
import {
  memoryLimitError,
  spillSettingsOf,
  stageMemoryLimitBytes,
} from "../pipeline/stage-memory.ts";
import type { SharedMemoryBudget, SpillFile } from "../query-context.ts";
import { MemoryReservation } from "../memory-reservation.ts";

/** The size of a block. A larger record gets a block of its own. */
const BLOCK_BYTES = 32 * 1024;

/** A block's bytes in memory, or its location in the temporary file. */
type Block = Buffer | { readonly position: number; readonly length: number };

export interface SpillRun {
  /** The blocks of the run. Each is replaced by undefined once it has been read. */
  readonly blocks: (Block | undefined)[];
  /** The size of the largest block, which is the memory that a reader needs. */
  readonly readerBytes: number;
}

export class SpillRunStore {
  readonly #stage: string;
  readonly #memory: SharedMemoryBudget | undefined;
  readonly #reservation: MemoryReservation;
  #file: SpillFile | undefined;
  #bytes = 0;
  /** The DISK_FULL error that stopped spilling, if there was one. */
  #diskFull: Error | undefined;

  /** The caller must call close() to release the memory and the file. */
  constructor(stage: string, memory: SharedMemoryBudget | undefined) {
    this.#stage = stage;
    this.#memory = memory;
    this.#reservation = new MemoryReservation(memory);
  }

  put(block: Buffer): Block {
    countCpuWorkForBytes(block.length);
    const spilled = this.#spilled(block);
    if (spilled !== undefined) return spilled;
    this.#hold(block.length);
    // The block is copied, because its buffer may be much larger or be reused by the writer.
    const own = Buffer.allocUnsafeSlow(block.length);
    block.copy(own);
    return own;
  }

  /**
   * Reserves memory for a block. If a limit is exceeded, the error explains why the block could not
   * be spilled.
   */
  #hold(bytes: number): void {
    const bytesMax = stageMemoryLimitBytes(this.#memory);
    const isRefused = this.#memory?.spilling === "refused";
    if ((this.#bytes += bytes) > bytesMax) {
      throw this.#diskFull ?? memoryLimitError(this.#stage, bytesMax, isRefused);
    }
    try {
      this.#reservation.set(this.#bytes);
    } catch (error) {
      throw (
        this.#diskFull ?? (isRefused ? memoryLimitError(this.#stage, this.#bytes, true) : error)
      );
    }
  }

  /** Writes a block to disk if necessary. Returns undefined if the block should stay in memory. */
  #spilled(block: Buffer): Block | undefined {
    const spilling = spillSettingsOf(this.#memory);
    if (spilling === undefined || this.#diskFull !== undefined) return undefined;
    // Keep blocks in memory up to half of the budget. The other half is for the records that are
    // being sorted or merged.
    const fitsInMemory = this.#bytes + block.length <= spilling.afterBytes / 2;
    if (fitsInMemory && !spilling.isMemoryScarce()) return undefined;
    try {
      this.#file ??= spilling.open();
      return { position: this.#file.append(block), length: block.length };
    } catch (error) {
      if (!isCronosError(error, "DISK_FULL")) throw error;
      // Stop spilling instead of failing, because the remaining blocks may still fit in memory.
      this.#diskFull = error;
      return undefined;
    }
  }

  /** Returns the bytes of a block and releases its memory. Each block may be taken only once. */
  take(block: Block): Buffer {
    countCpuWorkForBytes(block.length);
    if (!Buffer.isBuffer(block)) {
      return (this.#file as SpillFile).read(block.position, block.length);
    }
    this.#reservation.set((this.#bytes -= block.length));
    return block;
  }

  close(): void {
    this.#reservation.end();
    this.#file?.close();
    this.#file = undefined;
  }
}

export class SpillRunWriter {
  readonly #store: SpillRunStore;
  readonly #blocks: Block[] = [];
  #readerBytes = 0;
  #bytes = Buffer.allocUnsafe(BLOCK_BYTES);
  #at = 0;

  constructor(store: SpillRunStore) {
    this.#store = store;
  }

  /** Appends a record. Each character of `key` is one byte. */
  add(key: string, document: Buffer): void {
    const size = 4 + key.length + document.length;
    if (this.#at + size > BLOCK_BYTES) this.#endBlock();
    if (size > this.#bytes.length) this.#bytes = Buffer.allocUnsafe(size);
    const bytes = this.#bytes;
    const keyAt = bytes.writeInt32LE(key.length, this.#at);
    bytes.write(key, keyAt, "latin1");
    bytes.set(document, keyAt + key.length);
    this.#at += size;
  }

  #endBlock(): void {
    if (this.#at === 0) return;
    this.#blocks.push(this.#store.put(this.#bytes.subarray(0, this.#at)));
    this.#readerBytes = Math.max(this.#readerBytes, this.#at);
    this.#at = 0;
  }

  finish(): SpillRun {
    this.#endBlock();
    return { blocks: this.#blocks, readerBytes: this.#readerBytes };
  }
}

const nothing = Buffer.alloc(0);

export class SpillRunReader {
  /** The key of the current record. */
  key = "";
  readonly #store: SpillRunStore;
  readonly #blocks: SpillRun["blocks"];
  #nextBlock = 0;
  #bytes: Buffer = nothing;
  #at = 0;
  #end = 0;

  constructor(store: SpillRunStore, { blocks }: SpillRun) {
    this.#store = store;
    this.#blocks = blocks;
  }

  /**
   * Returns the current document. A small document is copied, so that it does not keep its whole
   * block alive.
   */
  document(): Buffer {
    const length = this.#end - this.#at;
    if (2 * length > this.#bytes.length) return this.#bytes.subarray(this.#at, this.#end);
    const document = Buffer.allocUnsafe(length);
    this.#bytes.copy(document, 0, this.#at, this.#end);
    return document;
  }

  /** Advances to the next record. Returns false at the end of the run. */
  next(): boolean {
    if (this.#end === this.#bytes.length) {
      const block = this.#blocks[this.#nextBlock];
      this.#bytes = block === undefined ? nothing : this.#store.take(block);
      this.#end = 0;
      if (block === undefined) return false;
      this.#blocks[this.#nextBlock++] = undefined;
    }
    const bytes = this.#bytes;
    const keyAt = this.#end + 4;
    this.#at = keyAt + int32At(bytes, this.#end);
    this.#end = this.#at + int32At(bytes, this.#at);
    this.key = bytes.toString("latin1", keyAt, this.#at);
    return true;
  }
}
