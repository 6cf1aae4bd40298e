/**
 * How much a server's heap may grow between two full garbage collections.
 *
 * V8 allows 10% to 300% of the live heap, and counts new buffers against that. A small heap beside
 * busy buffers is then collected several times a second, and a large one grows to four times its
 * size. A fixed amount suits both. V8 has only a flag for a percentage, so it is set anew after
 * each collection.
 */
import { constants, PerformanceObserver } from "node:perf_hooks";
import type { PerformanceEntry } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const GROWTH_BYTES = 96 * 1024 * 1024;
/** Keeps the cost of collections in proportion to allocations when the heap is large. */
const PERCENT_MIN = 50;
/** The heap may be much larger by the time that V8 applies the percentage. */
const PERCENT_MAX = 150;

function growthPercent(heapBytes: number): number {
  return Math.min(PERCENT_MAX, Math.max(PERCENT_MIN, Math.round((100 * GROWTH_BYTES) / heapBytes)));
}

/** Does nothing if Node was started with a percentage. */
export function controlHeapGrowth(): void {
  if (process.execArgv.some((flag) => /^--heap[-_]growing[-_]percent/.test(flag))) return;
  const adjust = (): void => {
    const percent = growthPercent(getHeapStatistics().used_heap_size);
    setFlagsFromString(`--heap-growing-percent=${percent}`);
  };
  adjust();
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) adjust();
  }).observe({ entryTypes: ["gc"] });
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { detail?: { kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
