/** Turns a system error about a data directory into an error that names the directory. */
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";
import type { Disk } from "../../ports/disk.ts";
import type { DiskSpaceProbe } from "../../shard/disk-reserve.ts";
import type { EngineSettings } from "./settings.ts";

const reasons: Readonly<Record<string, string>> = {
  EEXIST: "it is a file",
  ENOTDIR: "a part of the path is a file",
  ENOENT: "it cannot be created there",
  EACCES: "this user may not write there",
  EPERM: "this user may not write there",
  EROFS: "the file system is read-only",
  ENAMETOOLONG: "the path is too long",
  ELOOP: "the path has a symbolic link loop",
};

/** Awaits `used`, and converts errors caused by an unusable `path` to INVALID_ARGUMENT. */
export async function explainDirectoryErrors<T>(path: string, used: Promise<T>): Promise<T> {
  try {
    return await used;
  } catch (thrown) {
    const reason = reasons[systemErrorCode(thrown) ?? ""];
    if (reason === undefined) throw thrown;
    throw new CronosError("INVALID_ARGUMENT", `Cannot keep data in ${path}: ${reason}`, {
      cause: thrown,
      details: { path },
    });
  }
}

interface DiskUsers {
  readonly isShard?: boolean;
  readonly shardsOnDisk?: number;
}

export function createDiskSpaceMeter(
  disk: Disk,
  path: string,
  { settings, isShard = false, shardsOnDisk }: DiskUsers & { readonly settings: EngineSettings },
): DiskSpaceProbe {
  return {
    isShared: isShard,
    shardCount: shardsOnDisk,
    reserveBytes: settings.diskReserveBytes,
    measure: async () => ({
      freeBytes: await disk.freeBytes(path),
      totalBytes: await disk.totalBytes(path),
    }),
  };
}
