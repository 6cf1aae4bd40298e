/**
 * Encodes and decodes a column of doubles.
 *
 *   kind u8: 0 … 15  decimals: each value is exactly an integer / 10^kind; see integer-codec.ts
 *            16      XOR: the headers of all groups, then the packed bits of all groups
 *
 * The XOR encoding uses groups of 128 doubles (the last group may be smaller). Each double's 64
 * bits are XORed with those of its predecessor (0 for the first), and shifted right by the number
 * of trailing zeros that the whole group shares. A group's header is two bytes: that shift and the
 * remaining width. Its data is the lower 32 bits of all values, followed by the upper bits. Integer
 * columns with values outside the safe range use this encoding too.
 */
import {
  VALUES_PER_PACKED_GROUP,
  packedGroupByteLength,
  loadUnpackBuffer,
  bitPack,
  bitUnpack,
} from "./bit-pack.ts";
import { decodeIntegers, encodeIntegers } from "./integer-codec.ts";
import { corruptPointsError, SeriesByteWriter } from "./series-bytes.ts";
import type { SeriesByteReader } from "./series-bytes.ts";

const EXPONENT_MAX = 15;
const BITS = 16;
/** If the decimal encoding needs more bytes per value than this, the XOR encoding is also tried. */
const DECIMAL_BYTES = 4;

const powers = Array.from({ length: EXPONENT_MAX + 1 }, (_, exponent) => 10 ** exponent);
const lows = new Uint32Array(VALUES_PER_PACKED_GROUP);
const highs = new Uint32Array(VALUES_PER_PACKED_GROUP);
const trialWriter = new SeriesByteWriter();

/** Writes the first `count` (at least 1) doubles. */
export function encodeFloats(writer: SeriesByteWriter, values: Float64Array, count: number): void {
  const decimals = decimalsOf(values, count);
  if (decimals === undefined) return encodeXorDoubles(writer, values, count);
  const start = writer.at;
  writer.u8(decimals.exponent);
  encodeIntegers(writer, decimals.integers, count);
  if (writer.at - start <= count * DECIMAL_BYTES) return;
  trialWriter.at = 0;
  encodeXorDoubles(trialWriter, values, count);
  if (trialWriter.at >= writer.at - start) return;
  writer.at = start;
  writer.raw(trialWriter.written());
}

/**
 * Scales the doubles by the smallest power of ten that makes all of them integers, if one exists.
 */
function decimalsOf(
  values: Float64Array,
  count: number,
): { readonly exponent: number; readonly integers: Float64Array } | undefined {
  const integers = new Float64Array(count);
  let exponent = 0;
  for (let i = 0; i < count; i++) {
    const value = values[i] as number;
    let integer = Math.round(value * (powers[exponent] as number));
    if (!isExact(integer, value, exponent)) {
      do {
        if (++exponent > EXPONENT_MAX) return undefined;
        integer = Math.round(value * (powers[exponent] as number));
      } while (!isExact(integer, value, exponent));
      // Start over, because the earlier values must be scaled with the larger exponent.
      i = -1;
      continue;
    }
    integers[i] = integer;
  }
  return { exponent, integers };
}

function isExact(integer: number, value: number, exponent: number): boolean {
  if (integer / (powers[exponent] as number) !== value) return false;
  return Number.isSafeInteger(integer) && (value !== 0 || 1 / value > 0);
}

/** Writes the first `count` doubles in the XOR encoding. */
export function encodeXorDoubles(
  writer: SeriesByteWriter,
  values: Float64Array,
  count: number,
): void {
  writer.u8(BITS);
  const bits = new Uint32Array(values.buffer, values.byteOffset, count * 2);
  const headers: (readonly [shift: number, width: number])[] = [];
  for (let start = 0; start < count; start += VALUES_PER_PACKED_GROUP) {
    const header = xorGroup(bits, {
      start,
      count: Math.min(VALUES_PER_PACKED_GROUP, count - start),
    });
    headers.push(header);
    writer.u8(header[0]);
    writer.u8(header[1]);
  }
  for (const [i, [shift, width]] of headers.entries()) {
    const size = Math.min(VALUES_PER_PACKED_GROUP, count - i * VALUES_PER_PACKED_GROUP);
    xorGroup(bits, { start: i * VALUES_PER_PACKED_GROUP, count: size });
    for (let k = 0; k < size; k++) shiftRight(k, shift);
    if (width > 0) writer.raw(bitPack(lows, size, Math.min(width, 32)));
    if (width > 32) writer.raw(bitPack(highs, size, width - 32));
  }
}

