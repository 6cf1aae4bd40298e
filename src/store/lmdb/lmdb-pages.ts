/**
 * Walks LMDB's pages to find out whether its file was truncated. An intact file can end before the
 * last page that LMDB counts, because a page that one transaction allocates and frees is never
 * written. So a short file is truncated only if it refers to a page beyond its end.
 *
 * The fields that are read, by offset:
 *
 *   page         18 u16 flags (1: branch, 2: leaf), 20 u16 twice the number of nodes,
 *                24 one u16 per node: the node's offset, counted from byte 24
 *   branch node  0 u48 child page
 *   leaf node    4 u16 flags (1: overflow value, 2: database), 6 u16 key size, 8 key, then value
 *   overflow     0 u64 first page, 16 u64 number of pages
 *   database     40 u64 root page
 */
import { readSync } from "node:fs";

const headBytes = 24;
const nodeBytes = 8;
const branchPage = 1;
const leafPage = 2;
const valueInPages = 1;
const valueIsDatabase = 2;
/** A depth that no valid LMDB tree reaches. It stops the walk if a damaged tree has a cycle. */
const depthMax = 32;

export interface PageFile {
  readonly descriptor: number;
  readonly pageBytes: number;
  /** The number of complete pages in the file. */
  readonly pages: number;
}

/** Returns whether the tree under `root` refers to a page beyond the end of the file. */
export function refersToMissingPage(file: PageFile, root: bigint, depth = 0): boolean {
  // LMDB marks an empty tree by a root page number with all bits set.
  if (root === 0xffff_ffff_ffff_ffffn) return false;
  if (root >= file.pages) return true;
  if (depth === depthMax) return false;
  const page = Buffer.alloc(file.pageBytes);
  readSync(file.descriptor, page, 0, page.length, Number(root) * file.pageBytes);
  const flags = page.readUInt16LE(18);
  if ((flags & (branchPage | leafPage)) === 0) return false;
  const isBranch = (flags & branchPage) !== 0;
  for (const node of nodesOf(page)) {
    if (isBranch) {
      if (refersToMissingPage(file, BigInt(node.readUIntLE(0, 6)), depth + 1)) return true;
    } else if (valueRefersToMissingPage(file, node, depth)) return true;
  }
  return false;
}

function valueRefersToMissingPage(file: PageFile, node: Buffer, depth: number): boolean {
  const kind = node.readUInt16LE(4);
  const value = node.subarray(nodeBytes + node.readUInt16LE(6));
  if ((kind & valueInPages) !== 0 && value.length >= 24) {
    return value.readBigUInt64LE(0) + value.readBigUInt64LE(16) > file.pages;
  }
  if ((kind & valueIsDatabase) === 0 || value.length < 48) return false;
  return refersToMissingPage(file, value.readBigUInt64LE(40), depth + 1);
}

/**
 * Yields each node as a view that extends to the end of the page. Malformed nodes are skipped and
 * left for LMDB to report.
 */
function* nodesOf(page: Buffer): Generator<Buffer, void> {
  const end = Math.min(headBytes + page.readUInt16LE(20), page.length - 1);
  for (let at = headBytes; at < end; at += 2) {
    const node = page.subarray(headBytes + page.readUInt16LE(at));
    if (node.length >= nodeBytes) yield node;
  }
}
