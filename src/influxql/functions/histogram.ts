/**
 * Computes the bins of histogram(field, step [, start [, stop]]). Bins are `step` wide and aligned
 * to `start` (or 0). Only values from `start` up to, but excluding, `stop` are counted.
 */
export interface HistogramBinOptions {
  /** The width of a bin, which must be positive. */
  readonly step: number;
  readonly start?: number | undefined;
  readonly stop?: number | undefined;
}

/** The name of the bin column, as in InfluxDB 0.8, and of the internal call that computes it. */
export const histogramBinColumn = "bucket_start";

/** Returns the lower bound of a value's bin, or undefined if the value is out of range. */
export function histogramBinStart(
  value: number,
  { step, start, stop }: HistogramBinOptions,
): number | undefined {
  if (start !== undefined && value < start) return undefined;
  if (stop !== undefined && value >= stop) return undefined;
  const origin = start ?? 0;
  const bin = Math.floor((value - origin) / step);
  // Rounding makes a quotient such as 0.3 / 0.1 slightly too small, so check the next bin too.
  const next = roundFloatNoise(origin + (bin + 1) * step);
  return next <= value ? next : roundFloatNoise(origin + bin * step);
}

/** Removes floating-point noise, turning 0.30000000000000004 into 0.3. */
function roundFloatNoise(value: number): number {
  return Number.isInteger(value) ? value : Number(value.toPrecision(15));
}