/** Fills `lows` and `highs` with a group's XORed values, and returns their shift and width. */
function xorGroup(
  bits: Uint32Array,
  group: { readonly start: number; readonly count: number },
): readonly [shift: number, width: number] {
  const { start, count } = group;
  let low = start === 0 ? 0 : (bits[start * 2 - 2] as number);
  let high = start === 0 ? 0 : (bits[start * 2 - 1] as number);
  let anyLow = 0;
  let anyHigh = 0;
  for (let i = 0; i < count; i++) {
    const at = (start + i) * 2;
    anyLow |= lows[i] = (bits[at] as number) ^ low;
    anyHigh |= highs[i] = (bits[at + 1] as number) ^ high;
    low = bits[at] as number;
    high = bits[at + 1] as number;
  }
  const shift = trailingZeros(anyLow, anyHigh);
  const width = anyHigh === 0 ? 32 - Math.clz32(anyLow) : 64 - Math.clz32(anyHigh);
  return [shift, width - shift];
}

/** Counts the trailing zero bits of a 64-bit value. Returns 0 if the value is zero. */
function trailingZeros(low: number, high: number): number {
  if (low !== 0) return 31 - Math.clz32(low & -low);
  return high === 0 ? 0 : 63 - Math.clz32(high & -high);
}

function shiftRight(i: number, shift: number): void {
  const low = lows[i] as number;
  const high = highs[i] as number;
  if (shift === 0) return;
  if (shift >= 32) {
    lows[i] = high >>> (shift - 32);
    highs[i] = 0;
  } else {
    lows[i] = (low >>> shift) | (high << (32 - shift));
    highs[i] = high >>> shift;
  }
}

/**
 * Decodes the output of encodeFloats() or encodeXorDoubles(). Throws CORRUPTION if it is invalid.
 */
export function decodeFloats(reader: SeriesByteReader, count: number): Float64Array {
  const kind = reader.u8();
  if (kind > BITS) throw corruptPointsError(`unknown encoding ${kind} of doubles`);
  if (kind === BITS) return decodeBitGroups(reader, count);
  const values = decodeIntegers(reader, count);
  if (kind === 0) return values;
  const power = powers[kind] as number;
  for (let i = 0; i < count; i++) values[i] = (values[i] as number) / power;
  return values;
}

/** Decodes the output of encodeXorDoubles(). Throws CORRUPTION if it is invalid. */
export function decodeXorDoubles(reader: SeriesByteReader, count: number): Float64Array {
  if (reader.u8() !== BITS) throw corruptPointsError("doubles are not bits");
  return decodeBitGroups(reader, count);
}

/** Decodes the output of encodeXorDoubles() that follows the kind byte. */
function decodeBitGroups(reader: SeriesByteReader, count: number): Float64Array {
  const headers = readHeaders(reader, count);
  const bits = new Uint32Array(count * 2);
  let low = 0;
  let high = 0;
  let at = 0;
  for (let start = 0; start < count; start += VALUES_PER_PACKED_GROUP) {
    const size = Math.min(VALUES_PER_PACKED_GROUP, count - start);
    const shift = headers[start / (VALUES_PER_PACKED_GROUP / 2)] as number;
    const width = headers[start / (VALUES_PER_PACKED_GROUP / 2) + 1] as number;
    unpackBits(at, size, width);
    at += packedGroupByteLength(size, width);
    for (let i = 0; i < size; i++) {
      const lowBits = lows[i] as number;
      const highBits = highs[i] as number;
      if (shift >= 32) high ^= lowBits << (shift - 32);
      else {
        low ^= lowBits << shift;
        high ^= shift === 0 ? highBits : (highBits << shift) | (lowBits >>> (32 - shift));
      }
      bits[(start + i) * 2] = low;
      bits[(start + i) * 2 + 1] = high;
    }
  }
  return new Float64Array(bits.buffer);
}

/** Returns the shift and width of each group, and loads the packed data for unpacking. */
function readHeaders(reader: SeriesByteReader, count: number): Uint8Array {
  const headers = new Uint8Array(Math.ceil(count / VALUES_PER_PACKED_GROUP) * 2);
  let length = 0;
  for (let i = 0; i < headers.length; i += 2) {
    const shift = (headers[i] = reader.u8());
    const width = (headers[i + 1] = reader.u8());
    if (shift > 63 || width > 64 - shift) throw corruptPointsError(`doubles have ${width} bits`);
    length += packedGroupByteLength(
      Math.min(VALUES_PER_PACKED_GROUP, count - (i / 2) * VALUES_PER_PACKED_GROUP),
      width,
    );
  }
  loadUnpackBuffer(reader.bytes, reader.at, length);
  reader.at += length;
  return headers;
}

/** Unpacks one group into `lows` and `highs`. */
function unpackBits(at: number, count: number, width: number): void {
  if (width === 0) lows.fill(0);
  else bitUnpack(lows, count, { at, width: Math.min(width, 32) });
  if (width <= 32) highs.fill(0);
  else bitUnpack(highs, count, { at: at + count * 4, width: width - 32 });
}
