/**
 * The footer of a run file locates the file's trees and filter, and counts its contents.
 *
 *   0    8   magic "CRONRUN\n"
 *   8    4   format version
 *   12   6   id of the run, which is also in the file's name
 *   18  11   root of the rows
 *   29  11   root of the deleted ranges
 *   40   6   number of rows with a value
 *   46   6   number of tombstones
 *   52   6   number of deleted ranges
 *   58   6   offset of the filter's first page
 *   64   6   number of filter blocks, 0 if there is no filter
 *   70   4   crc32 of all preceding bytes
 *
 * A root consists of the page's offset (6), its length (4) and the levels of inner pages (1). It is
 * all zeros for an empty tree. Numbers are little-endian.
 */
import { crc32 } from "node:zlib";

const magic = Buffer.from("CRONRUN\n", "latin1");
const formatVersion = 1;
const checksumAt = 70;
export const footerBytes = 74;

/** The location of a tree's root page. `pageBytes` is 0 for an empty tree. */
export interface RootPageLocation {
  readonly offset: number;
  readonly pageBytes: number;
  /** The number of levels of inner pages above the leaves. */
  readonly depth: number;
}

export interface RunFooter {
  readonly id: number;
  readonly rows: RootPageLocation;
  readonly ranges: RootPageLocation;
  readonly puts: number;
  readonly tombstones: number;
  readonly rangeCount: number;
  readonly filterOffset: number;
  readonly filterBlocks: number;
}

export function encodeFooter(footer: RunFooter): Buffer {
  const bytes = Buffer.alloc(footerBytes);
  bytes.set(magic, 0);
  let at = bytes.writeUInt32LE(formatVersion, magic.length);
  at = bytes.writeUIntLE(footer.id, at, 6);
  for (const root of [footer.rows, footer.ranges]) {
    at = bytes.writeUIntLE(root.offset, at, 6);
    at = bytes.writeUInt32LE(root.pageBytes, at);
    at = bytes.writeUInt8(root.depth, at);
  }
  const { puts, tombstones, rangeCount, filterOffset, filterBlocks } = footer;
  for (const number of [puts, tombstones, rangeCount, filterOffset, filterBlocks]) {
    at = bytes.writeUIntLE(number, at, 6);
  }
  bytes.writeUInt32LE(crc32(bytes.subarray(0, checksumAt)), checksumAt);
  return bytes;
}

/** Returns the decoded footer, or a description of the problem if the bytes are invalid. */
export function decodeFooter(bytes: Buffer): RunFooter | string {
  if (bytes.length !== footerBytes) return "its footer is missing";
  if (!bytes.subarray(0, magic.length).equals(magic)) return "it has no valid footer";
  if (crc32(bytes.subarray(0, checksumAt)) !== bytes.readUInt32LE(checksumAt)) {
    return "the checksum of its footer does not match";
  }
  const version = bytes.readUInt32LE(magic.length);
  if (version !== formatVersion) return `it has format ${version}, not ${formatVersion}`;
  return {
    id: bytes.readUIntLE(12, 6),
    rows: readRoot(bytes, 18),
    ranges: readRoot(bytes, 29),
    puts: bytes.readUIntLE(40, 6),
    tombstones: bytes.readUIntLE(46, 6),
    rangeCount: bytes.readUIntLE(52, 6),
    filterOffset: bytes.readUIntLE(58, 6),
    filterBlocks: bytes.readUIntLE(64, 6),
  };
}

function readRoot(bytes: Buffer, at: number): RootPageLocation {
  return {
    offset: bytes.readUIntLE(at, 6),
    pageBytes: bytes.readUInt32LE(at + 6),
    depth: bytes.readUInt8(at + 10),
  };
}
