/**
 * Reads a segment file write by write, verifying write headers and chained checksums, and reports
 * where and why the scan stops. segment-tail.ts decides whether a bad write is a torn tail or
 * corruption.
 *
 * Record bodies stay valid, because the read buffers are never reused.
 */
import type { DiskFile } from "../../ports/disk.ts";
import { describeRecordChainMismatch, decodeRecord, isAllZeros } from "../record.ts";
import type { DecodedRecord } from "../record.ts";
import { decodeWriteHeader, writeHeaderBytes } from "./segment-format.ts";
import type { LogPosition, WriteHeader } from "./segment-format.ts";

/** A whole, verified write. */
export interface ScannedWrite {
  readonly kind: "write";
  readonly offset: number;
  /** The file offset just after the write. */
  readonly end: number;
  readonly mark: WriteHeader;
  readonly records: readonly DecodedRecord[];
}

/** Nothing was written at `offset`: zeros or the end of the file. */
export interface ScanEnd {
  readonly kind: "end";
  readonly offset: number;
}

export interface ScanFault {
  readonly kind: "fault";
  /** The file offset of the unreadable write header or record. */
  readonly offset: number;
  /**
   * The start of the write that contains the fault. `writeEnd` is its end according to its header.
   */
  readonly writeOffset: number;
  readonly writeEnd: number;
  readonly problem: string;
}

export type ScanStep = ScannedWrite | ScanEnd | ScanFault;

/**
 * A starting point for a scan: the offset of a write, and the index and checksum of the preceding
 * record.
 */
export interface ScanStart {
  readonly offset: number;
  readonly index: number;
  readonly chain: number;
}

export interface ScanOptions {
  readonly salt: Buffer;
  readonly bodyBytesMax: number;
  readonly start: ScanStart;
}

/** The size of one disk read, which is large enough for sequential throughput on any disk. */
const readBytes = 2 * 1024 * 1024;
/** The first read is smaller, because a reader that tails the log needs only one or two writes. */
const firstReadBytes = 64 * 1024;

export class SegmentScanner {
  readonly #file: DiskFile;
  readonly #options: ScanOptions;
  #offset: number;
  #index: number;
  #chain: number;
  #buffer: Buffer = Buffer.alloc(0);
  #readBytes = firstReadBytes;
  /** Where #buffer begins in the file. */
  #bufferOffset = 0;

  constructor(file: DiskFile, options: ScanOptions) {
    this.#file = file;
    this.#options = options;
    this.#offset = options.start.offset;
    this.#index = options.start.index;
    this.#chain = options.start.chain;
  }

  /** Index of the last record that was read. */
  get index(): number {
    return this.#index;
  }

  /** The crc32 of the last record that was read. */
  get chain(): number {
    return this.#chain;
  }

  /** Reads the next write. The scanner does not advance past an end or a fault. */
  async next(): Promise<ScanStep> {
    const offset = this.#offset;
    const available = await this.#load(writeHeaderBytes);
    const at = offset - this.#bufferOffset;
    const mark = decodeWriteHeader(this.#buffer, at, { offset, salt: this.#options.salt });
    if (mark === undefined) {
      const end = at + Math.min(writeHeaderBytes, available);
      if (isAllZeros(this.#buffer, at, end)) return { kind: "end", offset };
      return this.#fault(offset, writeHeaderBytes, "there is no valid write marker");
    }
    if (mark.firstIndex !== this.#index + 1 || mark.chain !== this.#chain) {
      const problem = `a write from record ${mark.firstIndex} on follows record ${this.#index}`;
      return this.#fault(offset, mark.byteLength, problem);
    }
    if ((await this.#load(mark.byteLength)) < mark.byteLength) {
      return this.#fault(offset, mark.byteLength, "the file ends inside a write");
    }
    return this.#decodeWrite(mark);
  }

  #decodeWrite(mark: WriteHeader): ScanStep {
    const start = this.#offset - this.#bufferOffset;
    const bytes = this.#buffer.subarray(start, start + mark.byteLength);
    const records: DecodedRecord[] = [];
    let previous = { index: this.#index, crc: this.#chain };
    let at = writeHeaderBytes;
    while (at < bytes.length) {
      const decoded = decodeRecord(bytes, at, this.#options.bodyBytesMax);
      const problem =
        decoded.kind === "record"
          ? describeRecordChainMismatch(decoded, previous)
          : describe(decoded);
      if (decoded.kind !== "record" || problem !== undefined) {
        return this.#fault(this.#offset + at, mark.byteLength, problem ?? "no record");
      }
      records.push(decoded);
      previous = { index: decoded.record.index, crc: decoded.crc };
      at += decoded.byteLength;
    }
    const offset = this.#offset;
    this.#offset += mark.byteLength;
    this.#index = previous.index;
    this.#chain = previous.crc;
    return { kind: "write", offset, end: this.#offset, mark, records };
  }

  #fault(offset: number, writeBytes: number, problem: string): ScanFault {
    const writeOffset = this.#offset;
    return { kind: "fault", offset, writeOffset, writeEnd: writeOffset + writeBytes, problem };
  }

  /**
   * Tries to buffer `length` bytes from the current offset. Returns the number of bytes available.
   */
  async #load(length: number): Promise<number> {
    const at = this.#offset - this.#bufferOffset;
    const held = this.#buffer.subarray(at);
    if (held.length >= length) return held.length;
    const buffer = Buffer.allocUnsafeSlow(Math.max(this.#readBytes, length));
    this.#readBytes = readBytes;
    held.copy(buffer);
    const rest = buffer.subarray(held.length);
    const count = await this.#file.read(rest, this.#offset + held.length);
    this.#buffer = buffer.subarray(0, held.length + count);
    this.#bufferOffset = this.#offset;
    return this.#buffer.length;
  }
}

/** Returns the position of the log after `decoded`. */
export function logPositionAfterRecord(decoded: DecodedRecord): LogPosition {
  const { index, time, epoch } = decoded.record;
  return { index, chain: decoded.crc, time, epoch };
}

function describe(
  decoding: { kind: "short" } | { kind: "blank" } | { kind: "bad"; problem: string },
): string {
  switch (decoding.kind) {
    case "short":
      return "the write ends inside a record";
    case "blank":
      return "zeros instead of a record";
    case "bad":
      return decoding.problem;
  }
}
