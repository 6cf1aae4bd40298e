/** Decodes records from a byte stream with arbitrary chunk boundaries, and verifies their chain. */
import { CronosError } from "../base/errors.ts";
import { describeRecordChainMismatch, decodeRecord, recordHeaderBytes } from "./record.ts";
import type { DecodedRecord } from "./record.ts";

export class RecordStreamDecoder {
  readonly #bodyBytesMax: number;
  #previous: { readonly index: number; readonly crc: number };
  /** The buffered chunks of an incomplete record. */
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  #neededBytes = recordHeaderBytes;

  constructor(before: { readonly index: number; readonly chain: number }, bodyBytesMax: number) {
    this.#previous = { index: before.index, crc: before.chain };
    this.#bodyBytesMax = bodyBytesMax;
  }

  /** Whether the bytes so far end inside a record. */
  get isInRecord(): boolean {
    return this.#partBytes > 0;
  }

  /**
   * Yields the records that `piece` completes. The caller may then reuse `piece`. Throws
   * CORRUPTION.
   */
  *add(piece: Uint8Array): Generator<DecodedRecord, void> {
    this.#partBytes += piece.length;
    if (this.#partBytes < this.#neededBytes) return void this.#parts.push(Buffer.from(piece));
    const bytes = Buffer.concat([...this.#parts, piece], this.#partBytes);
    let at = 0;
    this.#neededBytes = recordHeaderBytes;
    while (at < bytes.length) {
      const decoded = decodeRecord(bytes, at, this.#bodyBytesMax);
      if (decoded.kind === "short") {
        this.#neededBytes = decoded.bytesNeeded;
        break;
      }
      if (decoded.kind !== "record") {
        throw this.#damaged(decoded.kind === "bad" ? decoded.problem : "there are only zeros");
      }
      const problem = describeRecordChainMismatch(decoded, this.#previous);
      if (problem !== undefined) throw this.#damaged(problem);
      this.#previous = { index: decoded.record.index, crc: decoded.crc };
      at += decoded.byteLength;
      yield decoded;
    }
    this.#parts = at < bytes.length ? [bytes.subarray(at)] : [];
    this.#partBytes = bytes.length - at;
  }

  #damaged(problem: string): CronosError {
    const text = `Records are damaged after record ${this.#previous.index}: ${problem}`;
    return new CronosError("CORRUPTION", text);
  }
}
