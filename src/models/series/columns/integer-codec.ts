/**
 * Encodes and decodes a column of integers or times.
 *
 *   kind u8: 0  all values equal `first`         first
 *            1  values increase by `step`        first, step
 *            2  groups                           first, group headers, packed numbers
 *
 * A group has 128 integers (the last group may be smaller). Its header is one byte (the width, plus
 * 128 for deltas) and a base. The packed numbers have `width` bits and take whichever of these
 * forms is smaller:
 *
 *   values   each value minus the base, which is the group's minimum
 *   deltas   each value minus its predecessor (across groups; `first` precedes the first value),
 *            minus the base, which is the minimum delta
 *
 * For widths above 32, the lower 32 bits of all numbers come first, followed by the upper bits.
 * Width 64 means unpacked doubles, and is used when the differences exceed the safe integers.
 */
import {
  bitWidthOf,
  VALUES_PER_PACKED_GROUP,
  packedGroupByteLength,
  loadUnpackBuffer,
  readDoublesFromUnpackBuffer,
  bitPack,
  bitUnpack,
} from "./bit-pack.ts";
import type { SeriesByteReader, SeriesByteWriter } from "./series-bytes.ts";
import { corruptPointsError } from "./series-bytes.ts";

const CONSTANT = 0;
const LINEAR = 1;
const GROUPS = 2;
const DELTAS = 128;
const RAW_WIDTH = 64;
const WIDTH_MAX = 53;
const U32 = 0x100000000;
/** Deltas up to this size are exact in a double, and so is the difference of two such deltas. */
const DELTA_MAX = 2 ** 52;

const lows = new Uint32Array(VALUES_PER_PACKED_GROUP);
const highs = new Uint32Array(VALUES_PER_PACKED_GROUP);

/** How a group is packed. */
interface Group {
  readonly start: number;
  readonly end: number;
  readonly isDeltas: boolean;
  readonly base: number;
  readonly width: number;
}

/** Writes the first `count` (at least 1) safe integers. */
export function encodeIntegers(
  writer: SeriesByteWriter,
  values: Float64Array,
  count: number,
): void {
  const first = values[0] as number;
  const step = count === 1 ? 0 : stepOf(values, count);
  if (step !== undefined) {
    writer.u8(step === 0 ? CONSTANT : LINEAR);
    writer.integer(first);
    if (step !== 0) writer.integer(step);
    return;
  }
  writer.u8(GROUPS);
  writer.integer(first);
  const groups: Group[] = [];
  for (let start = 0; start < count; start += VALUES_PER_PACKED_GROUP) {
    const group = groupOf(values, start, Math.min(start + VALUES_PER_PACKED_GROUP, count));
    groups.push(group);
    writer.u8(group.width + (group.isDeltas ? DELTAS : 0));
    writer.integer(group.base);
  }
  for (const group of groups) if (group.width > 0) packGroup(writer, values, group);
}

/** Returns the difference between consecutive values if it is constant and exact, or undefined. */
function stepOf(values: Float64Array, count: number): number | undefined {
  const step = (values[1] as number) - (values[0] as number);
  const distance = (values[count - 1] as number) - (values[0] as number);
  if (Math.abs(distance) > DELTA_MAX) return undefined;
  for (let i = 2; i < count; i++) {
    if ((values[i] as number) - (values[i - 1] as number) !== step) return undefined;
  }
  return step;
}

function groupOf(values: Float64Array, start: number, end: number): Group {
  let min = values[start] as number;
  let max = min;
  let before = start === 0 ? min : (values[start - 1] as number);
  let deltaMin = min - before;
  let deltaMax = deltaMin;
  for (let i = start; i < end; i++) {
    const value = values[i] as number;
    const delta = value - before;
    before = value;
    if (value < min) min = value;
    if (value > max) max = value;
    if (delta < deltaMin) deltaMin = delta;
    if (delta > deltaMax) deltaMax = delta;
  }
  const areDeltasSafe = deltaMin >= -DELTA_MAX && deltaMax <= DELTA_MAX;
  const deltaBits = areDeltasSafe ? bitsOfRange(deltaMin, deltaMax) : RAW_WIDTH;
  const valueBits = bitsOfRange(min, max);
  if (valueBits === RAW_WIDTH && deltaBits === RAW_WIDTH) {
    return { start, end, isDeltas: false, base: 0, width: RAW_WIDTH };
  }
  if (valueBits <= deltaBits) return { start, end, isDeltas: false, base: min, width: valueBits };
  return { start, end, isDeltas: true, base: deltaMin, width: deltaBits };
}

function bitsOfRange(min: number, max: number): number {
  const range = max - min;
  return range <= Number.MAX_SAFE_INTEGER ? bitWidthOf(range) : RAW_WIDTH;
}

