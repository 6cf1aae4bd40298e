/**
 * Decodes LMDB's pages, and walks them to find out whether its file was truncated. An intact file can end before the
 * last page that LMDB counts, because a page that one transaction allocates and frees is never
 * written. So a short file is truncated only if it refers to a page beyond its end.
 *
 * The fields that are read, by offset:
 *
 *   page         0 u64 its number, 8 u64 transaction id, 18 u16 flags (1: branch, 2: leaf),
 *                20 u16 twice the number of nodes, 22 u16 the lowest offset of a node,
 *                24 one u16 per node: the node's offset, counted from byte 24
 *   branch node  0 u48 child page
 *   leaf node    4 u16 flags (1: overflow value, 2: database), 6 u16 key size, 8 key, then value
 *   overflow     0 u64 first page, 8 u64 transaction id, 16 u64 number of pages
 *   database     6 u16 depth, 24 u64 number of overflow pages, 40 u64 root page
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
const overflowBytes = 24;
export const databaseBytes = 48;
export const rootOffsetInDatabase = 40;
/** LMDB marks an empty tree by a root page number with all bits set. */
const noRoot = 0xffff_ffff_ffff_ffffn;

export interface LmdbDatabase {
  readonly root: number | undefined;
  readonly depth: number;
  readonly overflowPages: number;
}

export interface PageFile {
  readonly descriptor: number;
  readonly pageBytes: number;
  /** The number of complete pages in the file. */
  readonly pages: number;
}

/** Returns whether the tree under `root` refers to a page beyond the end of the file. */
export function refersToMissingPage(file: PageFile, root: bigint, depth = 0): boolean {
  if (root === noRoot) return false;
  if (root >= file.pages) return true;
  if (depth === depthMax) return false;
  const page = Buffer.alloc(file.pageBytes);
  readSync(file.descriptor, page, 0, page.length, Number(root) * file.pageBytes);
  if (!isTreePage(page)) return false;
  return nodeOffsets(page).some((node) => {
    if (isBranchPage(page))
      return refersToMissingPage(file, BigInt(childOfNode(page, node)), depth + 1);
    const { kind, at = 0 } = referenceOfNode(page, node) ?? {};
    if (kind === "database")
      return refersToMissingPage(file, page.readBigUInt64LE(at + rootOffsetInDatabase), depth + 1);
    return (
      kind === "overflow" && page.readBigUInt64LE(at) + page.readBigUInt64LE(at + 16) > file.pages
    );
  });
}

export function isTreePage(page: Buffer): boolean {
  return (page.readUInt16LE(18) & (branchPage | leafPage)) !== 0;
}

export function isBranchPage(page: Buffer): boolean {
  return (page.readUInt16LE(18) & branchPage) !== 0;
}

/** Malformed nodes are skipped and left for LMDB to report. */
export function nodeOffsets(page: Buffer): number[] {
  const offsets: number[] = [];
  const end = Math.min(headBytes + page.readUInt16LE(20), page.length - 1);
  for (let at = headBytes; at < end; at += 2) {
    const node = headBytes + page.readUInt16LE(at);
    if (node + nodeBytes <= page.length) offsets.push(node);
  }
  return offsets;
}

export function childOfNode(branch: Buffer, node: number): number {
  return branch.readUIntLE(node, 6);
}

/** Returns the offset of a leaf node's value if that refers to other pages. */
export function referenceOfNode(
  leaf: Buffer,
  node: number,
): { readonly kind: "overflow" | "database"; readonly at: number } | undefined {
  const flags = leaf.readUInt16LE(node + 4);
  if (flags === 0) return undefined;
  const at = node + nodeBytes + leaf.readUInt16LE(node + 6);
  if ((flags & valueInPages) !== 0 && at + overflowBytes <= leaf.length)
    return { kind: "overflow", at };
  const isDatabase = (flags & valueIsDatabase) !== 0 && at + databaseBytes <= leaf.length;
  return isDatabase ? { kind: "database", at } : undefined;
}

export function decodeDatabase(page: Buffer, at: number): LmdbDatabase {
  const root = page.readBigUInt64LE(at + rootOffsetInDatabase);
  return {
    root: root === noRoot ? undefined : Number(root),
    depth: page.readUInt16LE(at + 6),
    overflowPages: Number(page.readBigUInt64LE(at + 24)),
  };
}

/** The space between a page's offsets and its nodes may hold the bytes of deleted rows. */
export function zeroUnusedSpace(page: Buffer): void {
  const start = headBytes + page.readUInt16LE(20);
  const end = headBytes + page.readUInt16LE(22);
  if (start < end && end <= page.length) page.fill(0, start, end);
}
