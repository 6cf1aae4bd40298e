/**
 * Finds write marks (the header of each write) in a segment without reading it from the start: the
 * last ones, when a log is opened, and the one at or before an index, when a reader starts there.
 * See segment-format.ts for why a mark can be recognized anywhere.
 */
import type { DiskFile } from "../../ports/disk.ts";
import { findWriteHeader, writeHeaderBytes, segmentHeaderBytes } from "./segment-format.ts";
import type { WriteHeaderAtOffset } from "./segment-format.ts";

/**
 * The read size for searching backward from the end of a segment, through its preallocated space.
 */
const tailWindowBytes = 4 * 1024 * 1024;
/** The read size for one probe of the binary search, which covers a few typical writes. */
const probeWindowBytes = 256 * 1024;

/**
 * The write marks (write headers) found near the end of a segment. Their writes are not verified
 * yet.
 */
export interface TailWriteHeaders {
  /** The header of the last write in the file. */
  readonly last: WriteHeaderAtOffset;
  /**
   * The write header at which to start scanning: the first one in the last block that was searched.
   */
  readonly from: WriteHeaderAtOffset;
}

/**
 * Searches backward from `size` for the last write mark, and then for an earlier write that the
 * last mark declares durable. A scan from that write covers at least one record and everything that
 * may be torn. If `from` is undefined, the segment must be scanned from its header.
 */
export async function findTailWriteHeaders(
  file: DiskFile,
  size: number,
  salt: Buffer,
): Promise<
  TailWriteHeaders | { readonly last: WriteHeaderAtOffset | undefined; readonly from: undefined }
> {
  let last: WriteHeaderAtOffset | undefined;
  let end = size;
  while (end > segmentHeaderBytes) {
    const start = Math.max(segmentHeaderBytes, end - tailWindowBytes);
    // Read slightly past the window's end, to find a write header that straddles two windows.
    const window = await readWindow(file, start, Math.min(size, end + writeHeaderBytes - 1));
    const marks = writeHeadersIn(window, { start, salt });
    last ??= marks.at(-1);
    const from = marks[0];
    if (last !== undefined && from !== undefined) {
      if (from.mark.firstIndex <= last.mark.durableIndex) return { last, from };
    }
    end = start;
  }
  return { last, from: undefined };
}

/**
 * Binary-searches between the offsets `low` and `high` for a write mark at most about `distanceMax`
 * bytes before record `index`. Returns undefined if the scan should simply start at `low`.
 */
export async function findWriteHeaderBeforeIndex(
  file: DiskFile,
  search: {
    readonly salt: Buffer;
    readonly index: number;
    readonly low: number;
    readonly high: number;
    readonly distanceMax: number;
  },
): Promise<WriteHeaderAtOffset | undefined> {
  let { low, high } = search;
  let found: WriteHeaderAtOffset | undefined;
  while (high - low > Math.max(search.distanceMax, probeWindowBytes)) {
    const middle = Math.floor((low + high) / 2);
    const probe = await findFirstWriteHeader(file, { start: middle, end: high, salt: search.salt });
    if (probe === undefined || probe.mark.firstIndex > search.index) {
      high = middle;
    } else {
      found = probe;
      low = probe.offset;
    }
  }
  return found;
}

/** Finds the first write mark that begins at or after `start` and before `end`. */
export async function findFirstWriteHeader(
  file: DiskFile,
  range: { readonly start: number; readonly end: number; readonly salt: Buffer },
): Promise<WriteHeaderAtOffset | undefined> {
  for (let start = range.start; start < range.end; start += probeWindowBytes) {
    const windowEnd = Math.min(range.end, start + probeWindowBytes) + writeHeaderBytes - 1;
    const window = await readWindow(file, start, windowEnd);
    const mark = findWriteHeader(window, 0, { start, salt: range.salt });
    if (mark !== undefined) return mark;
  }
  return undefined;
}

function writeHeadersIn(
  window: Buffer,
  location: { start: number; salt: Buffer },
): WriteHeaderAtOffset[] {
  const marks: WriteHeaderAtOffset[] = [];
  let at = 0;
  for (;;) {
    const mark = findWriteHeader(window, at, location);
    if (mark === undefined) return marks;
    marks.push(mark);
    at = mark.offset - location.start + writeHeaderBytes;
  }
}

async function readWindow(file: DiskFile, start: number, end: number): Promise<Buffer> {
  const window = Buffer.allocUnsafeSlow(end - start);
  return window.subarray(0, await file.read(window, start));
}
