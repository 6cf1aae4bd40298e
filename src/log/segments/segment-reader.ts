/**
 * Reads durable records from one segment. They cannot be torn, so every failed check is corruption.
 */
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../ports/disk.ts";
import { readSegmentHeader } from "./open-segments.ts";
import { segmentHeaderBytes } from "./segment-format.ts";
import type { SegmentHeader } from "./segment-format.ts";
import { findWriteHeaderBeforeIndex } from "./segment-search.ts";
import { SegmentScanner } from "./segment-scanner.ts";
import type { ScannedWrite, ScanStart } from "./segment-scanner.ts";
import { segmentCorruptionError } from "./segment-tail.ts";
import type { SparseIndex } from "./sparse-index.ts";

/** A segment's path, first record index and in-memory seek index. */
export interface SegmentFile {
  readonly firstIndex: number;
  readonly path: string;
  readonly sparseIndex: SparseIndex;
}

export interface SegmentReadOptions {
  /** First and last index that are wanted; both are in this segment. */
  readonly from: number;
  readonly until: number;
  readonly bodyBytesMax: number;
  readonly indexIntervalBytes: number;
  /** Crc32 of the record before the segment, when the caller has just read that. */
  readonly chainBefore: number | undefined;
  /** Where the writes end in the newest segment. A search must not scan the unused space after it. */
  readonly writtenBytes?: number | undefined;
}

/**
 * Yields the writes that hold the wanted records, whole; returns the crc32 of the last record read.
 * Throws CORRUPTION, or OUT_OF_RANGE when the file was trimmed meanwhile.
 */
export async function* readSegment(
  disk: Disk,
  segment: SegmentFile,
  read: SegmentReadOptions,
): AsyncGenerator<ScannedWrite, number> {
  const file = await openForReading(disk, segment.path);
  try {
    const header = await readSegmentHeader(file, segment.firstIndex);
    if (header === undefined) throw segmentCorruptionError(segment.path, 0, "there is no header");
    if (read.chainBefore !== undefined && read.chainBefore !== header.before.chain) {
      throw segmentCorruptionError(segment.path, 0, "it does not follow the previous segment");
    }
    const { salt } = header;
    const start = await seek(file, { segment, header, read });
    const scanner = new SegmentScanner(file, { salt, bodyBytesMax: read.bodyBytesMax, start });
    while (scanner.index < read.until) {
      const before = { index: scanner.index, chain: scanner.chain };
      const step = await scanner.next();
      if (step.kind === "end") {
        const problem = `record ${scanner.index + 1} is missing`;
        throw segmentCorruptionError(segment.path, step.offset, problem);
      }
      if (step.kind === "fault")
        throw segmentCorruptionError(segment.path, step.offset, step.problem);
      segment.sparseIndex.note({ offset: step.offset, ...before });
      const { index, chain } = scanner;
      segment.sparseIndex.reached = { offset: step.end, index, chain };
      if (scanner.index >= read.from) yield step;
    }
    return scanner.chain;
  } finally {
    await file.close();
  }
}

/**
 * Finds where to start reading, using the sparse index and then a binary search in the file if
 * needed.
 */
async function seek(
  file: DiskFile,
  at: { segment: SegmentFile; header: SegmentHeader; read: SegmentReadOptions },
): Promise<ScanStart> {
  const { reached } = at.segment.sparseIndex;
  if (reached?.index === at.read.from - 1) return reached;
  const { before, salt } = at.header;
  const around = at.segment.sparseIndex.around(at.read.from);
  const nearest = around.before ?? {
    offset: segmentHeaderBytes,
    index: before.index,
    chain: before.chain,
  };
  const found = await findWriteHeaderBeforeIndex(file, {
    salt,
    index: at.read.from,
    low: nearest.offset,
    high: around.after?.offset ?? at.read.writtenBytes ?? (await file.size()),
    distanceMax: at.read.indexIntervalBytes,
  });
  if (found === undefined) return nearest;
  const { firstIndex, chain } = found.mark;
  return { offset: found.offset, index: firstIndex - 1, chain };
}

async function openForReading(disk: Disk, path: string): Promise<DiskFile> {
  try {
    return await disk.open(path, { mode: "read" });
  } catch (error) {
    if (systemErrorCode(error) !== "ENOENT") throw error;
    throw new CronosError("OUT_OF_RANGE", `Log file ${path} cannot be read: it was trimmed`, {
      cause: error,
    });
  }
}
