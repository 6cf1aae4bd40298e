/**
 * Chooses the size of LMDB's memory map. The initial size is proportional to the file, so that many
 * databases fit into one process and one fits on any machine. When the file outgrows the map, LMDB
 * adds a map of twice the size, and keeps the old map for its readers until the file is closed.
 *
 * If a map cannot be created, LMDB crashes with a segmentation fault, so the address space is
 * checked first. A map may take at most half of the free address space.
 */
import { existsSync, statSync } from "node:fs";
import { CronosError } from "../../base/errors.ts";
import { readAddressSpace } from "../../ports/address-space.ts";
import type { AddressSpaceUsage } from "../../ports/address-space.ts";

/**
 * The minimum size of LMDB's memory map. It is generous to make growth rare: LMDB keeps the old map
 * when it adds a larger one, and the pages of both count as resident memory.
 */
const mapBytesMin = 2 ** 30;
const headroomFactor = 4;
/** The amount by which one commit may extend the file, given that a usual row can have 32 MB. */
const growthBytesMin = 64 * 1024 * 1024;
/** Map sizes are rounded up to this unit, because LMDB needs a multiple of the page size. */
const unitBytes = 1024 * 1024;

export interface MemoryMapUsage {
  readonly mapBytes: number;
  /** The size of the file up to the last page that was ever used. */
  readonly usedBytes: number;
}

/** Returns the initial map size for `file`. Throws OVERLOADED if the address space is too small. */
export function initialMemoryMapBytes(file: string, space = readAddressSpace()): number {
  const size = existsSync(file) ? statSync(file).size : 0;
  const bytes = Math.min(Math.max(mapBytesMin, headroomFactor * size), largestMap(space));
  const needed = size + growthBytesMin;
  if (bytes < needed) throw limitError(`Cannot map ${file} into memory`, needed, space);
  return Math.ceil(bytes / unitBytes) * unitBytes;
}

/**
 * Throws OVERLOADED if the next commit to `file` may need a map that does not fit into the address
 * space.
 */
export function checkMemoryMapCanGrow(
  file: string,
  use: MemoryMapUsage,
  readSpace = readAddressSpace,
): void {
  const next = use.usedBytes + growthBytesMin;
  if (next <= use.mapBytes) return;
  const space = readSpace();
  if (2 * next <= largestMap(space)) return;
  const attempt = `Cannot write to ${file}: it has ${inMB(use.usedBytes)} MB and cannot grow`;
  throw limitError(attempt, 2 * next, space);
}

function largestMap({ limit, used }: AddressSpaceUsage): number {
  return (limit - used) / 2;
}

function limitError(attempt: string, mapBytes: number, space: AddressSpaceUsage): CronosError {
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
