/**
 * Column summaries (minimum, maximum and sum), which a query can read without decoding the values.
 */
import { fieldTypeCodes } from "./field-type.ts";
import type { SeriesByteReader } from "./series-bytes.ts";
import type { ColumnSummary } from "./series-scan.ts";

/** The bit masks of a column's kind byte: the type in the low bits, and flags above it. */
export const columnKindMasks = { type: 7, sparse: 8, summary: 16, sum: 32, wide: 64 } as const;

/** Shorter columns get no summary, because decoding them is as fast as reading one. */
const SUMMARY_VALUES_MIN = 17;

export interface NumberSummary {
  readonly min: number;
  readonly max: number;
  /** The exact sum, or undefined if rounding could make it depend on the order of addition. */
  readonly sum: number | undefined;
}

/**
 * Summarizes the first `count` numbers. Returns undefined if they are too few to need a summary.
 */
export function summarizeNumbers(values: Float64Array, count: number): NumberSummary | undefined {
  if (count < SUMMARY_VALUES_MIN) return undefined;
  let min = values[0] as number;
  let max = min;
  let sum = 0;
  let isExact = true;
  for (let i = 0; i < count; i++) {
    const value = values[i] as number;
    if (value < min) min = value;
    if (value > max) max = value;
    sum += value;
    // The sum is exact as long as every value and every partial sum is a safe integer.
    if (!Number.isSafeInteger(value) || !Number.isSafeInteger(sum)) isExact = false;
  }
  return { min, max, sum: isExact ? sum : undefined };
}

/** Reads the summary of a column from a block's directory. */
export function readColumnSummary(
  reader: SeriesByteReader,
  column: { readonly kind: number; readonly count: number },
): ColumnSummary | undefined {
  const { kind, count } = column;
  if ((kind & columnKindMasks.summary) !== 0) {
    const min = reader.double();
    const max = reader.double();
    return {
      count,
      min,
      max,
      sum: (kind & columnKindMasks.sum) === 0 ? undefined : reader.double(),
    };
  }
  const type = kind & columnKindMasks.type;
  if (type !== fieldTypeCodes.string && type !== fieldTypeCodes.boolean) return undefined;
  return { count, min: Number.NaN, max: Number.NaN, sum: undefined };
}
