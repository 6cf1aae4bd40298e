/**
 * The writing side of a segment log: queueing, group commit, segment rollover, failure and
 * recovery.
 *
 * Only one disk write is in flight at a time. Records that arrive meanwhile share the next write,
 * except in fsync-mode every_event. Each write starts with a header (its write mark) and is
 * recovered either completely or not at all (segment-format.ts).
 *
 *   open ──> writable ── a write or sync fails ──> broken ── recover() ──> writable
 *                └─────────── close() ──> closed <──────────────┘
 *
 *   synced ≤ head ≤ tip      synced: survives power loss; head: acknowledged; tip: appended
 *
 * In the fsync-modes every_event and batch, each write is durable, so synced = head. In periodic
 * mode, the log is synced by a timer and before each new segment.
 */
import { assert } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import type { Random } from "../../ports/random.ts";
import type { LogRecordToAppend } from "../log.ts";
import { chunksByteLength, encodeRecordHeader, recordHeaderBytes } from "../record.ts";
import type { LogEndFile } from "./log-end.ts";
import {
  encodeWriteHeader,
  writeHeaderBytes,
  segmentHeaderBytes,
  segmentName,
} from "./segment-format.ts";
import type { LogPosition } from "./segment-format.ts";
import type { ScanStart } from "./segment-scanner.ts";
import { SegmentWriter } from "./segment-writer.ts";

/** Determines when appends are synced and acknowledged; see the `fsync-mode` setting. */
export type FsyncMode = "every_event" | "batch" | "periodic";

export interface SegmentLogSettings {
  /** Size at which a segment is full, unless a single write is larger. */
  readonly segmentBytes: number;
  /** Bytes between two entries of the sparse index. */
  readonly indexIntervalBytes: number;
  readonly fsyncMode: FsyncMode;
  /** Longest time between two syncs in fsync-mode periodic. */
  readonly flushIntervalMs: number;
}

export interface SegmentLogDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
}

/** Callbacks for the log that the appender belongs to. */
export interface SegmentAppenderListener {
  /** Called when writes move to a new segment. All records before `firstIndex` are then durable. */
  segmentBegun(firstIndex: number): void;
  written(start: ScanStart): void;
  synced(durationMs: number): void;
}

/** Releases up to 0.2.0 read at most 64 MiB. Only large removals exceed that. */
export const RECORD_BODY_BYTES_MAX = 256 * 1024 * 1024;
/**
 * The limit on pending appends: one write in flight, plus enough records to fill the next write.
 */
export const APPENDS_IN_FLIGHT_MAX = 4;
/** Checking before every write that the file still exists would add a system call to each commit. */
const DELETION_CHECK_MS = 1000;

interface PendingAppend {
  readonly chunks: readonly Uint8Array[];
  readonly byteLength: number;
  /** The log's position after this record is written. */
  readonly after: LogPosition;
  readonly resolve: () => void;
  readonly reject: (error: CronosError) => void;
}

export class SegmentAppender {
  readonly #components: SegmentLogDependencies;
  readonly #directory: string;
  readonly #settings: SegmentLogSettings;
  readonly #events: SegmentAppenderListener;
  readonly #end: LogEndFile;
  #writer: SegmentWriter;
  #tip: LogPosition;
  #head: LogPosition;
  /** The last record that would survive a power loss, and its end offset in the current segment. */
  #synced: { readonly position: LogPosition; readonly offset: number };
  #queue: PendingAppend[] = [];
  #inFlight = 0;
  #writing: Promise<void> | undefined;
  /** Callers that wait for a new segment. */
  #waitingForSegment: (() => void)[] = [];
  #flushTimer: Timer | undefined;
  #syncing: Promise<void> | undefined;
  #broken: CronosError | undefined;
  #deleted: CronosError | undefined;
  #deletionCheckedAt = Number.NEGATIVE_INFINITY;
  #recovering: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  /**
   * Whether records have been written since opening, so that close() must add a final write mark (a
   * write header that declares them durable).
   */
  #needsClosingMark = false;

