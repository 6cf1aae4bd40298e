/**
 * Runs: sequences of records that are written once and read once. Records are packed into blocks,
 * which take a fraction of the memory of objects. Blocks stay in memory up to a budget, and further
 * ones go to a temporary file.
 *
 *   record   length of the key u32, key, document in BSON
 */
import { isCronosError } from "../../base/errors.ts";
import { countBytes } from "../../base/work-meter.ts";
import { int32At } from "../../bson/read.ts";
import { exceededMemory, spillingOf, stageBytesMax } from "../pipeline/held-bytes.ts";
import type { SharedMemory, SpillFile } from "../query-context.ts";
import { SharedPart } from "../shared-part.ts";

/** A record that is larger has a block of its own. */
const BLOCK_BYTES = 32 * 1024;

/** Its bytes, or its place in the file. */
type Block = Buffer | { readonly position: number; readonly length: number };

export interface Run {
  /** Those that were read are undefined. */
  readonly blocks: (Block | undefined)[];
  /** Its largest block: the memory that a reader needs. */
  readonly readerBytes: number;
}

export class RunStore {
  readonly #stage: string;
  readonly #memory: SharedMemory | undefined;
  readonly #part: SharedPart;
  #file: SpillFile | undefined;
  #bytes = 0;
  /** Why the disk takes no more. */
  #diskFull: Error | undefined;

  /** To be ended with close(). */
  constructor(stage: string, memory: SharedMemory | undefined) {
    this.#stage = stage;
    this.#memory = memory;
    this.#part = new SharedPart(memory);
  }

  put(block: Buffer): Block {
    countBytes(block.length);
    const spilled = this.#spilled(block);
    if (spilled !== undefined) return spilled;
    this.#hold(block.length);
    // Its buffer may be much larger, or that of a writer.
    const own = Buffer.allocUnsafeSlow(block.length);
    block.copy(own);
    return own;
  }

  /** Whichever limit is reached, the error names what kept the block from the disk. */
  #hold(bytes: number): void {
    const bytesMax = stageBytesMax(this.#memory);
    const isRefused = this.#memory?.spilling === "refused";
    if ((this.#bytes += bytes) > bytesMax) {
      throw this.#diskFull ?? exceededMemory(this.#stage, bytesMax, isRefused);
    }
    try {
      this.#part.set(this.#bytes);
    } catch (error) {
      throw this.#diskFull ?? (isRefused ? exceededMemory(this.#stage, this.#bytes, true) : error);
    }
  }

  /** Undefined: the block is to stay in memory. */
  #spilled(block: Buffer): Block | undefined {
    const spilling = spillingOf(this.#memory);
    if (spilling === undefined || this.#diskFull !== undefined) return undefined;
    // The other half is for the records that are being sorted or merged.
    const hasRoom = this.#bytes + block.length <= spilling.afterBytes / 2;
    if (hasRoom && !spilling.isMemoryScarce()) return undefined;
    try {
      this.#file ??= spilling.open();
      return { position: this.#file.append(block), length: block.length };
    } catch (error) {
      if (!isCronosError(error, "DISK_FULL")) throw error;
      // The rest may still fit into memory.
      this.#diskFull = error;
      return undefined;
    }
  }

  /** The bytes of a block, which is not needed again. */
  take(block: Block): Buffer {
    countBytes(block.length);
    if (!Buffer.isBuffer(block)) {
      return (this.#file as SpillFile).read(block.position, block.length);
    }
    this.#part.set((this.#bytes -= block.length));
    return block;
  }

  close(): void {
    this.#part.end();
    this.#file?.close();
    this.#file = undefined;
  }
}

export class RunWriter {
  readonly #store: RunStore;
  readonly #blocks: Block[] = [];
  #readerBytes = 0;
  #bytes = Buffer.allocUnsafe(BLOCK_BYTES);
  #at = 0;

  constructor(store: RunStore) {
    this.#store = store;
  }

  /** Each character of the key is a byte. */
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

  finish(): Run {
    this.#endBlock();
    return { blocks: this.#blocks, readerBytes: this.#readerBytes };
  }
}

const nothing = Buffer.alloc(0);

export class RunReader {
  /** Of the record that next() has found. */
  key = "";
  readonly #store: RunStore;
  readonly #blocks: Run["blocks"];
  #nextBlock = 0;
  #bytes: Buffer = nothing;
  #at = 0;
  #end = 0;

  constructor(store: RunStore, { blocks }: Run) {
    this.#store = store;
    this.#blocks = blocks;
  }

  /** A copy: a document that is kept must not keep its whole block alive. */
  document(): Buffer {
    const length = this.#end - this.#at;
    if (2 * length > this.#bytes.length) return this.#bytes.subarray(this.#at, this.#end);
    const document = Buffer.allocUnsafe(length);
    this.#bytes.copy(document, 0, this.#at, this.#end);
    return document;
  }

  /** False: the run has ended. */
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
