/**
 * Opens the files of a segment log. It reads the tail of the last segment, truncates a torn write,
 * and hands the segment to a writer. The rest of the log is not read.
 */
import type { Disk } from "../../ports/disk.ts";
import { epoch } from "../../base/ids.ts";
import { modifyFileAndSync, withReadOnlyFile } from "../../ports/whole-file.ts";
import { isAllZeros } from "../record.ts";
import { checkLogNotTruncated, LogEndFile, readLogEndIndex } from "./log-end.ts";
import {
  decodeSegmentHeader,
  parseSegmentName,
  segmentHeaderBytes,
  segmentName,
} from "./segment-format.ts";
import type { LogPosition, SegmentHeader } from "./segment-format.ts";
import { segmentCorruptionError, readSegmentTail } from "./segment-tail.ts";
import type { SegmentTail } from "./segment-tail.ts";
import { SegmentWriter } from "./segment-writer.ts";
import type { SegmentWriterOptions } from "./segment-writer.ts";

/** A partly written end of the log, left by a crash and truncated when the log was opened. */
export interface TornTail {
  readonly file: string;
  readonly offset: number;
  /** The number of bytes removed, not counting preallocated space. */
  readonly bytesCut: number;
}

export interface OpenedSegments {
  /** First index of each segment, ascending; the last one is the writer's. */
  readonly firstIndexes: readonly number[];
  readonly position: LogPosition;
  readonly writer: SegmentWriter;
  readonly end: LogEndFile;
  readonly tornTail: TornTail | undefined;
}

export interface OpenSegmentsOptions {
  readonly directory: string;
  /** Makes the salt of a new segment. */
  readonly salt: () => Buffer;
  readonly bodyBytesMax: number;
  readonly writer: SegmentWriterOptions;
}

export const positionOfNewLog: LogPosition = { index: 0, chain: 0, time: 0, epoch: epoch(0) };

/** Opens or creates the log in `options.directory`. Throws CORRUPTION if its end is missing. */
export async function openSegments(
  disk: Disk,
  options: OpenSegmentsOptions,
): Promise<OpenedSegments> {
  const { directory, bodyBytesMax } = options;
  await disk.makeDirectory(directory);
  const newest = await findNewestSegment(disk, directory, bodyBytesMax);
  checkLogNotTruncated(await readLogEndIndex(disk, directory), {
    directory,
    file: newest?.path ?? directory,
    index: newest?.tail.position.index ?? 0,
    hasEnd: newest?.tail.header.hasEnd ?? false,
  });
  const end = await LogEndFile.open(disk, directory);
  try {
    if (newest === undefined) return await begin(disk, options, end);
    return await resume(disk, { ...options, ...newest, end });
  } catch (error) {
    end.close();
    throw error;
  }
}

interface NewestSegment {
  readonly path: string;
  readonly firstIndexes: readonly number[];
  readonly tail: HeadedTail;
}

/**
 * Finds the newest segment with a complete header and deletes any later ones. Returns undefined if
 * none exists.
 */
export async function findNewestSegment(
  disk: Disk,
  directory: string,
  bodyBytesMax: number,
): Promise<NewestSegment | undefined> {
  const firstIndexes = await listSegmentFirstIndexes(disk, directory);
  for (;;) {
    const firstIndex = firstIndexes.at(-1);
    if (firstIndex === undefined) return undefined;
    const path = `${directory}/${segmentName(firstIndex)}`;
    const tail = await readTailOfSegmentFile(disk, { path, firstIndex, bodyBytesMax });
    if (tail !== undefined) return { path, firstIndexes, tail };
    // Remove a segment without a header: the process died while creating it, so it has no records.
    // If it is the only segment of a trimmed log, report corruption instead.
    if (firstIndexes.length === 1 && firstIndex !== 1) {
      throw segmentCorruptionError(path, 0, "the only segment has no header");
    }
    await disk.remove(path);
    await disk.syncDirectory(directory);
    firstIndexes.pop();
  }
}