  constructor(
    components: SegmentLogDependencies,
    state: {
      readonly directory: string;
      readonly settings: SegmentLogSettings;
      readonly writer: SegmentWriter;
      readonly position: LogPosition;
      /** Writes the end of the log to its own file. */
      readonly end: LogEndFile;
      readonly events: SegmentAppenderListener;
    },
  ) {
    this.#components = components;
    this.#directory = state.directory;
    this.#settings = state.settings;
    this.#events = state.events;
    this.#end = state.end;
    this.#writer = state.writer;
    this.#tip = state.position;
    this.#head = state.position;
    this.#synced = { position: state.position, offset: state.writer.offset };
  }

  get head(): LogPosition {
    return this.#head;
  }

  /** The size of the current segment file, including preallocated space. */
  get segmentBytes(): number {
    return this.#writer.size;
  }

  /** The offset at which the writes of the current segment end. */
  get writtenBytes(): number {
    return this.#writer.offset;
  }

  async append(record: LogRecordToAppend): Promise<void> {
    if (this.#closing !== undefined) throw closedError();
    if (this.#broken !== undefined) throw this.#broken;
    const bodyBytes = chunksByteLength(record.chunks);
    if (bodyBytes > RECORD_BODY_BYTES_MAX) {
      const state = `${bodyBytes} bytes, at most ${RECORD_BODY_BYTES_MAX} fit`;
      throw new CronosError("TOO_LARGE", `Record ${record.index} cannot be appended: ${state}`);
    }
    assert(record.index === this.#tip.index + 1, "Records are appended densely");
    assert(this.#inFlight < APPENDS_IN_FLIGHT_MAX, "At most inFlightMax appends may be in flight");
    const { bytes, crc } = encodeRecordHeader(record, this.#tip.chain);
    const { index, time, epoch } = record;
    this.#tip = { index, chain: crc, time, epoch };
    const settled = new Promise<void>((resolve, reject) => {
      this.#queue.push({
        chunks: [bytes, ...record.chunks],
        byteLength: recordHeaderBytes + bodyBytes,
        after: this.#tip,
        resolve,
        reject,
      });
    });
    this.#inFlight++;
    this.#writing ??= this.#writeQueue();
    return settled.finally(() => {
      this.#inFlight--;
    });
  }

  /** Makes everything up to the head survive power loss. */
  async sync(): Promise<void> {
    if (this.#closing !== undefined) throw closedError();
    if (this.#synced.position.index === this.#head.index) return;
    if (this.#broken !== undefined) throw this.#broken;
    try {
      await this.#sync();
    } catch (error) {
      // Break the log: the unsynced data may be lost, and a later successful sync would hide that.
      this.#break(error);
      throw toCronosError(error);
    }
  }

  /**
   * Starts a new segment between two writes, so that the current one can be trimmed. If that fails,
   * the log continues in the current segment.
   */
  beginSegment(): Promise<void> {
    if (this.#closing !== undefined || this.#broken !== undefined) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waitingForSegment.push(resolve);
      this.#writing ??= this.#writeQueue();
    });
  }

  recover(): Promise<void> {
    if (this.#closing !== undefined) return Promise.reject(closedError());
    this.#recovering ??= this.#recover().finally(() => {
      this.#recovering = undefined;
    });
    return this.#recovering;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #writeQueue(): Promise<void> {
    const isAlone = this.#settings.fsyncMode === "every_event";
    const isWanted = () => this.#queue.length > 0 || this.#waitingForSegment.length > 0;
    while (isWanted() && this.#broken === undefined) {
      if (this.#waitingForSegment.length > 0) await this.#rollEarly();
      if (this.#queue.length === 0) continue;
      const batch = this.#queue.splice(0, isAlone ? 1 : this.#queue.length);
      try {
        await this.#writeBatch(batch);
        for (const { resolve } of batch) resolve();
      } catch (error) {
        this.#break(error);
        for (const { reject } of batch) reject(this.#broken ?? toCronosError(error));
      }
    }
    this.#writing = undefined;
    for (const resolve of this.#waitingForSegment.splice(0)) resolve();
  }

  async #rollEarly(): Promise<void> {
    const waiting = this.#waitingForSegment.splice(0);
    try {
      if (this.#writer.offset > segmentHeaderBytes) await this.#roll();
    } catch {
      // Remove the unfinished segment file, which would hide later writes to the current segment.
      // No record was lost.
      await this.#repair().catch((error: unknown) => this.#break(error));
    }
    for (const resolve of waiting) resolve();
  }

  async #writeBatch(batch: readonly PendingAppend[]): Promise<void> {
    const last = batch.at(-1);
    assert(last !== undefined, "A batch is not empty");
    let byteLength = writeHeaderBytes;
    for (const pending of batch) byteLength += pending.byteLength;
    const end = this.#writer.offset + byteLength;
    const isEmpty = this.#writer.offset === segmentHeaderBytes;
    if (end > this.#settings.segmentBytes && !isEmpty) await this.#roll();
    const { offset } = this.#writer;
    const before = this.#head;
    const chunks = [this.#markFor(byteLength), ...batch.flatMap((pending) => pending.chunks)];
    const startMs = this.#components.clock.monotonic();
    if (startMs - this.#deletionCheckedAt >= DELETION_CHECK_MS) this.#checkNotDeleted(startMs);
    await this.#writer.write(chunks, byteLength);
    this.#head = last.after;
    this.#needsClosingMark = true;
    this.#events.written({ offset, index: before.index, chain: before.chain });
    if (this.#isPeriodic) this.#planFlush();
    else this.#markSynced(this.#writer, startMs);
  }

  #checkNotDeleted(now: number): void {
    this.#deletionCheckedAt = now;
    if (!this.#writer.isDeleted()) return;
    const text = `The log file ${this.#writer.path} was deleted, so writes would be lost`;
    throw (this.#deleted = new CronosError("IO", `${text}: export the data, or restore a backup`));
  }

  #markFor(byteLength: number): Buffer {
    const mark = {
      durableIndex: this.#synced.position.index,
      firstIndex: this.#head.index + 1,
      byteLength,
      chain: this.#head.chain,
    };
    return encodeWriteHeader({ offset: this.#writer.offset, mark }, this.#writer.header.salt);
  }

  async #roll(): Promise<void> {
    if (this.#isPeriodic) await this.#sync();
    const { disk, random } = this.#components;
    const complete = this.#writer;
    const segmentFile = {
      directory: this.#directory,
      path: this.#nextSegmentPath(),
      header: {
        salt: Buffer.from(random.bytes(8)),
        before: this.#head,
        hasEnd: this.#end.isKept,
      },
    };
    this.#writer = await SegmentWriter.create(disk, segmentFile, complete.options);
    this.#synced = { position: this.#head, offset: this.#writer.offset };
    this.#events.segmentBegun(this.#head.index + 1);
    await complete.complete();
  }

  get #isPeriodic(): boolean {
    return this.#settings.fsyncMode === "periodic";
  }

  #nextSegmentPath(): string {
    return `${this.#directory}/${segmentName(this.#head.index + 1)}`;
  }

  #planFlush(): void {
    this.#flushTimer ??= this.#components.clock.after(this.#settings.flushIntervalMs, () => {
      this.#flushTimer = undefined;
      // The error can be ignored here, because #sync() has already marked the log as broken.
      this.#sync().catch(() => undefined);
    });
  }

  /**
   * Runs one sync at a time, and refuses to sync after a failure. A later sync would succeed
   * without making durable the data that the failed one dropped.
   */
  async #sync(): Promise<void> {
    while (this.#syncing !== undefined) await this.#syncing.catch(() => undefined);
    if (this.#broken !== undefined) throw this.#broken;
    this.#syncing = this.#syncNow();
    try {
      await this.#syncing;
    } catch (error) {
      this.#break(error);
      throw error;
    } finally {
      this.#syncing = undefined;
    }
  }

  async #syncNow(): Promise<void> {
    const writer = this.#writer;
    const synced = { position: this.#head, offset: writer.offset };
    const startMs = this.#components.clock.monotonic();
    await writer.sync();
    // Record the synced offset only if the log has not moved on to a new segment in the meantime.
    if (writer === this.#writer) this.#synced = synced;
    this.#reportSynced(startMs);
  }

  #markSynced(writer: SegmentWriter, startMs: number): void {
    this.#synced = { position: this.#head, offset: writer.offset };
    this.#reportSynced(startMs);
  }

  #reportSynced(startMs: number): void {
    const durationMs = this.#components.clock.monotonic() - startMs;
    this.#end.recordDurableIndex(this.#synced.position.index);
    this.#events.synced(durationMs);
  }

  #break(error: unknown): void {
    this.#broken ??= toCronosError(error);
    this.#flushTimer?.cancel();
    this.#flushTimer = undefined;
    for (const { reject } of this.#queue.splice(0)) reject(this.#broken);
  }

  async #recover(): Promise<void> {
    await this.#writing;
    await this.#syncing?.catch(() => undefined);
    if (this.#broken === undefined) return;
    try {
      await this.#repair();
    } catch (error) {
      throw toCronosError(error);
    }
    this.#tip = this.#head;
    this.#broken = undefined;
  }

  /** Durably removes the failed records, and makes the acknowledged ones durable. */
  async #repair(): Promise<void> {
    // Reopening the file would create an empty one, or overwrite that of a new database.
    if (this.#deleted !== undefined) throw this.#deleted;
    const { disk } = this.#components;
    const failedPath = this.#nextSegmentPath();
    if (failedPath !== this.#writer.path) {
      // Remove the file left by a failed rollover, which would hide later writes to the current
      // segment.
      if (await disk.exists(failedPath)) await disk.remove(failedPath);
      await disk.syncDirectory(this.#directory);
    }
    await this.#writer.cut();
    const { position, offset } = this.#synced;
    if (position.index === this.#head.index) return;
    const start = { offset, index: position.index, chain: position.chain };
    await this.#writer.rewriteFrom(start, RECORD_BODY_BYTES_MAX);
    this.#synced = { position: this.#head, offset: this.#writer.offset };
  }

  async #close(): Promise<void> {
    await this.#recovering?.catch(() => undefined);
    await this.#writing;
    await this.#syncing?.catch(() => undefined);
    this.#flushTimer?.cancel();
    try {
      if (this.#broken === undefined) await this.#finish();
      else await this.#repairAtEnd();
    } catch (error) {
      throw toCronosError(error);
    } finally {
      await this.#end.finish();
      await this.#writer.close();
    }
  }

  /**
   * Tries to remove failed records on close, so that they do not reappear at the next start. An
   * error is reported only if acknowledged records could not be made durable.
   */
  async #repairAtEnd(): Promise<void> {
    if (this.#deleted !== undefined) return;
    try {
      await this.#repair();
    } catch (error) {
      if (this.#synced.position.index < this.#head.index) throw toCronosError(error);
    }
  }

  /** Syncs the log, and ends it with an empty write whose header declares all records durable. */
  async #finish(): Promise<void> {
    if (!this.#needsClosingMark) return;
    if (this.#isPeriodic) await this.#sync();
    try {
      await this.#writer.write([this.#markFor(writeHeaderBytes)], writeHeaderBytes);
      if (this.#isPeriodic) await this.#writer.sync();
    } catch {
      // Ignore the error: the closing write only helps to detect damage, and all records are
      // durable.
    }
  }
}

function closedError(): CronosError {
  return new CronosError("CLOSED", "The log cannot be used: it was closed");
}
