/**
 * Controls how much a server's heap may grow between full garbage collections.
 *
 * By default V8 allows growth of 10% to 300% of the live heap, and counts new buffers against that.
 * A small heap with heavy buffer allocation is then collected several times per second, while a
 * large heap grows to four times its size. A fixed amount suits both. V8 only accepts a percentage,
 * so the percentage is recomputed after each collection.
 */
import { constants, PerformanceObserver } from "node:perf_hooks";
import type { PerformanceEntry } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";

const GROWTH_BYTES = 96 * 1024 * 1024;
/**
 * The minimum heap growth between collections, which keeps their cost in proportion to allocations
 * when the heap is large.
 */
const PERCENT_MIN = 50;
/** The maximum heap growth. The heap may be much larger by the time V8 applies the percentage. */
const PERCENT_MAX = 150;

function growthPercent(heapBytes: number): number {
  return Math.min(PERCENT_MAX, Math.max(PERCENT_MIN, Math.round((100 * GROWTH_BYTES) / heapBytes)));
}

/** Starts adjusting the heap growth, unless Node was started with --heap-growing-percent. */
export function startHeapGrowthTuning(): void {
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
