/** Describes the memory of this process, for the status, INFO and the metrics. */
import { memoryBudgetBytes } from "../engine/common/memory-budget.ts";
import type { MemoryBudgetSetting } from "../engine/common/memory-budget.ts";
import type { MemoryUse } from "../engine/common/memory-use.ts";
import { processMemory } from "../ports/memory-gauge.ts";
import { readAnonymousBytes, readManagedMemory } from "../ports/system-memory.ts";
import type { MemoryBudgetStatus } from "../protocols/memory-budget-status.ts";

export interface MemoryUseSource {
  memoryUse?(): MemoryUse;
}

const nothing: MemoryUse = { memtables: 0, caches: 0, seriesHeads: 0, eventIds: 0, queries: 0 };

export function describeMemoryBudget(
  engine: MemoryUseSource | undefined,
  settings: MemoryBudgetSetting,
): MemoryBudgetStatus {
  const isUnderPressure = processMemory.isHigh;
  const { heapBytes: heap, bufferBytes } = readManagedMemory();
  const usedBytes = readAnonymousBytes() ?? heap + bufferBytes;
  const parts = { ...(engine?.memoryUse?.() ?? nothing), heap };
  const known = Object.values(parts).reduce((sum, bytes) => sum + bytes, 0);
  return {
    // The gauge's budget is the lower one if shards were added after this process had started.
    bytes: Math.min(memoryBudgetBytes(settings), processMemory.budgetBytes),
    usedBytes,
    isUnderPressure,
    uses: { ...parts, other: Math.max(0, usedBytes - known) },
  };
}
