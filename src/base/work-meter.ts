/**
 * Counts the work of this thread, so that long computations can decide when to yield without
 * reading a clock. A unit is one simple operation, such as comparing or decoding a value: roughly
 * 50 ns. Only the difference between two readings has a meaning.
 */
export const cpuWorkMeter = { done: 0 };

/** Copying or searching this many characters or bytes counts as one unit of work. */
const BYTES_PER_UNIT = 32;

export function countCpuWork(units: number): void {
  cpuWorkMeter.done += units;
}

/** Adds the cost of copying or searching `length` characters or bytes to the work counter. */
export function countCpuWorkForBytes(length: number): void {
  cpuWorkMeter.done += 1 + length / BYTES_PER_UNIT;
}
