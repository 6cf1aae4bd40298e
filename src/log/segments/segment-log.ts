/**
 * Implements the Log as segment files in one directory. Only the last segment is written to.
 *
 *   …000001.segment         …0493e1.segment         …092711.segment
 *   ├─ complete, durable ─┤├─ complete, durable ─┤├─ writes ─┤ zeros
 *                                                            └ the next write
 *
 * A segment is created only when all earlier records are durable, so only the tail of the last
 * segment can be torn (segment-tail.ts). Opening reads just that tail; other data is verified when
 * it is read. This file manages, reads and trims the segments; segment-appender.ts writes them.
 */
import { must } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Epoch, LogIndex } from "../../base/ids.ts";
import type { Disk } from "../../ports/disk.ts";
import { withReadOnlyFile } from "../../ports/whole-file.ts";
import type { Log, LogRecordToAppend, LogRecord, LogStats } from "../log.ts";
import { openSegments } from "./open-segments.ts";
import type { OpenedSegments, TornTail } from "./open-segments.ts";
import {
  RECORD_BODY_BYTES_MAX,
  APPENDS_IN_FLIGHT_MAX,
  SegmentAppender,
} from "./segment-appender.ts";
import type { SegmentLogDependencies, SegmentLogSettings } from "./segment-appender.ts";
import { segmentName } from "./segment-format.ts";
import { readSegment } from "./segment-reader.ts";
import type { SegmentFile } from "./segment-reader.ts";
import type { ScannedWrite } from "./segment-scanner.ts";
import { segmentCorruptionError } from "./segment-tail.ts";
import { SparseIndex } from "./sparse-index.ts";

/** The limit on sparse index entries. Beyond it, the indexes of the oldest segments are dropped. */
const indexEntriesMax = 65_536;
/** The size from which the current segment is closed early so that its records can be trimmed. */
const trimmedBytesMin = 1024 * 1024;

const settingsDefault: SegmentLogSettings = {
  segmentBytes: 512 * 1024 * 1024,
  indexIntervalBytes: 1024 * 1024,
  fsyncMode: "batch",
  flushIntervalMs: 1000,
};

/** Opens the log in `directory`, which is created if it is missing. Throws CORRUPTION, or IO. */
export async function openSegmentLog(
  directory: string,
  components: SegmentLogDependencies,
  settings: Partial<SegmentLogSettings> = {},
): Promise<SegmentLog> {
  const all = { ...settingsDefault, ...settings };
  const { disk, random } = components;
  const opened = await openSegments(disk, {
    directory,
    salt: () => Buffer.from(random.bytes(8)),
    bodyBytesMax: RECORD_BODY_BYTES_MAX,
    writer: {
      durableWrites: all.fsyncMode !== "periodic",
      segmentBytes: all.segmentBytes,
    },
  });
  return new SegmentLog(directory, { components, settings: all, opened });
}

export class SegmentLog implements Log {
  readonly bodyBytesMax = RECORD_BODY_BYTES_MAX;
  readonly inFlightMax = APPENDS_IN_FLIGHT_MAX;
  /** The torn write that was truncated when the log was opened, if there was one. */
  readonly tornTail: TornTail | undefined;
  readonly #directory: string;
  readonly #disk: Disk;
  readonly #settings: SegmentLogSettings;
  /** The segments, oldest first. There is always at least one, and the last is being written. */
  readonly #segments: SegmentFile[];
  readonly #appender: SegmentAppender;
  readonly #syncListeners: ((durationMs: number) => void)[] = [];
  /** Cached sizes of complete segments. */
  readonly #completeBytes = new Map<number, number>();
  #trimming: Promise<void> = Promise.resolve();
  #syncCount = 0;

