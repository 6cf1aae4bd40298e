/**
 * Computes the checksum that ends a Redis dump: CRC-64/Jones, reflected, with an initial value of
 * 0.
 */

const POLYNOMIAL = 0x95ac9329ac4bc9b5n;

/** The lookup table, split into 32-bit halves because BigInt arithmetic is slow. */
const lows = new Int32Array(256);
const highs = new Int32Array(256);
for (let byte = 0; byte < 256; byte++) {
  let value = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) value = (value >> 1n) ^ ((value & 1n) * POLYNOMIAL);
  lows[byte] = Number(BigInt.asIntN(32, value));
  highs[byte] = Number(BigInt.asIntN(32, value >> 32n));
}

export class Crc64 {
  #low = 0;
  #high = 0;

  add(bytes: Uint8Array): void {
    let low = this.#low;
    let high = this.#high;
    for (let at = 0; at < bytes.length; at++) {
      const row = (low ^ (bytes[at] ?? 0)) & 0xff;
      low = ((low >>> 8) | (high << 24)) ^ (lows[row] ?? 0);
      high = (high >>> 8) ^ (highs[row] ?? 0);
    }
    this.#low = low;
    this.#high = high;
  }

  /** The checksum of all bytes added so far, in little-endian order. */
  get bytes(): Buffer {
    const bytes = Buffer.alloc(8);
    bytes.writeInt32LE(this.#low, 0);
    bytes.writeInt32LE(this.#high, 4);
    return bytes;
  }
}
