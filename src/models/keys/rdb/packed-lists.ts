/**
 * Decodes the formats in which Redis dumps pack a small collection into a single string:
 *
 *   listpack (7.0 and newer)   6-byte header, entries, FF; each entry ends with its own length
 *   ziplist (before 7.0)       10-byte header, entries, FF; each entry starts with the length of
 *                              the previous entry, in 1 or 5 bytes
 *   zipmap (before 2.6)        a count, entries, FF; an entry starts with its length, 1 or 5 bytes.
 *                              A value then has a count of unused bytes, which follow it
 */
import { invalidDumpError } from "./rdb-input.ts";

interface Entry {
  readonly value: Buffer;
  readonly end: number;
}

export function listpackEntries(bytes: Buffer): Generator<Buffer> {
  return entriesOf(bytes, 6, (at) => {
    const { value, end } = listpackEntry(bytes, at);
    const size = end - at;
    let backLengthBytes = 1;
    while (size >= 128 ** backLengthBytes) backLengthBytes++;
    // Skip the extra zero byte that Redis writes before the entry lengths 16,383, 2,097,151 and
    // 268,435,455.
    if (size === 128 ** backLengthBytes - 1 && bytes[end] === 0) backLengthBytes++;
    return { value, end: end + backLengthBytes };
  });
}

export function ziplistEntries(bytes: Buffer): Generator<Buffer> {
  return entriesOf(bytes, 10, (at) => ziplistEntry(bytes, at + (bytes[at] === 0xfe ? 5 : 1)));
}

export function zipmapEntries(bytes: Buffer): Generator<Buffer> {
  let count = 0;
  return entriesOf(bytes, 1, (at) => {
    const isLong = bytes[at] === 0xfe;
    const length = isLong ? bytes.readUInt32LE(at + 1) : bytes.readUInt8(at);
    const start = at + (isLong ? 5 : 1);
    if (count++ % 2 === 0) return textEntry(bytes, start, length);
    const { value, end } = textEntry(bytes, start + 1, length);
    return { value, end: end + bytes.readUInt8(start) };
  });
}

function* entriesOf(bytes: Buffer, start: number, read: (at: number) => Entry): Generator<Buffer> {
  try {
    let at = start;
    while (bytes[at] !== 0xff) {
      const { value, end } = read(at);
      if (end > bytes.length) throw new RangeError("An entry is cut");
      yield value;
      at = end;
    }
    if (at !== bytes.length - 1) throw new RangeError("Bytes follow the end");
  } catch {
    throw invalidDumpError("a packed list is wrong");
  }
}

function listpackEntry(bytes: Buffer, at: number): Entry {
  const first = bytes.readUInt8(at);
  if (first < 0x80) return numberEntry(first, at + 1);
  if (first < 0xc0) return textEntry(bytes, at + 1, first & 0x3f);
  if (first < 0xe0) {
    const value = ((first & 0x1f) << 8) | bytes.readUInt8(at + 1);
    return numberEntry(value >= 1 << 12 ? value - (1 << 13) : value, at + 2);
  }
  if (first < 0xf0)
    return textEntry(bytes, at + 2, ((first & 0x0f) << 8) | bytes.readUInt8(at + 1));
  if (first === 0xf0) return textEntry(bytes, at + 5, bytes.readUInt32LE(at + 1));
  const size = [2, 3, 4, 8][first - 0xf1];
  if (size === undefined) throw new RangeError("An entry has an unknown type");
  return wholeEntry(bytes, at + 1, size);
}

function ziplistEntry(bytes: Buffer, at: number): Entry {
  const first = bytes.readUInt8(at);
  if (first < 0x40) return textEntry(bytes, at + 1, first);
  if (first < 0x80)
    return textEntry(bytes, at + 2, ((first & 0x3f) << 8) | bytes.readUInt8(at + 1));
  if (first === 0x80) return textEntry(bytes, at + 5, bytes.readUInt32BE(at + 1));
  if (first > 0xf0 && first < 0xfe) return numberEntry(first - 0xf1, at + 1);
  const sizes: Readonly<Record<number, number>> = { 0xc0: 2, 0xd0: 4, 0xe0: 8, 0xf0: 3, 0xfe: 1 };
  const size = sizes[first];
  if (size === undefined) throw new RangeError("An entry has an unknown type");
  return wholeEntry(bytes, at + 1, size);
}

function numberEntry(value: number | bigint, end: number): Entry {
  return { value: Buffer.from(String(value)), end };
}

function wholeEntry(bytes: Buffer, at: number, size: number): Entry {
  const value = size === 8 ? bytes.readBigInt64LE(at) : bytes.readIntLE(at, size);
  return numberEntry(value, at + size);
}

function textEntry(bytes: Buffer, at: number, length: number): Entry {
  return { value: bytes.subarray(at, at + length), end: at + length };
}