function packGroup(writer: SeriesByteWriter, values: Float64Array, group: Group): void {
  const { start, end, base, width } = group;
  const count = end - start;
  if (width === RAW_WIDTH) {
    return writer.raw(new Uint8Array(values.buffer, values.byteOffset + start * 8, count * 8));
  }
  let before = 0;
  if (group.isDeltas) before = values[start === 0 ? 0 : start - 1] as number;
  for (let i = 0; i < count; i++) {
    const value = values[start + i] as number;
    const number = value - before - base;
    lows[i] = number;
    if (width > 32) highs[i] = number / U32;
    if (group.isDeltas) before = value;
  }
  writer.raw(bitPack(lows, count, Math.min(width, 32)));
  if (width > 32) writer.raw(bitPack(highs, count, width - 32));
}

/** Decodes `count` integers that encodeIntegers() wrote. Throws CORRUPTION if they are invalid. */
export function decodeIntegers(reader: SeriesByteReader, count: number): Float64Array {
  const kind = reader.u8();
  const first = reader.safeInteger();
  const values = new Float64Array(count);
  if (kind === CONSTANT) return values.fill(first);
  if (kind === LINEAR) {
    const step = reader.safeInteger();
    for (let i = 0; i < count; i++) values[i] = first + i * step;
    return values;
  }
  if (kind !== GROUPS) throw corruptPointsError(`unknown encoding ${kind} of integers`);
  decodeGroups(reader, values, first);
  return values;
}

function decodeGroups(reader: SeriesByteReader, values: Float64Array, first: number): void {
  const groups = Math.ceil(values.length / VALUES_PER_PACKED_GROUP);
  const kinds = new Uint8Array(groups);
  const bases = new Float64Array(groups);
  let length = 0;
  for (let i = 0; i < groups; i++) {
    const kind = reader.u8();
    const width = kind & (DELTAS - 1);
    if (width > WIDTH_MAX && width !== RAW_WIDTH)
      throw corruptPointsError(`integers have ${width} bits`);
    kinds[i] = kind;
    bases[i] = reader.safeInteger();
    length += packedGroupByteLength(
      Math.min(VALUES_PER_PACKED_GROUP, values.length - i * VALUES_PER_PACKED_GROUP),
      width,
    );
  }
  loadUnpackBuffer(reader.bytes, reader.at, length);
  reader.at += length;
  let before = first;
  let at = 0;
  for (let i = 0; i < groups; i++) {
    const start = i * VALUES_PER_PACKED_GROUP;
    const count = Math.min(VALUES_PER_PACKED_GROUP, values.length - start);
    const kind = kinds[i] as number;
    const width = kind & (DELTAS - 1);
    const base = bases[i] as number;
    if (width === RAW_WIDTH) copyRaw(values, start, readDoublesFromUnpackBuffer(at, count));
    else {
      unpackGroup(at, count, width);
      const group = { start, count, base };
      if (width > 32) addWide(values, group);
      else if (kind < DELTAS) addBase(values, group);
      if (kind >= DELTAS) addDeltas(values, group, { before, isWide: width > 32 });
    }
    at += packedGroupByteLength(count, width);
    before = values[start + count - 1] as number;
  }
}

/** Unpacks one group into `lows`, and also into `highs` if it is wider than 32 bits. */
function unpackGroup(at: number, count: number, width: number): void {
  if (width === 0) lows.fill(0);
  else bitUnpack(lows, count, { at, width: Math.min(width, 32) });
  if (width > 32) bitUnpack(highs, count, { at: at + count * 4, width: width - 32 });
}

function copyRaw(values: Float64Array, start: number, raw: Float64Array): void {
  for (const value of raw) {
    if (!Number.isSafeInteger(value)) throw corruptPointsError(`${value} is not an integer`);
  }
  values.set(raw, start);
}

interface GroupPart {
  readonly start: number;
  readonly count: number;
  readonly base: number;
}

function addWide(values: Float64Array, { start, count, base }: GroupPart): void {
  for (let i = 0; i < count; i++) {
    values[start + i] = (highs[i] as number) * U32 + (lows[i] as number) + base;
  }
}

function addBase(values: Float64Array, { start, count, base }: GroupPart): void {
  for (let i = 0; i < count; i++) values[start + i] = (lows[i] as number) + base;
}

/** Accumulates deltas into values. Deltas wider than 32 bits are read from `values`, not `lows`. */
function addDeltas(
  values: Float64Array,
  { start, count, base }: GroupPart,
  from: { readonly before: number; readonly isWide: boolean },
): void {
  let value = from.before;
  if (from.isWide) {
    for (let i = start; i < start + count; i++) values[i] = value += values[i] as number;
    return;
  }
  for (let i = 0; i < count; i++) values[start + i] = value += (lows[i] as number) + base;
}
