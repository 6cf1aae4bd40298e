/**
 * Validates LMDB's file before LMDB opens it. LMDB trusts its file: a damaged header crashes the
 * process with a segmentation fault, and reading a truncated tail causes a bus error. So the two
 * meta pages, one of which describes the newest commit, are checked here first. They are pages 0
 * and 1, and have these little-endian fields (offset, size):
 *
 *   24   4  magic number beefc0de
 *   28   4  version of LMDB's format: 2
 *   48   4  page size
 *   88   8  root of the tree of free pages
 *   136  8  root of the tree of databases
 *   144  8  number of the last page in use
 *   152  8  transaction id; the page with the greater id has the newer commit
 */
import {
  closeSync,
  fdatasync,
  existsSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readSync,
  unlinkSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { promisify } from "node:util";
import { CronosError } from "../../base/errors.ts";
import { missingFileError } from "../../base/missing-file-error.ts";
import { currentPlatform } from "../../ports/platform.ts";
import { refersToMissingPage } from "./lmdb-pages.ts";

const magic = 0xbeefc0de;
const dataVersion = 2;
export const metaPageBytes = 160;
export const metaDatabaseOffsets = { free: 48, main: 96 } as const;
export const metaLastPageOffset = 144;
export const metaTransactionOffset = 152;
/** A file of up to two pages of 4 KiB, LMDB's two meta pages, holds no rows. */
const emptyFileBytesMax = 8192;
/** The range of page sizes that LMDB accepts. */
const pageBytesMin = 256;
const pageBytesMax = 65_536;

/** The result of checkLmdbFile(). A file whose creation was never completed counts as "missing". */
export type LmdbFileState = "missing" | "present";

/**
 * Throws CORRUPTION if the file is damaged, or lacks pages that are in use. Unless `readOnly` is
 * set, it also repairs two harmless cases. A file with a bad header that is too short to hold rows
 * was being created during a power failure, and is removed. A file that lacks only unused pages is
 * extended.
 */
export function checkLmdbFile(file: string, readOnly: boolean): LmdbFileState {
  if (!existsSync(file)) return "missing";
  const descriptor = openSync(file, readOnly ? "r" : "r+");
  let isUnfinished: boolean;
  try {
    const { size } = fstatSync(descriptor);
    const newest = newestMeta(descriptor);
    isUnfinished = newest === undefined && size <= emptyFileBytesMax;
    if (newest === undefined && !isUnfinished) throw damaged(file, "it has no LMDB header");
    const needed = newest === undefined ? 0 : (newest.lastPage + 1) * newest.pageBytes;
    if (newest !== undefined && needed > size) {
      if (isTruncated(descriptor, size, newest)) {
        const state = `Cannot open the base tree ${file}: it has ${size} bytes of ${needed}`;
        throw missingFileError(state, file);
      }
      if (!readOnly) ftruncateSync(descriptor, needed);
    }
  } finally {
    closeSync(descriptor);
  }
  if (!isUnfinished) return "present";
  if (!readOnly) unlinkSync(file);
  return "missing";
}

/** Syncs a directory so that a new file's entry survives a power failure. LMDB does not do this. */
export function syncDirectory(directory: string): void {
  if (!currentPlatform().canSyncDirectories) return;
  const descriptor = openSync(directory, "r");
  fsyncSync(descriptor);
  closeSync(descriptor);
}

/**
 * Makes the last commit survive a power cut. LMDB writes its meta page with O_DSYNC, which is not
 * enough on every system. Earlier commits are safe: each commit begins with a full sync.
 */
export async function syncLastCommit(file: string): Promise<void> {
  if (currentPlatform().hasDurableWrites) return;
  // Yarn's Plug'n'Play replaces FileHandle with a class that cannot sync.
  const handle = await open(file, "r+");
  await promisify(fdatasync)(handle.fd).finally(() => handle.close());
}

/** Whether the newest commit uses pages that a file of `size` bytes does not have. */
function isTruncated(
  descriptor: number,
  size: number,
  { pageBytes, roots }: LmdbMetaPage,
): boolean {
  const file = { descriptor, pageBytes, pages: Math.floor(size / pageBytes) };
  return roots.some((root) => refersToMissingPage(file, root));
}

/** Returns the meta page of the newest commit, or undefined if either meta page is damaged. */
function newestMeta(descriptor: number): LmdbMetaPage | undefined {
  const first = readMeta(descriptor, 0);
  const second = first === undefined ? undefined : readMeta(descriptor, first.pageBytes);
  if (first === undefined || second === undefined) return undefined;
  return second.transaction > first.transaction ? second : first;
}

/** The decoded fields of a meta page. */
export interface LmdbMetaPage {
  readonly pageBytes: number;
  readonly lastPage: number;
  readonly transaction: bigint;
  readonly roots: readonly bigint[];
}

function readMeta(descriptor: number, position: number): LmdbMetaPage | undefined {
  const bytes = Buffer.alloc(metaPageBytes);
  if (readSync(descriptor, bytes, 0, metaPageBytes, position) < metaPageBytes) return undefined;
  return decodeMetaPage(bytes);
}

/** Returns undefined if the bytes are not a valid meta page. */
export function decodeMetaPage(bytes: Buffer): LmdbMetaPage | undefined {
  if (bytes.readUInt32LE(24) !== magic || bytes.readUInt32LE(28) !== dataVersion) return undefined;
  const pageBytes = bytes.readUInt32LE(48);
  if (pageBytes < pageBytesMin || pageBytes > pageBytesMax) return undefined;
  return {
    pageBytes,
    lastPage: Number(bytes.readBigUInt64LE(metaLastPageOffset)),
    transaction: bytes.readBigUInt64LE(metaTransactionOffset),
    roots: [bytes.readBigUInt64LE(88), bytes.readBigUInt64LE(136)],
  };
}

function damaged(file: string, what: string): CronosError {
  return new CronosError("CORRUPTION", `Cannot open the base tree ${file}: ${what}`, {
    details: { file },
  });
}
