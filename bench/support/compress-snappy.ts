/** Compresses with Snappy as real senders do. The product's own encoder writes only literals. */
import { writeVarint } from "../../src/base/protobuf.ts";

const HASH_BITS = 14;
const MATCH_MIN = 4;
const MATCH_MAX = 64;
const OFFSET_MAX = 0xffff;
const LITERAL_MAX = 60;

export function compressSnappy(input: Buffer): Buffer {
  const out = Buffer.allocUnsafe(input.length + (input.length >> 4) + 16);
  const words = new DataView(input.buffer, input.byteOffset, input.length);
  const positions = new Int32Array(1 << HASH_BITS);
  let to = writeVarint(out, 0, input.length);
  let done = 0;
  const writeLiterals = (end: number): void => {
    while (done < end) {
      const size = Math.min(LITERAL_MAX, end - done);
      out[to++] = (size - 1) << 2;
      for (let i = 0; i < size; i++) out[to++] = words.getUint8(done++);
    }
  };
  for (let at = 1; at + MATCH_MIN <= input.length;) {
    const slot = Math.imul(words.getInt32(at), 0x2c1b3c6d) >>> (32 - HASH_BITS);
    const from = positions[slot] ?? 0;
    positions[slot] = at;
    const sizeMax = at - from > OFFSET_MAX ? 0 : Math.min(MATCH_MAX, input.length - at);
    let size = 0;
    while (size < sizeMax && input[from + size] === input[at + size]) size++;
    if (size < MATCH_MIN) {
      at++;
      continue;
    }
    writeLiterals(at);
    out[to++] = ((size - 1) << 2) | 2;
    to = out.writeUInt16LE(at - from, to);
    done = at += size;
  }
  writeLiterals(input.length);
  return Buffer.from(out.subarray(0, to));
}
