/**
 * Estimates the size of a range of an ordered map. It measures the first entries and extrapolates
 * from the fraction of the key range that they cover.
 *
 * To compute that fraction, each key is read as a number whose digits are only the bytes that occur
 * in the sampled keys. Keys that end in decimal numbers are then spread as evenly as those numbers.
 */
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { ZMapKeyspace } from "./rows.ts";
import { firstZMapKey, scanZMap } from "./scan.ts";
import type { ZMapKeyRange } from "./scan.ts";

/** The maximum number of entries that are measured. */
const ENTRIES_MAX = 10_000;
/** One in this many keys is sampled to find out which bytes occur in keys. */
const SAMPLE_EVERY = 16;
/** The number of bytes after the common prefix that determine a key's position in the range. */
const POSITION_BYTES = 8;
/** Estimates are rounded down to a multiple of this size, so a small range has size 0. */
const STEP_BYTES = 4096;

/** Estimates the bytes of the keys and values with begin <= key < end, rounded down to 4 KiB. */
export function* estimateZMapRangeBytes(
  view: ReadView,
  space: ZMapKeyspace,
  range: ZMapKeyRange,
): Steps<number> {
  const meter = new StepMeter();
  const sample: Key[] = [];
  let bytes = 0;
  let count = 0;
  for (const entry of scanZMap(view, space, range)) {
    if (meter.add(entry?.value.length ?? 0)) yield;
    if (entry === undefined) continue;
    const { key, value } = entry;
    bytes += key.length + value.length;
    if (count % SAMPLE_EVERY === 0) sample.push(key);
    if (++count < ENTRIES_MAX) continue;
    const last = yield* firstZMapKey(view, space, { ...range, reverse: true });
    bytes *= extrapolationFactor(sample, key, last ?? key);
    break;
  }
  return Math.floor(bytes / STEP_BYTES) * STEP_BYTES;
}

/**
 * Returns the distance from the first key to `last`, divided by the distance from the first key to
 * `at`.
 */
function extrapolationFactor(sample: readonly Key[], at: Key, last: Key): number {
  const first = sample[0] ?? at;
  let same = 0;
  while (same < first.length && first[same] === last[same]) same++;
  const keys = [...sample, at, last].map((key) => key.slice(same, same + POSITION_BYTES));
  const digits = [...new Set(keys.join(""))].sort();
  const keyPosition = (key: Key): number => {
    let number = 0;
    for (let index = same; index < same + POSITION_BYTES; index++) {
      const digit = index < key.length ? digits.indexOf(key.charAt(index)) + 1 : 0;
      number = number * (digits.length + 1) + digit;
    }
    return number;
  };
  const done = keyPosition(at) - keyPosition(first);
  return done <= 0 ? 1 : Math.max(1, (keyPosition(last) - keyPosition(first)) / done);
}
