/**
 * Verifies every checksum of a segment log without modifying it, for `cronosdb inspect` and
 * backups. The log may be in use, although a concurrent write can look like a torn tail.
 *
 * After a fault, verification resumes at the next write's header, so one flipped bit is reported as
 * one problem.
 */
import { isCronosError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import type { LogRecord } from "../log.ts";
import { listSegmentFiles } from "./log-directory.ts";
import { readSegmentHeader } from "./open-segments.ts";
import { RECORD_BODY_BYTES_MAX } from "./segment-appender.ts";
import { segmentHeaderBytes } from "./segment-format.ts";
import type { SegmentHeader } from "./segment-format.ts";
import { SegmentScanner } from "./segment-scanner.ts";
import type { ScanEnd, ScanFault, ScanStart } from "./segment-scanner.ts";
import { findFirstWriteHeader } from "./segment-search.ts";
import { readSegmentTail } from "./segment-tail.ts";

export interface LogProblem {
  readonly offset: number;
  readonly problem: string;
  /** The index of the last readable record before the problem. */
  readonly after: number;
}

export interface SegmentVerificationReport {
  readonly file: string;
  readonly firstIndex: number;
  /** Newest record that could be read; firstIndex - 1 when there is none. */
  readonly lastIndex: number;
  readonly recordCount: number;
  /** Size of the file, and how much of it is written. */
  readonly bytes: number;
  readonly bytesWritten: number;
  /** The size of a write torn by a crash. This is not corruption; opening the log removes it. */
  readonly tornTailBytes: number;
  /** Whether the segment's header says that the log has an `end` file (log-end.ts). */
  readonly hasEnd: boolean;
  readonly problems: readonly LogProblem[];
}

export interface VerifyOptions {
  /** Called for every record that is read, in order. */
  readonly onRecord?: (file: string, record: LogRecord) => void;
}

/** Verifies the log in `directory`; yields a report for each segment, oldest first. */
export async function* verifySegments(
  disk: Disk,
  directory: string,
  options: VerifyOptions = {},
): AsyncGenerator<SegmentVerificationReport, void> {
  const segments = await listSegmentFiles(disk, directory);
  let before: Ending | undefined;
  for (const [at, { firstIndex, path }] of segments.entries()) {
    const file = await disk.open(path, { mode: "read" });
    try {
      const isLast = at === segments.length - 1;
      const run = new SegmentVerification(file, { firstIndex, isLast, before, options });
      yield await run.verify();
      before = run.ending;
    } finally {
      await file.close();
    }
  }
}

/** The index and checksum of a segment's last record, which the next segment must chain to. */
interface Ending {
  readonly index: number;
  readonly chain: number;
}

class SegmentVerification {
  /** The segment's last record, or undefined if the end of the segment was unreadable. */
  ending: Ending | undefined;
  readonly #file: DiskFile;
  readonly #firstIndex: number;
  readonly #isLast: boolean;
  readonly #before: Ending | undefined;
  readonly #options: VerifyOptions;
  readonly #problems: LogProblem[] = [];
  #lastIndex: number;
  #recordCount = 0;
  #bytesWritten = 0;
  #tornTailBytes = 0;
  #hasEnd = false;

  constructor(
    file: DiskFile,
    segment: {
      readonly firstIndex: number;
      readonly isLast: boolean;
      readonly before: Ending | undefined;
      readonly options: VerifyOptions;
    },
  ) {
    this.#file = file;
    this.#firstIndex = segment.firstIndex;
    this.#isLast = segment.isLast;
    this.#before = segment.before;
    this.#options = segment.options;
    this.#lastIndex = segment.firstIndex - 1;
  }

  async verify(): Promise<SegmentVerificationReport> {
    const bytes = await this.#file.size();
    const header = await this.#readHeader(bytes);
    if (header !== undefined) {
      this.#hasEnd = header.hasEnd;
      this.#checkBefore(header);
      await this.#scan(header, bytes);
    }
    return {
      file: this.#file.path,
      firstIndex: this.#firstIndex,
      lastIndex: this.#lastIndex,
      recordCount: this.#recordCount,
      bytes,
      bytesWritten: this.#bytesWritten,
      tornTailBytes: this.#tornTailBytes,
      hasEnd: this.#hasEnd,
      problems: this.#problems,
    };
  }

  async #readHeader(bytes: number): Promise<SegmentHeader | undefined> {
    try {
      const header = await readSegmentHeader(this.#file, this.#firstIndex);
      if (header !== undefined) return header;
    } catch (error) {
      if (!isCronosError(error, "CORRUPTION")) throw error;
      this.#report(String(error.details["problem"]));
      return undefined;
    }
    // A last segment without a header is not corrupt: the process died while creating it, and
    // opening the log removes it.
    if (this.#isLast && bytes <= segmentHeaderBytes) this.#tornTailBytes = bytes;
    else this.#report("there is no header");
    return undefined;
  }

  #checkBefore({ before }: SegmentHeader): void {
    if (this.#before === undefined) return;
    if (this.#before.index !== before.index) {
      this.#report(`the previous segment ends with record ${this.#before.index}`);
    } else if (this.#before.chain !== before.chain) {
      this.#report("it does not follow the previous segment");
    }
  }

  /** Records a problem that affects the whole segment. */
  #report(problem: string): void {
    const after = Math.min(this.#firstIndex - 1, this.#before?.index ?? Number.POSITIVE_INFINITY);
    this.#problems.push({ offset: 0, problem, after });
  }

  async #scan(header: SegmentHeader, bytes: number): Promise<void> {
    const { salt, before } = header;
    let start: ScanStart = { ...before, offset: segmentHeaderBytes };
    for (;;) {
      const scanner = new SegmentScanner(this.#file, {
        salt,
        bodyBytesMax: RECORD_BODY_BYTES_MAX,
        start,
      });
      const stop = await this.#scanWrites(scanner);
      const range = { start: stop.offset + 1, end: bytes, salt };
      const next = await findFirstWriteHeader(this.#file, range);
      const isEnd = this.#isLast
        ? await this.#isTail(header, start, stop)
        : stop.kind === "end" && next === undefined;
      if (isEnd) {
        this.ending = { index: scanner.index, chain: scanner.chain };
        return;
      }
      const problem = stop.kind === "fault" ? stop.problem : "zeros instead of a write";
      this.#problems.push({ offset: stop.offset, problem, after: scanner.index });
      if (next === undefined) return;
      const { firstIndex, chain } = next.mark;
      start = { offset: next.offset, index: firstIndex - 1, chain };
    }
  }

  /** Reads until the writes end or cannot be read. */
  async #scanWrites(scanner: SegmentScanner): Promise<ScanEnd | ScanFault> {
    for (;;) {
      const step = await scanner.next();
      if (step.kind !== "write") return step;
      this.#bytesWritten = step.end;
      for (const { record } of step.records) {
        this.#recordCount++;
        this.#lastIndex = record.index;
        this.#options.onRecord?.(this.#file.path, record);
      }
    }
  }

  /**
   * Returns whether opening the log would treat `stop` as its end, torn or not. Damage before
   * `known` is ignored, because it has already been reported.
   */
  async #isTail(
    header: SegmentHeader,
    known: ScanStart,
    stop: ScanEnd | ScanFault,
  ): Promise<boolean> {
    try {
      const tail = await readSegmentTail(this.#file, header, {
        bodyBytesMax: RECORD_BODY_BYTES_MAX,
        known,
      });
      if (tail.offset !== (stop.kind === "end" ? stop.offset : stop.writeOffset)) return false;
      this.#tornTailBytes = tail.tornBytes;
      return true;
    } catch (error) {
      if (isCronosError(error, "CORRUPTION")) return false;
      throw error;
    }
  }
}