  constructor(
    directory: string,
    parts: {
      readonly components: SegmentLogDependencies;
      readonly settings: SegmentLogSettings;
      readonly opened: OpenedSegments;
    },
  ) {
    const { components, settings, opened } = parts;
    this.#directory = directory;
    this.#disk = components.disk;
    this.#settings = settings;
    this.tornTail = opened.tornTail;
    this.#segments = opened.firstIndexes.map((firstIndex) => this.#segmentFile(firstIndex));
    this.#appender = new SegmentAppender(components, {
      directory,
      settings,
      writer: opened.writer,
      position: opened.position,
      end: opened.end,
      events: {
        segmentBegun: (firstIndex) => this.#addSegment(firstIndex),
        written: (start) => this.#segments.at(-1)?.sparseIndex.note(start),
        synced: (durationMs) => this.#recordSync(durationMs),
      },
    });
  }

  get first(): LogIndex {
    return logIndex(this.#segments[0]?.firstIndex ?? this.head + 1);
  }

  get head(): LogIndex {
    return logIndex(this.#appender.head.index);
  }

  get headTime(): number {
    return this.#appender.head.time;
  }

  get headEpoch(): Epoch {
    return this.#appender.head.epoch;
  }

  append(record: LogRecordToAppend): Promise<void> {
    return this.#appender.append(record);
  }

  sync(): Promise<void> {
    return this.#appender.sync();
  }

  recover(): Promise<void> {
    return this.#appender.recover();
  }

  read(from: LogIndex): AsyncIterable<LogRecord> {
    return this.#read(from, this.head);
  }

  /**
   * Returns the checksum of the record before `next`. `next` must be in the log or equal head + 1.
   */
  async crcBefore(next: LogIndex): Promise<number> {
    if (next > this.head) return this.#appender.head.chain;
    for await (const { records } of this.#writes(next, next)) {
      for (const { record, chain } of records) if (record.index === next) return chain;
    }
    throw new CronosError("OUT_OF_RANGE", `Record ${next} cannot be read: it was trimmed`);
  }

  trim(before: LogIndex): Promise<void> {
    const run = this.#trimming.then(() => this.#trim(before));
    this.#trimming = run.catch(() => undefined);
    return run;
  }

  onSync(listener: (durationMs: number) => void): void {
    this.#syncListeners.push(listener);
  }

  async stats(): Promise<LogStats> {
    let bytes = this.#appender.segmentBytes;
    for (const segment of this.#segments.slice(0, -1)) bytes += await this.#bytesOf(segment);
    let indexEntries = 0;
    for (const { sparseIndex } of this.#segments) indexEntries += sparseIndex.size;
    return {
      firstIndex: this.first,
      headIndex: this.head,
      bytes,
      segments: this.#segments.map(({ path }) => path),
      indexEntries,
      syncCount: this.#syncCount,
    };
  }

  async close(): Promise<void> {
    await this.#trimming;
    await this.#appender.close();
  }

  /** Returns the writes with the records from `from` to `until`, which are in one segment. */
  #writes(from: number, until: number, chainBefore?: number): AsyncIterable<ScannedWrite> {
    const segment = this.#segments.findLast(({ firstIndex }) => firstIndex <= from);
    if (segment === undefined) {
      const state = `the log begins with record ${this.first}`;
      throw new CronosError("OUT_OF_RANGE", `Record ${from} cannot be read: ${state}`);
    }
    const { indexIntervalBytes } = this.#settings;
    const read = {
      from,
      until,
      bodyBytesMax: RECORD_BODY_BYTES_MAX,
      indexIntervalBytes,
      chainBefore,
      writtenBytes: segment === this.#segments.at(-1) ? this.#appender.writtenBytes : undefined,
    };
    return readSegment(this.#disk, segment, read);
  }

  async *#read(from: number, until: number): AsyncGenerator<LogRecord, void> {
    let index = from;
    let chainBefore: number | undefined;
    while (index <= until) {
      const at = this.#segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
      const segment = this.#segments[at];
      const next = this.#segments[at + 1];
      const last = Math.min(until, (next?.firstIndex ?? Number.POSITIVE_INFINITY) - 1);
      for await (const { records, offset } of this.#writes(index, last, chainBefore)) {
        for (const { record, crc } of records) {
          if (record.index < index) continue;
          if (record.index > until) return;
          if (record.index === next?.firstIndex) {
            const problem = `record ${record.index} is in two segments`;
            throw segmentCorruptionError(must(segment).path, offset, problem);
          }
          yield record;
          index = record.index + 1;
          chainBefore = crc;
        }
      }
    }
  }

  async #trim(before: number): Promise<void> {
    await this.#removeSegments(before);
    const newest = this.#segments.at(-1)?.firstIndex ?? before;
    if (newest >= before || this.#appender.segmentBytes < trimmedBytesMin) return;
    // The current segment has trimmable records. Close it, so that this trim or the next can delete
    // it.
    await this.#appender.beginSegment();
    await this.#removeSegments(before);
  }

  async #removeSegments(before: number): Promise<void> {
    for (;;) {
      const [oldest, next] = this.#segments;
      if (oldest === undefined || next === undefined || next.firstIndex > before) return;
      // The file is already deleted if an earlier trim failed while syncing the directory.
      if (await this.#disk.exists(oldest.path)) await this.#disk.remove(oldest.path);
      // Sync after each removal. Otherwise a crash could restore only an older segment and leave a
      // gap.
      await this.#disk.syncDirectory(this.#directory);
      this.#segments.shift();
      this.#completeBytes.delete(oldest.firstIndex);
    }
  }

  #addSegment(firstIndex: number): void {
    this.#segments.push(this.#segmentFile(firstIndex));
    let entries = 0;
    for (const { sparseIndex } of this.#segments.toReversed()) {
      entries += sparseIndex.size;
      if (entries > indexEntriesMax) sparseIndex.clear();
    }
  }

  #segmentFile(firstIndex: number): SegmentFile {
    return {
      firstIndex,
      path: `${this.#directory}/${segmentName(firstIndex)}`,
      sparseIndex: new SparseIndex(this.#settings.indexIntervalBytes),
    };
  }

  #recordSync(durationMs: number): void {
    this.#syncCount++;
    for (const listener of this.#syncListeners) listener(durationMs);
  }

  async #bytesOf(segment: SegmentFile): Promise<number> {
    const known = this.#completeBytes.get(segment.firstIndex);
    if (known !== undefined) return known;
    const size = withReadOnlyFile(this.#disk, segment.path, (file) => file.size());
    const bytes = await size.catch((error: unknown) => {
      throw toCronosError(error);
    });
    this.#completeBytes.set(segment.firstIndex, bytes);
    return bytes;
  }
}