async function begin(
  disk: Disk,
  { directory, salt, writer: options }: OpenSegmentsOptions,
  end: LogEndFile,
): Promise<OpenedSegments> {
  const header = { salt: salt(), before: positionOfNewLog, hasEnd: end.isKept };
  const segmentFile = { directory, path: `${directory}/${segmentName(1)}`, header };
  const writer = await SegmentWriter.create(disk, segmentFile, options);
  return { firstIndexes: [1], position: positionOfNewLog, writer, end, tornTail: undefined };
}

/**
 * Returns the first indexes of the segment files in ascending order, ignoring legacy file names.
 */
export async function listSegmentFirstIndexes(disk: Disk, directory: string): Promise<number[]> {
  const indexes: number[] = [];
  for (const name of await disk.list(directory)) {
    const index = parseSegmentName(name);
    if (index !== undefined) indexes.push(index);
  }
  return indexes.sort((a, b) => a - b);
}

interface HeaderSource {
  readonly path: string;
  read(into: Uint8Array, position: number): Promise<number>;
}

/**
 * Reads and checks a segment's header. Returns undefined if the header is blank or incomplete, as
 * on a full disk. Such a segment has no records, because they are written only after the header is
 * durable.
 */
export async function readSegmentHeader(
  file: HeaderSource,
  firstIndex: number,
): Promise<SegmentHeader | undefined> {
  const buffer = Buffer.alloc(segmentHeaderBytes);
  const bytes = buffer.subarray(0, await file.read(buffer, 0));
  if (bytes.length < segmentHeaderBytes || isAllZeros(bytes, 0, bytes.length)) return undefined;
  const header = decodeSegmentHeader(bytes);
  if (typeof header === "string") throw segmentCorruptionError(file.path, 0, header);
  if (header.before.index + 1 !== firstIndex) {
    const problem = `the header says it begins with record ${header.before.index + 1}`;
    throw segmentCorruptionError(file.path, 0, problem);
  }
  return header;
}

type HeadedTail = SegmentTail & { readonly header: SegmentHeader };

/** Reads the end of a segment; undefined when its header was never finished. */
export async function readTailOfSegmentFile(
  disk: Disk,
  segment: { path: string; firstIndex: number; bodyBytesMax: number },
): Promise<HeadedTail | undefined> {
  return withReadOnlyFile(disk, segment.path, async (file) => {
    const size = await file.size();
    // A full disk may have left a partial header. No record is written before the header is
    // durable.
    if (size < segmentHeaderBytes) return undefined;
    const header = await readSegmentHeader(file, segment.firstIndex);
    if (header === undefined) {
      if (size === segmentHeaderBytes) return undefined;
      throw segmentCorruptionError(segment.path, 0, "zeros instead of a header");
    }
    return { header, ...(await readSegmentTail(file, header, segment)) };
  });
}

async function resume(
  disk: Disk,
  found: OpenSegmentsOptions & NewestSegment & { readonly end: LogEndFile },
): Promise<OpenedSegments> {
  const { path, firstIndexes, tail, end } = found;
  const { offset, header, position, tornBytes: bytesCut } = tail;
  let { size } = tail;
  let tornTail: TornTail | undefined;
  if (tail.isTorn) {
    tornTail = { file: path, offset, bytesCut };
    size = offset;
    await modifyFileAndSync(disk, path, (file) => file.truncate(offset));
  }
  const segmentFile = { path, header, offset, size };
  const writer = await SegmentWriter.resume(disk, segmentFile, found.writer);
  try {
    // The records just read are now part of the log, but after a kill they may exist only in the
    // page cache. A sync is not enough, because an earlier failed sync may have marked those pages
    // clean. Rewrite the records, and also the header, without which the segment is unreadable.
    await writer.rewriteHeader();
    await writer.rewriteFrom(tail.unsure, found.bodyBytesMax);
    await disk.syncDirectory(found.directory);
  } catch (error) {
    await writer.close();
    throw error;
  }
  return { firstIndexes, position, writer, end, tornTail };
}
