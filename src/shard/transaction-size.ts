/** What an interactive transaction holds in memory, and what its commit will write, in bytes. */
import { CronosError } from "../base/errors.ts";
import { mutationOverheadMax } from "../log/mutation-arena.ts";
import { badWrite } from "./operation.ts";

/** Counted per write, beside its bytes. */
export const WRITE_OVERHEAD_BYTES = 160;
/** Counted per read key or range, and per query, beside its bytes. */
export const READ_OVERHEAD_BYTES = 64;
export const QUERY_OVERHEAD_BYTES = 512;

export interface SizeLimits {
  /** Of own writes and read set together. */
  readonly bytesMax: number;
  /** Of the operation of the commit. */
  readonly writtenBytesMax: number;
  /** Called before the error for exceeding `bytesMax` is thrown. */
  readonly onTooLarge: (error: CronosError) => void;
}

export class TransactionSize {
  readonly #limits: SizeLimits;
  #bytes = 0;
  /** Of these, for writes. */
  #writeBytes = 0;
  #writtenBytes = 0;

  constructor(limits: SizeLimits) {
    this.#limits = limits;
  }

  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Refuses a write with which commit() would fail; the transaction can go on without it. */
  addWrite(bytes: number, heldBytes = 0): void {
    const writtenBytes = this.#writtenBytes + bytes + mutationOverheadMax;
    const { writtenBytesMax } = this.#limits;
    if (!(writtenBytes <= writtenBytesMax)) throw badWrite(writtenBytes, writtenBytesMax);
    this.#writtenBytes = writtenBytes;
    const memory = bytes + heldBytes + WRITE_OVERHEAD_BYTES;
    this.#writeBytes += memory;
    this.add(memory);
  }

  add(bytes: number): void {
    this.#bytes += bytes;
    const { bytesMax, onTooLarge } = this.#limits;
    if (this.#bytes <= bytesMax) return;
    const error = new CronosError(
      "TOO_LARGE",
      `Transaction must stay within ${bytesMax} bytes: it has ${this.#bytes}`,
      { details: { bytes: this.#bytes, bytesMax } },
    );
    onTooLarge(error);
    throw error;
  }

  /** Returns what forgets the writes that are added from now on. */
  mark(): () => void {
    const writeBytes = this.#writeBytes;
    const writtenBytes = this.#writtenBytes;
    return () => {
      this.#bytes -= this.#writeBytes - writeBytes;
      this.#writeBytes = writeBytes;
      this.#writtenBytes = writtenBytes;
    };
  }
}
