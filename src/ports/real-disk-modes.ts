/** File permissions: only the account that creates a file may use it, whatever its umask. */
import { chmod, lstat } from "node:fs/promises";
import { systemErrorCode } from "../base/any-realm.ts";
import { currentPlatform } from "./platform.ts";

export const privateFileMode = 0o600;
export const privateDirectoryMode = 0o700;
/** The permission bits of accounts that are neither owner nor group. */
const others = 0o007;

/** Removes the "other" permission bits, like chmod o-rwx. Returns whether the mode changed. */
export async function revokeWorldAccess(path: string): Promise<boolean> {
  if (!currentPlatform().hasFileModes) return false;
  try {
    const found = await lstat(path);
    if (found.isSymbolicLink() || (found.mode & others) === 0) return false;
    await chmod(path, found.mode & 0o7777 & ~others);
    return true;
  } catch (error) {
    if (systemErrorCode(error) !== "ENOENT") throw error;
    return false;
  }
}
