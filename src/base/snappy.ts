/**
 * Implements the Snappy block format, which Prometheus and MongoDB clients use for compression. The
 * encoder writes only literals, which every decoder accepts. We do not use snappyjs because it
 * loops forever on some corrupt blocks and accepts truncated ones (docs/design/build.md).
 *
 *   uncompressed length as LEB128, then elements; the low two bits of each tag give the kind:
 *   0 literal: length - 1 in the tag, or after it (60 … 63: 1 … 4 bytes), then the bytes
 *   1 copy: length 4 … 11, offset of 11 bits     2, 3 copy: length 1 … 64, offset of 2 or 4 bytes
 */

/** The maximum size in bytes of a literal that the encoder writes. */
const LITERAL_MAX = 65_536;
/** A loop copies fewer bytes faster than a call of Buffer.copy(). */
const COPY_CALL_BYTES_MIN = 64;

/** Decompresses a block. Returns undefined if it is invalid or expands to more than `bytesMax`. */
export function decompressSnappy(block: Buffer, bytesMax: number): Buffer | undefined {
  const [length, start] = readLength(block);
  if (length === undefined || length > bytesMax) return undefined;
  const out = Buffer.alloc(length);
  const words = new DataView(out.buffer, out.byteOffset, length);
  let to = 0;
  for (let at = start; at < block.length;) {
    const tag = block[at++] as number;
    const kind = tag & 3;
    const extra = kind === 0 ? Math.max(0, (tag >> 2) - 59) : kind === 3 ? 4 : kind;
    if (at + extra > block.length) return undefined;
    let number = 0;
    for (let i = extra - 1; i >= 0; i--) number = number * 256 + (block[at + i] as number);
    at += extra;
    const size = sizeOf(tag, extra === 0 ? tag >> 2 : number);
    if (to + size > length) return undefined;
    if (kind === 0) {
      if (at + size > block.length) return undefined;
      if (size >= COPY_CALL_BYTES_MIN) block.copy(out, to, at, at + size);
      else for (let i = 0; i < size; i++) out[to + i] = block[at + i] as number;
      at += size;
    } else {
      const offset = kind === 1 ? ((tag >> 5) << 8) | number : number;
      if (offset === 0 || offset > to) return undefined;
      copyForward(words, { to, offset, size });
    }
    to += size;
  }
  return to === length ? out : undefined;
}

interface Copy {
  readonly to: number;
  readonly offset: number;
  readonly size: number;
}

/** Copies in ascending order, because an overlapping source and target encode a repeated pattern. */
function copyForward(out: DataView, { to, offset, size }: Copy): void {
  const end = to + size;
  let at = to;
  if (offset >= 4)
    for (; at + 4 <= end; at += 4) out.setInt32(at, out.getInt32(at - offset, true), true);
  for (; at < end; at++) out.setUint8(at, out.getUint8(at - offset));
}

/**
 * Returns the decompressed size of an element. `literal` is a literal's stored length (size - 1).
 */
function sizeOf(tag: number, literal: number): number {
  const kind = tag & 3;
  if (kind === 0) return literal + 1;
  return kind === 1 ? ((tag >> 2) & 7) + 4 : (tag >> 2) + 1;
}

function readLength(block: Buffer): [length: number | undefined, next: number] {
  let length = 0;
  for (let at = 0; at < Math.min(block.length, 5); at++) {
    const byte = block[at] as number;
    length += (byte & 0x7f) * 2 ** (7 * at);
    if (byte < 0x80) return [length, at + 1];
  }
  return [undefined, 0];
}

export function encodeSnappy(bytes: Buffer): Buffer {
  const parts: Buffer[] = [];
  const head: number[] = [];
  let rest = bytes.length;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) head.push((rest & 0x7f) | 0x80);
  head.push(rest);
  parts.push(Buffer.from(head));
  for (let at = 0; at < bytes.length; at += LITERAL_MAX) {
    const literal = bytes.subarray(at, at + LITERAL_MAX);
    const size = literal.length - 1;
    parts.push(Buffer.from([61 << 2, size & 0xff, size >> 8]), literal);
  }
  return Buffer.concat(parts);
}
