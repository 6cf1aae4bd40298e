/** Temporary directories for sockets. Synchronous, since they are removed when a process ends. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemErrorCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import { currentPlatform } from "./platform.ts";

/**
 * The longest usable path of a temporary directory. macOS limits socket paths to 103 bytes, and the
 * names inside the directory need 35.
 */
const TEMPORARY_BYTES_MAX = 64;

/**
 * Creates a temporary directory that only this user can enter, with a path short enough for
 * sockets.
 */
export function createPrivateTempDirectory(parents = tempDirectoryCandidates()): string {
  const failures: string[] = [];
  for (const parent of new Set(parents)) {
    try {
      return mkdtempSync(join(parent, "cronosdb-"));
    } catch (error) {
      failures.push(`${parent} (${systemErrorCode(error)})`);
    }
  }
  throw new CronosError(
    "IO",
    `Cannot create a directory for local sockets in ${failures.join(", ")}: set TMPDIR to a ` +
      `writable directory with a path of at most ${TEMPORARY_BYTES_MAX} bytes, or mount a tmpfs ` +
      "at /tmp",
  );
}

/**
 * Lists the possible parents of a temporary directory. They include /dev/shm, which is writable
 * even in containers with a read-only root file system.
 */
function tempDirectoryCandidates(): string[] {
  if (currentPlatform().hasNamedPipes) return [tmpdir()];
  const candidates = [tmpdir(), "/tmp", "/dev/shm"];
  return candidates.filter((candidate) => Buffer.byteLength(candidate) <= TEMPORARY_BYTES_MAX);
}

/** Removes a directory recursively. Does nothing if the directory is missing. */
export function removeDirectory(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
