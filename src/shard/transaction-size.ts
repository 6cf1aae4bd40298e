/** Tracks and limits the memory of an interactive transaction and the size of its commit. */
import { CronosError } from "../base/errors.ts";
import { MUTATION_OVERHEAD_BYTES_MAX } from "../log/mutation-arena.ts";
import type { RemovalAllowance } from "./removal-allowance.ts";

/** The memory overhead that is counted for each write, in addition to its key and value. */
export const WRITE_OVERHEAD_BYTES = 160;
/** The memory overheads that are counted for each read key or range, and for each query. */
export const READ_OVERHEAD_BYTES = 64;
export const QUERY_OVERHEAD_BYTES = 512;

/** A transaction looks at the memory of the process whenever it has grown by this much. */
export const MEMORY_CHECK_BYTES = 256 * 1024;

/** The bytes of a mutation beside its key and value, if both are short. */
const MUTATION_OVERHEAD_BYTES_MIN = 3;
/** A write in steps stores its counters in each step, which one operation does only once. */
const REWRITTEN_SHARE_MAX = 1 / 32;
/** Deleting a short key takes this much more memory than log, with its reads and its counts. */
const MEMORY_PER_EXEMPT_BYTE = 12;
const EXEMPT_MEMORY_BYTES_MAX = 1024 * 1024 * 1024;

export interface TransactionSizeLimits {
  /** The memory limit for the buffered writes and the read set together. */
  readonly bytesMax: number;
  /** The limit on the encoded size of the commit's writes. */
  readonly writtenBytesMax: number;
  /** Raises both limits for the writes that remove or move rows. */
  readonly allowance: RemovalAllowance;
  /**
   * Whether to refuse a write only if one operation would certainly refuse it too. The commit then
   * checks the exact size. Otherwise a write is refused if the commit might be.
   */
  readonly replacesOperation: boolean;
  /** Whether this transaction must end for lack of memory, after it has grown by `bytes`. */
  readonly isMemoryExhausted: (bytes: number) => boolean;
  /** Called before the error for too much memory is thrown. */
  readonly onTooLarge: (error: CronosError) => void;
}

export class TransactionSizeTracker {
  readonly #limits: TransactionSizeLimits;
  #bytes = 0;
  /** The part of `#bytes` that is used by writes. */
  #writeBytes = 0;
  /** An upper and a lower bound on the size of the commit. */
  #writtenBytes = 0;
  #leastWrittenBytes = 0;
  #writes = 0;
  /** Undoing exempt writes does not lower this, because their reads remain. */
  #exemptMemoryBytes = 0;
  #memoryCheckAt = MEMORY_CHECK_BYTES;

  constructor(limits: TransactionSizeLimits) {
    this.#limits = limits;
  }

  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get exemptBytes(): number {
    return this.#limits.allowance.exemptBytes;
  }

  exempt(bytes: number): void {
    const { allowance } = this.#limits;
    allowance.exemptBytes += bytes;
    const memory = Math.min(allowance.bytes * MEMORY_PER_EXEMPT_BYTE, EXEMPT_MEMORY_BYTES_MAX);
    this.#exemptMemoryBytes = Math.max(this.#exemptMemoryBytes, memory);
  }

  /**
   * Accounts for a write. Throws if it would make the commit too large, in which case the
   * transaction can continue without it.
   */
  addWrite(bytes: number, heldBytes = 0): void {
    this.#addWrite(bytes, bytes + MUTATION_OVERHEAD_BYTES_MIN, heldBytes);
  }

  /** Works like addWrite() for a write at the commit, of which only an estimate is known. */
  addDeferredWrite(bytes: number): void {
    this.#addWrite(bytes, 0, 0);
  }

  #addWrite(bytes: number, leastBytes: number, heldBytes: number): void {
    const most = this.#writtenBytes + bytes + MUTATION_OVERHEAD_BYTES_MAX;
    const least = this.#leastWrittenBytes + leastBytes;
    const { writtenBytesMax, replacesOperation, allowance } = this.#limits;
    const counted = replacesOperation ? Math.ceil(least * (1 - REWRITTEN_SHARE_MAX)) : most;
    if (!(counted <= writtenBytesMax))
      allowance.check({ bytes: counted, bytesMax: writtenBytesMax, writes: this.#writes });
    this.#writes++;
    this.#writtenBytes = most;
    this.#leastWrittenBytes = least;
    const memory = bytes + heldBytes + WRITE_OVERHEAD_BYTES;
    this.#writeBytes += memory;
    this.add(memory);
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    const { isMemoryExhausted } = this.#limits;
    const bytesMax = this.#limits.bytesMax + this.#exemptMemoryBytes;
    if (this.#bytes > bytesMax) {
      const text =
        `Transaction must stay within ${bytesMax} bytes: it has ${this.#bytes} or more; ` +
        "read and change fewer keys, elements or documents at a time";
      this.#fail(new CronosError("TOO_LARGE", text, { details: { bytes: this.#bytes, bytesMax } }));
    }
    if (this.#bytes < this.#memoryCheckAt) return;
    const grownBytes = this.#bytes - this.#memoryCheckAt + MEMORY_CHECK_BYTES;
    this.#memoryCheckAt = this.#bytes + MEMORY_CHECK_BYTES;
    if (isMemoryExhausted(grownBytes)) this.#fail(memoryExhaustedError(this.#bytes));
  }

  #fail(error: CronosError): never {
    this.#limits.onTooLarge(error);
    throw error;
  }

  /** Returns a function that subtracts all writes that are added from now on. */
  mark(): () => void {
    const writeBytes = this.#writeBytes;
    const writtenBytes = this.#writtenBytes;
    const leastWrittenBytes = this.#leastWrittenBytes;
    const writes = this.#writes;
    const { exemptBytes } = this;
    return () => {
      this.#writes = writes;
      this.#limits.allowance.exemptBytes = exemptBytes;
      this.#bytes -= this.#writeBytes - writeBytes;
      this.#writeBytes = writeBytes;
      this.#writtenBytes = writtenBytes;
      this.#leastWrittenBytes = leastWrittenBytes;
    };
  }
}

export function memoryExhaustedError(bytes: number): CronosError {
  const state = `it has ${bytes} bytes, and the database is about to run out of memory`;
  const advice = "run fewer large transactions at a time";
  const details = { reason: "memory" };
  return new CronosError("OVERLOADED", `Transaction was rolled back: ${state}; ${advice}`, {
    details,
  });
}

export function isMemoryExhaustedError(error: CronosError | undefined): boolean {
  return error?.code === "OVERLOADED" && error.details["reason"] === "memory";
}
