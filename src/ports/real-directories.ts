/** Temporary directories for sockets. Synchronous, since they are removed when a process ends. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { currentPlatform } from "./platform.ts";

/** macOS takes 103 bytes for the path of a socket; names below this directory need 35. */
const TEMPORARY_BYTES_MAX = 64;

/** A new one that only this user may enter, with a path that is short enough for sockets. */
export function privateDirectory(): string {
  const isTooLong = Buffer.byteLength(tmpdir()) > TEMPORARY_BYTES_MAX;
  const parent = isTooLong && !currentPlatform().hasNamedPipes ? "/tmp" : tmpdir();
  return mkdtempSync(join(parent, "cronosdb-"));
}

/** With all that is in it. Harmless if it is missing. */
export function removeDirectory(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
