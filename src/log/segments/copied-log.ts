/**
 * Copies encoded records into the segments of a new log. This is faster than appending them,
 * because each write has many records and only whole segments are synced. The log is usable after
 * finish().
 */
import { assert } from "../../base/assert.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import { encodedBytesOfRecord } from "../record.ts";
import type { DecodedRecord } from "../record.ts";
import { LogEndFile } from "./log-end.ts";
import {
  encodeWriteHeader,
  writeHeaderBytes,
  segmentHeaderBytes,
  segmentName,
} from "./segment-format.ts";
import type { LogPosition } from "./segment-format.ts";
import { logPositionAfterRecord } from "./segment-scanner.ts";
import { SegmentWriter } from "./segment-writer.ts";

const segmentBytesMax = 512 * 1024 * 1024;
const writeBytes = 1024 * 1024;
/** The maximum number of records in one write. */
const writeRecords = 1000;

interface LogCopyDependencies {
  readonly disk: Disk;
  readonly random: Random;
  /** The target directory, which must exist and be empty. */
  readonly directory: string;
}

export class LogCopyWriter {
  readonly #deps: LogCopyDependencies;
  readonly #end: LogEndFile;
  #writer: SegmentWriter;
  /** The position of the last record that was written to the file. */
  #written: LogPosition;
  #head: LogPosition;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;

  private constructor(
    deps: LogCopyDependencies,
    { end, writer }: { readonly end: LogEndFile; readonly writer: SegmentWriter },
  ) {
    this.#deps = deps;
    this.#end = end;
    this.#writer = writer;
    this.#written = writer.header.before;
    this.#head = writer.header.before;
  }

  /** Begins a log whose first record follows `before`. */
  static async begin(deps: LogCopyDependencies, before: LogPosition): Promise<LogCopyWriter> {
    const end = await LogEndFile.open(deps.disk, deps.directory);
    const writer = await beginSegment(deps, before, end);
    return new LogCopyWriter(deps, { end, writer });
  }

  /** The position of the last appended record. */
  get head(): LogPosition {
    return this.#head;
  }

  /**
   * Adds a record, which must follow the previous one. The caller must not modify its bytes
   * afterwards.
   */
  async append(record: DecodedRecord): Promise<void> {
    assert(record.record.index === this.#head.index + 1, "Records are copied densely");
    assert(record.chain === this.#head.chain, "Records are copied with those before them");
    this.#waiting.push(encodedBytesOfRecord(record));
    this.#waitingBytes += record.byteLength;
    this.#head = logPositionAfterRecord(record);
    if (this.#waitingBytes >= writeBytes || this.#waiting.length >= writeRecords) {
      await this.#write();
    }
  }

  /** Makes all records durable and leaves the files as a cleanly closed log would. */
  async finish(): Promise<void> {
    if (this.#waiting.length > 0) await this.#write();
    await this.#writer.sync();
    if (this.#writer.offset > segmentHeaderBytes) await this.#writeMarked(this.#head.index);
    await this.#writer.sync();
    await this.#writer.complete();
    this.#end.recordDurableIndex(this.#head.index);
    await this.#end.finish();
  }

  /** Closes the files without finishing the copy. */
  async close(): Promise<void> {
    this.#end.close();
    await this.#writer.close();
  }

  async #write(): Promise<void> {
    const { offset } = this.#writer;
    const isFull = offset + writeHeaderBytes + this.#waitingBytes > segmentBytesMax;
    if (isFull && offset > segmentHeaderBytes) {
      await this.#writer.sync();
      await this.#writer.complete();
      this.#writer = await beginSegment(this.#deps, this.#written, this.#end);
    }
    await this.#writeMarked(this.#writer.header.before.index);
    this.#written = this.#head;
  }

  async #writeMarked(durableIndex: number): Promise<void> {
    const byteLength = writeHeaderBytes + this.#waitingBytes;
    const { index, chain } = this.#written;
    const mark = { durableIndex, firstIndex: index + 1, byteLength, chain };
    const { offset, header } = this.#writer;
    const chunks = [encodeWriteHeader({ offset, mark }, header.salt), ...this.#waiting];
    await this.#writer.write(chunks, byteLength);
    this.#waiting = [];
    this.#waitingBytes = 0;
  }
}

function beginSegment(
  { disk, random, directory }: LogCopyDependencies,
  before: LogPosition,
  end: LogEndFile,
): Promise<SegmentWriter> {
  const header = { salt: Buffer.from(random.bytes(8)), before, hasEnd: end.isKept };
  const path = `${directory}/${segmentName(before.index + 1)}`;
  // Do not preallocate space, because only the copied records will be written.
  const options = { durableWrites: false, segmentBytes: 0 };
  return SegmentWriter.create(disk, { directory, path, header }, options);
}
