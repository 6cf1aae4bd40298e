/** Directories of a supervisor, which removes them when its process ends: so nothing waits here. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Linux takes 107 bytes for the path of a socket, macOS 103. */
const TEMPORARY_BYTES_MAX = 80;

/** A new one that only this user may enter, with a path that is short enough for sockets. */
export function privateDirectory(): string {
  const parent = Buffer.byteLength(tmpdir()) > TEMPORARY_BYTES_MAX ? "/tmp" : tmpdir();
  return mkdtempSync(join(parent, "cronosdb-"));
}

/** With all that is in it. Harmless if it is missing. */
export function removeDirectory(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
