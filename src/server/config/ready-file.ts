/**
 * Writes and reads --ready-file, a copy of the ready line that tells other programs the addresses.
 */
import { lstatSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { toCronosError } from "../../base/errors.ts";
import { parseListenAddress } from "./listen-address.ts";
import type { ListenAddress } from "./listen-address.ts";

const BYTES_MAX = 4096;

/** Writes the file, and removes it when the process exits. Returns a warning if the write fails. */
export function writeReadyFile(path: string, line: string): string | undefined {
  try {
    // Require a regular file, or the exit handler could remove a device such as /dev/stdout.
    if (lstatSync(path, { throwIfNoEntry: false })?.isFile() === false) {
      return `Cannot write --ready-file ${path}: expected a regular file`;
    }
    writeFileSync(path, line, { mode: 0o600 });
  } catch (error) {
    return `Cannot write --ready-file ${path}: ${toCronosError(error).message}`;
  }
  process.once("exit", () => {
    try {
      rmSync(path);
    } catch {
      // A leftover file is harmless, because the next start overwrites it.
    }
  });
  return undefined;
}

/**
 * Returns the HTTP address in the file, or undefined if the file is missing or has no ready line.
 */
export function readReadyFileHttpAddress(path: string): ListenAddress | "off" | undefined {
  try {
    const stats = statSync(path);
    if (!stats.isFile() || stats.size > BYTES_MAX) return undefined;
    const { http } = JSON.parse(readFileSync(path, "utf8")) as { readonly http?: unknown };
    if (http === null) return "off";
    return typeof http === "string" ? parseListenAddress(http) : undefined;
  } catch {
    return undefined;
  }
}
