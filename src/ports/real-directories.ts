/** Temporary directories for sockets. Synchronous, since they are removed when a process ends. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemCode } from "../base/any-realm.ts";
import { CronosError } from "../base/errors.ts";
import { currentPlatform } from "./platform.ts";

/** macOS takes 103 bytes for the path of a socket; names below this directory need 35. */
const TEMPORARY_BYTES_MAX = 64;

/** A new one that only this user may enter, with a path that is short enough for sockets. */
export function privateDirectory(parents = temporaryPlaces()): string {
  const failures: string[] = [];
  for (const parent of new Set(parents)) {
    try {
      return mkdtempSync(join(parent, "cronosdb-"));
    } catch (error) {
      failures.push(`${parent} (${systemCode(error)})`);
    }
  }
  throw new CronosError(
    "IO",
    `Cannot create a directory for local sockets in ${failures.join(", ")}: set TMPDIR to a ` +
      `writable directory with a path of at most ${TEMPORARY_BYTES_MAX} bytes, or mount a tmpfs ` +
      "at /tmp",
  );
}

/** Containers with a read-only root file system still have a writable /dev/shm. */
function temporaryPlaces(): string[] {
  if (currentPlatform().hasNamedPipes) return [tmpdir()];
  const places = [tmpdir(), "/tmp", "/dev/shm"];
  return places.filter((place) => Buffer.byteLength(place) <= TEMPORARY_BYTES_MAX);
}

/** With all that is in it. Harmless if it is missing. */
export function removeDirectory(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
