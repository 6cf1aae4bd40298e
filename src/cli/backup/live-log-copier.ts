/** Copies the segments of a log while a server appends to the log and trims it. */
import { CronosError } from "../../base/errors.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import { PinnedSegments } from "../../log/segments/pinned-segments.ts";
import { LogEndFile } from "../../log/segments/log-end.ts";
import { segmentName } from "../../log/segments/segment-format.ts";
import { verifySegments } from "../../log/segments/verify-segments.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Disk } from "../../ports/disk.ts";
import { copyFile } from "./copy-file.ts";

/** The maximum number of attempts to copy the newest segment while its end is being written. */
const COPIES_MAX = 10;

export class LiveLogCopier {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #segments: PinnedSegments;

  constructor(parts: { readonly disk: Disk; readonly clock: Clock; readonly directory: string }) {
    this.#disk = parts.disk;
    this.#directory = parts.directory;
    this.#segments = new PinnedSegments(parts);
  }

  /** Opens the existing segments, and keeps opening new segments as they appear. */
  follow(): Promise<void> {
    return this.#segments.follow();
  }

  /**
   * Copies the log and returns the index of its last record. Throws if records after `applied` have
   * already been trimmed.
   */
  async copy(to: string, applied: number): Promise<number> {
    await this.#segments.poll();
    const { indexes } = this.#segments;
    const [first = 0] = indexes;
    if (first > applied + 1) {
      const state = `it starts at record ${first}, the store ends at ${applied}`;
      throw missingFileError(`Log in ${this.#directory} is incomplete: ${state}`, this.#directory);
    }
    for (const index of indexes) await this.#copySegment(index, to);
    for (let copies = 1; ; copies++) {
      const { last, problem } = await this.#verifyAndTruncate(to);
      if (problem === undefined) return this.#writeEnd(to, last);
      if (copies === COPIES_MAX) throw new CronosError("CORRUPTION", `Log is damaged: ${problem}`);
      await this.#copySegment(indexes.at(-1) ?? 0, to);
    }
  }

  /** Records the last index of the copied log, as a clean close does. */
  async #writeEnd(to: string, last: number): Promise<number> {
    const end = await LogEndFile.open(this.#disk, to);
    end.recordDurableIndex(last);
    await end.finish();
    return last;
  }

  close(): Promise<void> {
    return this.#segments.close();
  }

  async #copySegment(index: number, to: string): Promise<void> {
    const file = await this.#segments.advanceTo(index);
    await copyFile(this.#disk, file, `${to}/${segmentName(index)}`);
  }

  /** Verifies the copy and truncates a partly written record at the end of its newest segment. */
  async #verifyAndTruncate(to: string): Promise<{ last: number; problem?: string }> {
    let last = 0;
    let end: { file: string; bytes: number } | undefined;
    for await (const report of verifySegments(this.#disk, to)) {
      const [problem] = report.problems;
      if (problem !== undefined) {
        return { last, problem: `${report.file} at ${problem.offset}: ${problem.problem}` };
      }
      last = report.lastIndex;
      if (report.tornTailBytes > 0) end = { file: report.file, bytes: report.bytesWritten };
    }
    if (end !== undefined && end.bytes > 0) {
      const file = await this.#disk.open(end.file, { mode: "write" });
      await file.truncate(end.bytes);
      await file.sync();
      await file.close();
    }
    return { last };
  }
}
