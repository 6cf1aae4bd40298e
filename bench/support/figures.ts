/** Aggregates and formats the named values that a benchmark measures. */

export type Measurements = Readonly<Record<string, number>>;

/** Returns the median of each metric across the runs. */
export function medianMeasurements(runs: readonly Measurements[]): Measurements {
  const names = Object.keys(runs[0] ?? {});
  return Object.fromEntries(names.map((name) => [name, median(runs.map((run) => run[name] ?? 0))]));
}

/** Returns the median, or 0 for an empty list. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const half = sorted.length / 2;
  const low = sorted[Math.ceil(half) - 1] ?? 0;
  const high = sorted[Math.floor(half)] ?? 0;
  return (low + high) / 2;
}

/** Formats a number with three significant digits, for example 128,000, 74.2 or 0.91. */
export function formatMeasurement(value: number): string {
  if (value >= 1000) return Number(value.toPrecision(3)).toLocaleString("en-US");
  return String(Number(value.toPrecision(3)));
}
