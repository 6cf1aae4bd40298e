/**
 * Converts the errors of LMDB and lmdb-js to CronosError. LMDB's own codes are negative, and system
 * error codes are positive. lmdb-js rejects a write with a generic error whose `commitError` is a
 * promise that rejects with the real cause.
 */
import { statfsSync } from "node:fs";
import { dirname } from "node:path";
import { isError } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import type { ErrorCode } from "../../base/errors.ts";

/** Maps the numeric codes of lmdb.h and errno.h to error codes. */
const codes: ReadonlyMap<number, ErrorCode> = new Map([
  [-30797, "CORRUPTION"], // MDB_PAGE_NOTFOUND
  [-30796, "CORRUPTION"], // MDB_CORRUPTED
  [-30793, "CORRUPTION"], // MDB_INVALID: not an LMDB file
  [-30794, "CORRUPTION"], // MDB_VERSION_MISMATCH
  [-30792, "DISK_FULL"], // MDB_MAP_FULL: no address space left to grow the map into
  [28, "DISK_FULL"], // ENOSPC
  [122, "DISK_FULL"], // EDQUOT
]);

/**
 * LMDB reports a partially written page, the usual result of a full disk, as EIO. So EIO is treated
 * as DISK_FULL if the disk has less free space than this.
 */
const freeBytesAlmostFull = 4 * 1024 * 1024;
const ioErrorCode = 5;

/** Converts an error that LMDB threw. `what` names the failed action in the message. */
export function lmdbError(thrown: unknown, what: string, file: string): CronosError {
  if (thrown instanceof CronosError) return thrown;
  const code = numericCode(thrown);
  const isFull = code === ioErrorCode && isDiskAlmostFull(file);
  const message = isError(thrown) ? thrown.message : String(thrown);
  return new CronosError(
    isFull ? "DISK_FULL" : (codes.get(code) ?? "IO"),
    `Cannot ${what} ${file}: ${isFull ? "the disk is full" : message}`,
    { cause: thrown, details: { file, lmdbCode: code } },
  );
}

/** Returns the cause of a failed commit, which lmdb-js provides in the `commitError` promise. */
export async function commitFailureCause(rejection: unknown): Promise<unknown> {
  if (!isError(rejection) || !("commitError" in rejection)) return rejection;
  try {
    await rejection.commitError;
    return rejection;
  } catch (reason) {
    return reason;
  }
}

function numericCode(thrown: unknown): number {
  if (!isError(thrown) || !("code" in thrown)) return 0;
  return typeof thrown.code === "number" ? thrown.code : 0;
}

/** Returns whether the disk that holds `file` has almost no free space. */
export function isDiskAlmostFull(file: string): boolean {
  return diskFreeBytes(file) < freeBytesAlmostFull;
}

export function diskFreeBytes(file: string): number {
  const { bavail, bsize } = statfsSync(dirname(file));
  return bavail * bsize;
}
