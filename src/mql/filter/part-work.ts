/**
 * Counts the work for the parts of a large filter that are compiled on use, so that its evaluation
 * pauses often enough. A write that exceeds a work limit is divided instead, and loses its atomicity.
 * It therefore leaves out this work, which the size of the filter limits.
 */
import { countCpuWork, cpuWorkMeter } from "../../base/work-meter.ts";

/** The cost of running one part of a filter that is too large for the processor's caches. */
const PART_WORK = 30;

const isCounted = { running: true, compiling: true };

export function countPartWork(): void {
  if (isCounted.running) countCpuWork(PART_WORK);
}

/** Compiles a part. `compile` counts its own work, and must not be interruptible. */
export function compilePart<T>(compile: () => T): T {
  const { done } = cpuWorkMeter;
  const part = compile();
  if (!isCounted.compiling) cpuWorkMeter.done = done;
  return part;
}

/** Leaves out one kind of work during a synchronous call. */
export function withoutPartWork<T>(kind: keyof typeof isCounted, run: () => T): T {
  const outer = isCounted[kind];
  isCounted[kind] = false;
  try {
    return run();
  } finally {
    isCounted[kind] = outer;
  }
}
