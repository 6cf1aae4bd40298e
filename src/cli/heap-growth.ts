/**
 * Fits a server's garbage collector to its memory budget.
 *
 * By default V8 allows growth of 10% to 300% of the live heap between full collections, and counts
 * new buffers against that. A small heap with heavy buffer allocation is then collected several
 * times per second, while a large heap grows to four times its size. A fixed amount suits both. V8
 * only accepts a percentage, so the percentage is recomputed after each collection.
 *
 * The maximum size of the young generation is fixed when Node starts, but its growth can be stopped.
 */
import { constants, PerformanceObserver } from "node:perf_hooks";
import type { PerformanceEntry } from "node:perf_hooks";
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { processMemory } from "../ports/memory-gauge.ts";

const GROWTH_BYTES_MAX = 96 * 1024 * 1024;
const GROWTH_PART_OF_BUDGET = 1 / 8;
/** The young generation stops doubling once it has more than this part of the budget. */
const YOUNG_PART_OF_BUDGET = 1 / 24;
/**
 * The minimum heap growth between collections, which keeps their cost in proportion to allocations
 * when the heap is large.
 */
const PERCENT_MIN = 50;
/** The maximum heap growth. The heap may be much larger by the time V8 applies the percentage. */
const PERCENT_MAX = 150;

/** Starts adjusting the collector. Flags that Node was started with are left as they are. */
export function startHeapGrowthTuning(): void {
  const adjustOld = isGiven(/heap[-_]growing[-_]percent/) ? () => {} : adjustOldGeneration;
  const adjustYoung = isGiven(/semi[-_]space/) ? () => {} : youngGenerationAdjuster();
  processMemory.ownProcess();
  adjustOld();
  adjustYoung();
  new PerformanceObserver((list) => {
    if (list.getEntries().some(isFullCollection)) adjustOld();
    adjustYoung();
    // Reads do not ask the gauge, but they make garbage too.
    processMemory.sample();
  }).observe({ entryTypes: ["gc"] });
}

function isGiven(flag: RegExp): boolean {
  return flag.test([...process.execArgv, process.env["NODE_OPTIONS"]].join(" "));
}

function adjustOldGeneration(): void {
  const bytes = Math.min(GROWTH_BYTES_MAX, processMemory.budgetBytes * GROWTH_PART_OF_BUDGET);
  const wanted = Math.round((100 * bytes) / getHeapStatistics().used_heap_size);
  const percent = Math.min(PERCENT_MAX, Math.max(PERCENT_MIN, wanted));
  setFlagsFromString(`--heap-growing-percent=${percent}`);
}

function youngGenerationAdjuster(): () => void {
  let mayGrow = true;
  return () => {
    const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
    const isSmall = (young?.space_size ?? 0) <= processMemory.budgetBytes * YOUNG_PART_OF_BUDGET;
    if (isSmall === mayGrow) return;
    mayGrow = isSmall;
    setFlagsFromString(`--semi-space-growth-factor=${mayGrow ? 2 : 1}`);
  };
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const { detail } = entry as { detail?: { kind?: number } };
  return detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR;
}
