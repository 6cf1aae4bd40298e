/**
 * Functions that need all values of a group at once: median, mode, percentile, stddev and distinct.
 * The values are in time order and never null. There may be very many, so the functions are
 * generators that yield regularly.
 */
import { LargeMap } from "../../base/large-map.ts";
import { endsStep } from "../select/plan/pacer.ts";
import type { PausableWork } from "../select/plan/pacer.ts";
import { sequentialIndexes, stableSortIndexes } from "./stable-sort.ts";
import type { FieldValue } from "./point-stream-transform.ts";
import { unstableSortIndexes } from "./unstable-sort.ts";

export function compareValues(a: FieldValue, b: FieldValue): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** Returns the middle value, the mean of the two middle values, or undefined if there are none. */
export function* median(values: readonly FieldValue[]): PausableWork<number | undefined> {
  const numbers = yield* numbersOf(values);
  const compare =
    numbers === undefined
      ? (a: number, b: number) => compareValues(values[a] ?? 0, values[b] ?? 0)
      : (a: number, b: number) => (numbers[a] as number) - (numbers[b] as number);
  const inOrder = yield* stableSortIndexes(sequentialIndexes(values), compare);
  const middle = inOrder.length >> 1;
  const high = values[inOrder[middle] ?? -1];
  if (high === undefined) return undefined;
  if (inOrder.length % 2 === 1) return Number(high);
  const low = values[inOrder[middle - 1] ?? -1] ?? high;
  return Number(low) + (Number(high) - Number(low)) / 2;
}

/**
 * Returns the most frequent value, or the smallest if all are distinct. Ties follow InfluxDB 1.x:
 * in its sort order, a value displaces the current winner unless its first point is later than the
 * winner's last. For booleans, true wins a tie.
 */
export function* mostFrequentValue(
  values: readonly FieldValue[],
  isLater: (a: number, b: number) => boolean,
): PausableWork<FieldValue | undefined> {
  if (typeof values[0] === "boolean") {
    let trues = 0;
    for (let at = 0; at < values.length; at++) {
      if (values[at] === true) trues++;
      if (endsStep(at)) yield;
    }
    return trues * 2 >= values.length;
  }
  const indexes = yield* inValueOrder(values);
  let best = indexes[0];
  let most = 0;
  let first = indexes[0] ?? 0;
  let count = 0;
  for (let at = 0; at < indexes.length; at++) {
    if (endsStep(at)) yield;
    const index = indexes[at] as number;
    if (values[index] !== values[first]) {
      first = index;
      count = 1;
      continue;
    }
    count += 1;
    if (best === undefined || most > count || (most === count && isLater(first, best))) continue;
    most = count;
    best = index;
  }
  return best === undefined ? undefined : values[best];
}

/** Returns the sample standard deviation, or NaN for fewer than two values. */
export function* standardDeviation(values: readonly FieldValue[]): PausableWork<number> {
  let mean = 0;
  for (let at = 0; at < values.length; at++) {
    mean += (Number(values[at]) - mean) / (at + 1);
    if (endsStep(at)) yield;
  }
  let sum = 0;
  for (let at = 0; at < values.length; at++) {
    sum += (Number(values[at]) - mean) ** 2;
    if (endsStep(at)) yield;
  }
  return values.length < 2 ? NaN : Math.sqrt(sum / (values.length - 1));
}

/** Returns the nearest-rank index of a percentile among `count` sorted values, or -1. */
export function percentileRank(count: number, percent: number): number {
  const rank = Math.floor((count * percent) / 100 + 0.5) - 1;
  return rank < 0 || rank >= count ? -1 : rank;
}

/** Returns the indexes of the values in ascending order, with ties ordered as in InfluxDB 1.x. */
function* inValueOrder(values: readonly FieldValue[]): PausableWork<Uint32Array> {
  const numbers = yield* numbersOf(values);
  return yield* unstableSortIndexes(
    values.length,
    numbers === undefined
      ? (a, b) => (values[a] as FieldValue) < (values[b] as FieldValue)
      : (a, b) => (numbers[a] as number) < (numbers[b] as number),
  );
}

/** Returns the index in `values` of the percentile, or -1 if there is none. */
export function* percentileIndex(
  values: readonly FieldValue[],
  percent: number,
): PausableWork<number> {
  const rank = percentileRank(values.length, percent);
  if (rank === -1) return -1;
  const indexes = yield* inValueOrder(values);
  return indexes[rank] ?? -1;
}

/** Returns the index of the first occurrence of each distinct value, in the order of the search. */
export function* firstOccurrenceIndexes(
  values: readonly FieldValue[],
  isFromEnd = false,
): PausableWork<number[]> {
  const indexes = new LargeMap<number, FieldValue>();
  for (let at = 0; at < values.length; at++) {
    const index = isFromEnd ? values.length - 1 - at : at;
    const value = values[index] as FieldValue;
    if (indexes.get(value) === undefined) indexes.add(value, index);
    if (endsStep(at)) yield;
  }
  return indexes.values();
}

/** Copies the values into a Float64Array. Returns undefined if any of them is not a number. */
function* numbersOf(values: readonly FieldValue[]): PausableWork<Float64Array | undefined> {
  const numbers = new Float64Array(values.length);
  for (let index = 0; index < values.length; index++) {
    const value = values[index];
    if (typeof value !== "number") return undefined;
    numbers[index] = value;
    if (endsStep(index)) yield;
  }
  return numbers;
}
