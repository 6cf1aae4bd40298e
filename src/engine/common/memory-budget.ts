/** Derives sizes from the memory budget (docs/design/memory.md). */
import { systemMemoryBytes } from "../../ports/system-memory.ts";

const MiB = 1024 * 1024;

/** The smallest budget of a process. An idle server uses about half of it. */
export const MEMORY_BYTES_MIN = 128 * MiB;
/** From this budget on, everything has its full size. */
const AMPLE_BYTES = 1536 * MiB;
/** The default part of the system's memory. The file cache, which reads depend on, has the rest. */
const SYSTEM_PART = 3 / 4;
/** The memory of the process that supervises several shards. */
const SUPERVISOR_BYTES = 48 * MiB;

export interface MemoryBudgetSetting {
  /** The memory budget, or 0 for a part of the system's memory. */
  readonly memoryBytes?: number | undefined;
}

/** Returns the budget of one of `processes` shard processes. */
export function memoryBudgetBytes(
  { memoryBytes }: MemoryBudgetSetting = {},
  processes = 1,
): number {
  const whole = memoryBytes || systemMemoryBytes() * SYSTEM_PART;
  const share = processes > 1 ? (whole - SUPERVISOR_BYTES) / processes : whole;
  return Math.max(MEMORY_BYTES_MIN, Math.floor(share));
}

/** Returns a warning if the budget is too small for the processes, which then exceed it. */
export function memoryBudgetWarning(
  { memoryBytes }: MemoryBudgetSetting,
  processes: number,
): string | undefined {
  const whole = memoryBytes || systemMemoryBytes() * SYSTEM_PART;
  const needed = SUPERVISOR_BYTES + processes * MEMORY_BYTES_MIN;
  if (processes <= 1 || whole >= needed) return undefined;
  const state = `${processes} processes need a memory budget of at least ${needed / MiB}MB`;
  return `${state}, but it is ${Math.round(whole / MiB)}MB: raise --memory, or lower --processes`;
}

/** Returns the size of a cache or buffer that has `fullBytes` if memory is ample. */
export function sizeInBudget(fullBytes: number, settings: MemoryBudgetSetting | undefined): number {
  return Math.floor(fullBytes * Math.min(1, memoryBudgetBytes(settings) / AMPLE_BYTES));
}
