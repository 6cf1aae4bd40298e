/**
 * Reads the records after a given index from segments that are held open (pinned-segments.ts), up
 * to the end of the log. The log may still be growing, so a half-finished write is read again.
 *
 *   segment ── write* ──> next segment ── write* ──> end ── reached `target`? ──> done
 *                                                     └── no: wait, then continue reading
 */
import { must } from "../../base/assert.ts";
import type { CronosError } from "../../base/errors.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import type { Clock } from "../../ports/clock.ts";
import type { DiskFile } from "../../ports/disk.ts";
import { encodedBytesOfRecord } from "../record.ts";
import type { DecodedRecord } from "../record.ts";
import type { PinnedSegments } from "./pinned-segments.ts";
import { readSegmentHeader } from "./open-segments.ts";
import { RECORD_BODY_BYTES_MAX } from "./segment-appender.ts";
import { segmentHeaderBytes } from "./segment-format.ts";
import type { LogPosition, SegmentHeader } from "./segment-format.ts";
import { logPositionAfterRecord, SegmentScanner } from "./segment-scanner.ts";
import type { ScanEnd, ScanFault, ScanStart } from "./segment-scanner.ts";
import { findWriteHeaderBeforeIndex, findFirstWriteHeader } from "./segment-search.ts";
import { segmentCorruptionError } from "./segment-tail.ts";

/** How many times a half-finished write is read again before it counts as corrupt. */
const TRIES_MAX = 100;
const TRY_MS = 20;

export interface PinnedLogRange {
  /** Reading starts with the record after this index. */
  readonly after: number;
  /** An index that the log is known to reach. An earlier end is an error. */
  readonly target: number;
  /**
   * After `target`, reading stops at records newer than this time, so that a growing log is not
   * chased forever.
   */
  readonly untilTime: number;
}

export class PinnedLogReader {
  #position: LogPosition | undefined;
  #before: LogPosition | undefined;
  readonly #segments: PinnedSegments;
  readonly #clock: Clock;
  readonly #range: PinnedLogRange;

  constructor(segments: PinnedSegments, clock: Clock, range: PinnedLogRange) {
    this.#segments = segments;
    this.#clock = clock;
    this.#range = range;
  }

  /**
   * The position of record `after`, or of the last record if the log ends earlier. It is available
   * once bytes() has yielded its first chunk or finished.
   */
  get before(): LogPosition {
    return must(this.#before ?? this.#position);
  }

  /** The last record that was read. */
  get position(): LogPosition {
    return must(this.#position);
  }

  /** Yields each record's encoded header and body. */
  async *bytes(): AsyncGenerator<Uint8Array, void> {
    const { after, target } = this.#range;
    let firstIndex = this.#segments.indexes.findLast((index) => index <= after + 1);
    if (firstIndex === undefined) throw this.#missing();
    for (;;) {
      const next: number | undefined = yield* this.#segment(firstIndex);
      if (next === undefined) break;
      firstIndex = next;
    }
    if ((this.#position?.index ?? -1) < Math.min(after, target)) throw this.#missing();
  }

  /**
   * Yields the records of one segment. Returns the next segment's first index, or undefined at the
   * end.
   */
  async *#segment(firstIndex: number): AsyncGenerator<Uint8Array, number | undefined> {
    const file = await this.#segments.advanceTo(firstIndex);
    const header = await readSegmentHeader(file, firstIndex);
    // The writer died while creating this segment, so the segment has no records.
    if (header === undefined) return undefined;
    if (firstIndex <= this.#range.after + 1) this.#position = header.before;
    else this.#checkFollows(file, header);
    const { salt } = header;
    let scanner = scannerFrom(file, salt, await this.#startIn(file, header));
    for (let tries = 0; ;) {
      const step = await scanner.next();
      if (step.kind === "write") {
        tries = 0;
        for (const each of step.records) {
          if (this.#isEnough(each)) return undefined;
          const isWanted = each.record.index > this.#range.after;
          if (isWanted) this.#before ??= this.#position;
          this.#position = logPositionAfterRecord(each);
          if (isWanted) yield encodedBytesOfRecord(each);
        }
        continue;
      }
      await this.#segments.poll();
      const next = scanner.index + 1;
      if (next > firstIndex && this.#segments.has(next)) return next;
      const reached = { offset: step.offset, index: scanner.index };
      const isAll = reached.index >= this.#range.target;
      if (isAll && (await isEnd(file, salt, reached))) return undefined;
      if (++tries > TRIES_MAX) throw this.#broken(file, step);
      await this.#wait();
      const offset = step.kind === "end" ? step.offset : step.writeOffset;
      scanner = scannerFrom(file, salt, { offset, index: scanner.index, chain: scanner.chain });
    }
  }

  async #wait(): Promise<void> {
    const alive = this.#clock.keepAlive();
    await new Promise<void>((resolve) => void this.#clock.after(TRY_MS, resolve));
    alive.cancel();
  }

  /**
   * Returns a scan position shortly before record `after`, or the segment's start if the record is
   * earlier.
   */
  async #startIn(file: DiskFile, { salt, before }: SegmentHeader): Promise<ScanStart> {
    const begin = { offset: segmentHeaderBytes, index: before.index, chain: before.chain };
    const { after: index } = this.#range;
    if (index <= before.index) return begin;
    const high = await file.size();
    const search = { salt, index, low: begin.offset, high, distanceMax: 0 };
    const found = await findWriteHeaderBeforeIndex(file, search);
    if (found === undefined) return begin;
    const { firstIndex, chain } = found.mark;
    return { offset: found.offset, index: firstIndex - 1, chain };
  }

  #isEnough({ record }: DecodedRecord): boolean {
    return record.index > this.#range.target && record.time > this.#range.untilTime;
  }

  #checkFollows(file: DiskFile, { before }: SegmentHeader): void {
    if (before.index === this.#position?.index && before.chain === this.#position.chain) return;
    throw segmentCorruptionError(file.path, 0, "it does not follow the previous segment");
  }

  #broken(file: DiskFile, step: ScanEnd | ScanFault): CronosError {
    const problem = step.kind === "fault" ? step.problem : "zeros instead of a write";
    return segmentCorruptionError(file.path, step.offset, problem);
  }

  #missing(): CronosError {
    const { directory, indexes } = this.#segments;
    const state = `it starts at record ${indexes[0] ?? 0}, expected ${this.#range.after + 1}`;
    return missingFileError(`Log in ${directory} is incomplete: ${state}`, directory);
  }
}

function scannerFrom(file: DiskFile, salt: Buffer, start: ScanStart): SegmentScanner {
  return new SegmentScanner(file, { salt, bodyBytesMax: RECORD_BODY_BYTES_MAX, start });
}

/**
 * Returns whether reading stopped at the end of the log, and not at damage. It is damage if a later
 * write's header says that the unreadable records were durable.
 */
async function isEnd(
  file: DiskFile,
  salt: Buffer,
  { offset, index }: { readonly offset: number; readonly index: number },
): Promise<boolean> {
  const next = await findFirstWriteHeader(file, {
    start: offset + 1,
    end: await file.size(),
    salt,
  });
  return next === undefined || next.mark.durableIndex <= index;
}
