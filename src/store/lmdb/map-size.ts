/**
 * How much address space LMDB's memory map takes. It starts in proportion to the file, so that many
 * databases fit into one process and one fits on any machine. When the file reaches its end, LMDB
 * adds a map of twice the size, and keeps the old one for its readers until the file is closed.
 *
 * If a map cannot be created, LMDB ends the process with a segmentation fault. So the room for it
 * is checked first. A map takes at most half of the free address space.
 */
import { existsSync, statSync } from "node:fs";
import { CronosError } from "../../base/errors.ts";
import { addressSpace } from "../../ports/address-space.ts";
import type { AddressSpace } from "../../ports/address-space.ts";

/** Pages of an old map count as resident beside those of the new one, so growth should be rare. */
const mapBytesMin = 2 ** 30;
const roomFactor = 4;
/** What one commit may need behind the end of the file: rows have up to 32 MB. */
const growthBytesMin = 64 * 1024 * 1024;
/** What LMDB wants map sizes to be multiples of: more than any page. */
const unitBytes = 1024 * 1024;

export interface MapUse {
  readonly mapBytes: number;
  /** Up to the last page that was ever used. */
  readonly usedBytes: number;
}

/** The size of the first map for `file`. Throws OVERLOADED if there is no room for it. */
export function mapBytesFor(file: string, space = addressSpace()): number {
  const size = existsSync(file) ? statSync(file).size : 0;
  const bytes = Math.min(Math.max(mapBytesMin, roomFactor * size), largestMap(space));
  const needed = size + growthBytesMin;
  if (bytes < needed) throw limitError(`Cannot map ${file} into memory`, needed, space);
  return Math.ceil(bytes / unitBytes) * unitBytes;
}

/** Throws OVERLOADED if one more commit to `file` may need a map for which there is no room. */
export function checkMapRoom(file: string, use: MapUse, readSpace = addressSpace): void {
  const next = use.usedBytes + growthBytesMin;
  if (next <= use.mapBytes) return;
  const space = readSpace();
  if (2 * next <= largestMap(space)) return;
  const attempt = `Cannot write to ${file}: it has ${inMB(use.usedBytes)} MB and cannot grow`;
  throw limitError(attempt, 2 * next, space);
}

function largestMap({ limit, used }: AddressSpace): number {
  return (limit - used) / 2;
}

function limitError(attempt: string, mapBytes: number, space: AddressSpace): CronosError {
  const state = `${inMB(space.used)} of ${inMB(space.limit)} MB of address space are taken`;
  const wanted = inMB(space.used + 2 * mapBytes);
  const advice = space.isAdjustable
    ? `raise the limit (ulimit -v) to at least ${wanted} MB, preferably unlimited, and restart`
    : "open fewer databases in one process, or restart to release old maps";
  return new CronosError("OVERLOADED", `${attempt}: ${state}; ${advice}`);
}

function inMB(bytes: number): number {
  return Math.ceil(bytes / 2 ** 20);
}
