/**
 * Reads and writes unsigned little-endian integers on hot paths. Buffer's methods take three to
 * five times as long, because V8 does not inline their argument checks. Like them, these functions
 * throw a RangeError for a value or a position that is out of range.
 */

const U32_END = 2 ** 32;
const U48_END = 2 ** 48;

export function readU32(bytes: Uint8Array, at: number): number {
  const last = bytes[at + 3];
  if (last === undefined || at < 0) throw positionError(bytes, at);
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  return (low | ((bytes[at + 2] as number) << 16) | (last << 24)) >>> 0;
}

export function readU48(bytes: Uint8Array, at: number): number {
  const last = bytes[at + 5];
  if (last === undefined) throw positionError(bytes, at);
  const high = (bytes[at + 4] as number) | (last << 8);
  // Returning the low part as it is keeps a small value from becoming a boxed double.
  return high === 0 ? readU32(bytes, at) : high * U32_END + readU32(bytes, at);
}

export function writeU48(bytes: Uint8Array, value: number, at: number): void {
  if (at < 0 || at + 6 > bytes.length) throw positionError(bytes, at);
  if (value < 0 || value >= U48_END) throw new RangeError(`${value} does not fit into 48 bits`);
  const high = Math.floor(value / U32_END);
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
  bytes[at + 4] = high;
  bytes[at + 5] = high >>> 8;
}

function positionError(bytes: Uint8Array, at: number): RangeError {
  return new RangeError(`An integer at offset ${at} is outside of ${bytes.length} bytes`);
}
