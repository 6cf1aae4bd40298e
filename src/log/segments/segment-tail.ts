/**
 * Finds where a log ends, and distinguishes a write torn by a crash from corruption. Only the tail
 * of the last segment is read. Older segments were durable before it was created, and earlier
 * records are verified when they are read.
 *
 * A write starts only after all earlier writes have finished (and are durable, unless fsync-mode is
 * periodic). It goes into zeroed space or extends the file. A power loss leaves any subset of its
 * 512-byte sectors, each written completely or not at all. No record of an unfinished write was
 * acknowledged, so the whole write is removed. An unreadable write is classified as follows:
 *
 *   a later mark says that it was durable                 -> corruption: it was complete once
 *   a sector of the unreadable part holds only zeros      -> torn: truncate the file here
 *   the file ends inside the write                        -> torn: truncate the file here
 *   every sector was written, but a check fails           -> corruption, even in the last write
 *
 * One case is ambiguous: a last write that has a flipped bit and legitimately contains a sector of
 * zeros looks torn. close() ends the log with a mark, so this can affect only the last write before
 * a crash.
 */
import { CronosError } from "../../base/errors.ts";
import type { DiskFile } from "../../ports/disk.ts";
import { isAllZeros } from "../record.ts";
import { segmentHeaderBytes } from "./segment-format.ts";
import type { LogPosition, WriteHeaderAtOffset, SegmentHeader } from "./segment-format.ts";
import { findTailWriteHeaders } from "./segment-search.ts";
import { logPositionAfterRecord, SegmentScanner } from "./segment-scanner.ts";
import type { ScanFault, ScanStart } from "./segment-scanner.ts";

/** The unit in which disks write. */
const sectorBytes = 512;
const blankWindowBytes = 1024 * 1024;

export interface SegmentTail {
  /** The position of the last record. For an empty segment, it comes from the header. */
  readonly position: LogPosition;
  /** The file offset of the next write. */
  readonly offset: number;
  /**
   * The first write that no later write header declares durable, or `offset` if there is none. The
   * last write is always included, even if it is only the empty write from close(), because losing
   * it would leave a hole that hides all later writes.
   */
  readonly unsure: ScanStart;
  /** The size of the file, including the preallocated space after `offset`. */
  readonly size: number;
  /** Whether the file must be truncated at `offset` before anything is written. */
  readonly isTorn: boolean;
  /** The number of bytes from `offset` through the last nonzero byte. */
  readonly tornBytes: number;
}

export interface ReadSegmentTailOptions {
  readonly bodyBytesMax: number;
  /** The earliest write to scan. The caller has already checked everything before it. */
  readonly known?: ScanStart;
}

/** Reads the end of the last segment. Throws CORRUPTION naming file and offset. */
export async function readSegmentTail(
  file: DiskFile,
  header: SegmentHeader,
  { bodyBytesMax, known }: ReadSegmentTailOptions,
): Promise<SegmentTail> {
  const { salt, before } = header;
  const size = await file.size();
  const { last, from } = await findTailWriteHeaders(file, size, salt);
  const first = known ?? { ...before, offset: segmentHeaderBytes };
  const start =
    from === undefined || from.offset < first.offset
      ? first
      : { offset: from.offset, index: from.mark.firstIndex - 1, chain: from.mark.chain };
  const scanner = new SegmentScanner(file, { salt, bodyBytesMax, start });
  const durableIndex = last?.mark.durableIndex ?? before.index;
  let position = before;
  let unsure: ScanStart | undefined;
  for (;;) {
    const { index, chain } = scanner;
    const step = await scanner.next();
    if (step.kind === "write") {
      const isSure = scanner.index <= durableIndex && step.offset !== last?.offset;
      if (!isSure) unsure ??= { offset: step.offset, index, chain };
      const newest = step.records.at(-1);
      if (newest !== undefined) position = logPositionAfterRecord(newest);
      continue;
    }
    const offset = step.kind === "end" ? step.offset : step.writeOffset;
    refuseDurableLoss(file.path, { offset, index: scanner.index, last, step });
    if (step.kind === "fault" && !(await isTornWrite(file, step, size))) {
      throw segmentCorruptionError(file.path, step.offset, step.problem);
    }
    const tornBytes = (await writtenEnd(file, offset, size)) - offset;
    const isTorn = step.kind === "fault" || tornBytes > 0;
    unsure ??= { offset, index, chain };
    return { position, offset, unsure, size, isTorn, tornBytes };
  }
}

/** Returns the error for bytes of a log file that fail a check. */
export function segmentCorruptionError(path: string, offset: number, problem: string): CronosError {
  return new CronosError(
    "CORRUPTION",
    `Log file ${path} is corrupt at offset ${offset}: ${problem}`,
    { details: { file: path, offset, problem } },
  );
}

function refuseDurableLoss(
  path: string,
  found: {
    readonly offset: number;
    readonly index: number;
    readonly last: WriteHeaderAtOffset | undefined;
    readonly step: { readonly offset: number; readonly problem?: string };
  },
): void {
  const { last, step } = found;
  if (last === undefined || last.offset < found.offset) return;
  if (last.mark.durableIndex <= found.index) return;
  const evidence = `record ${last.mark.durableIndex} was durable (mark at offset ${last.offset})`;
  throw segmentCorruptionError(
    path,
    step.offset,
    `${step.problem ?? "zeros instead of a write"}, ${evidence}`,
  );
}

/** Returns whether a sector of the unreadable part was never written. */
async function isTornWrite(file: DiskFile, fault: ScanFault, size: number): Promise<boolean> {
  if (fault.writeEnd > size) return true;
  const bytes = Buffer.allocUnsafeSlow(fault.writeEnd - fault.offset);
  const count = await file.read(bytes, fault.offset);
  for (let at = 0; at < count;) {
    const sectorEnd = at + sectorBytes - ((fault.offset + at) % sectorBytes);
    const end = Math.min(count, sectorEnd);
    if (isAllZeros(bytes, at, end)) return true;
    at = end;
  }
  return false;
}

/** Returns the offset after the file's last nonzero byte, or `from` if only zeros follow `from`. */
async function writtenEnd(file: DiskFile, from: number, size: number): Promise<number> {
  const window = Buffer.allocUnsafeSlow(Math.min(blankWindowBytes, Math.max(0, size - from)));
  const zeros = Buffer.alloc(window.length);
  let end = from;
  for (let offset = from; offset < size;) {
    const wanted = Math.min(window.length, size - offset);
    const count = await file.read(window.subarray(0, wanted), offset);
    if (count === 0) return end;
    if (!window.subarray(0, count).equals(zeros.subarray(0, count))) {
      const last = window.subarray(0, count).findLastIndex((byte) => byte !== 0);
      end = offset + last + 1;
    }
    offset += count;
  }
  return end;
}
