/**
 * Functions that need all values of a group at once: median, mode, percentile, stddev and distinct.
 * The values are in time order and never null. There may be very many, so the functions are
 * generators that yield regularly.
 */
import type { PausableWork } from "../select/plan/pacer.ts";
import { stableSortIndexes } from "./stable-sort.ts";
import type { FieldValue } from "./point-stream-transform.ts";
import { unstableSortIndexes } from "./unstable-sort.ts";

export function compareValues(a: FieldValue, b: FieldValue): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** The number of values processed between two chances to yield to the event loop. */
const STEP = 16_384;

/** Returns the middle value, the mean of the two middle values, or undefined if there are none. */
export function* median(values: readonly FieldValue[]): PausableWork<number | undefined> {
  const numbers = numbersOf(values);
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
    const trues = values.filter((value) => value === true).length;
    return trues * 2 >= values.length;
  }
  const indexes = yield* inValueOrder(values);
  yield;
  let best = indexes[0];
  let most = 0;
  let first = indexes[0] ?? 0;
  let count = 0;
  for (const index of indexes) {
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
  for (const [i, value] of values.entries()) mean += (Number(value) - mean) / (i + 1);
  yield;
  let sum = 0;
  for (const value of values) sum += (Number(value) - mean) ** 2;
  return values.length < 2 ? NaN : Math.sqrt(sum / (values.length - 1));
}

/** Returns the nearest-rank index of a percentile among `count` sorted values, or -1. */
export function percentileRank(count: number, percent: number): number {
  const rank = Math.floor((count * percent) / 100 + 0.5) - 1;
  return rank < 0 || rank >= count ? -1 : rank;
}

/** Returns the indexes of the values in ascending order, with ties ordered as in InfluxDB 1.x. */
function* inValueOrder(values: readonly FieldValue[]): PausableWork<Uint32Array> {
  const numbers = numbersOf(values);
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

/** Returns the index of the first occurrence of each distinct value, in input order. */
export function* firstOccurrenceIndexes(values: readonly FieldValue[]): PausableWork<number[]> {
  const seen = new Set<FieldValue>();
  const indexes: number[] = [];
  for (const [place, value] of values.entries()) {
    if (place % STEP === 0) yield;
    if (seen.has(value)) continue;
    seen.add(value);
    indexes.push(place);
  }
  return indexes;
}

/** Copies the values into a Float64Array. Returns undefined if any of them is not a number. */
function numbersOf(values: readonly FieldValue[]): Float64Array | undefined {
  const numbers = new Float64Array(values.length);
  for (let index = 0; index < values.length; index++) {
    const value = values[index];
    if (typeof value !== "number") return undefined;
    numbers[index] = value;
  }
  return numbers;
}

export function sequentialIndexes({ length }: { readonly length: number }): Uint32Array {
  const indexes = new Uint32Array(length);
  for (let index = 0; index < length; index++) indexes[index] = index;
  return indexes;
}
