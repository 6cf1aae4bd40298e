/** Finds the windows that a time range overlaps, and the part of each that it covers. */
import { HOUR_NS_BIGINT, WINDOW_OFFSET_END_NS } from "../catalog/series-time.ts";

const OFFSET_END_BIG = BigInt(WINDOW_OFFSET_END_NS);

/** An inclusive range, in nanoseconds since 1970. */
interface TimeSpan {
  readonly from: bigint;
  readonly to: bigint;
}

/** Clips a time range to offsets in a window. If they do not overlap, `from` exceeds `to`. */
export function offsetsIn(startHour: number, span: TimeSpan): { from: number; to: number } {
  const start = BigInt(startHour) * HOUR_NS_BIGINT;
  const from = span.from > start ? span.from - start : 0n;
  const to = span.to - start < OFFSET_END_BIG ? span.to - start : OFFSET_END_BIG;
  return { from: Number(from), to: Number(to) };
}

/** Returns the windows that may have points in the range. They must be in time order. */
export function windowsInRange<T extends { readonly startHour: number }>(
  windows: readonly T[],
  { from, to }: TimeSpan,
): T[] {
  if (from > to) return [];
  const countUpTo = (time: bigint): number => {
    let low = 0;
    let high = windows.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (BigInt((windows[middle] as T).startHour) * HOUR_NS_BIGINT <= time) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  return windows.slice(countUpTo(from - OFFSET_END_BIG - 1n), countUpTo(to));
}
