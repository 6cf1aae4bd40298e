/**
 * Derives the CRC-32 of two concatenated parts from their own checksums, without reading the bytes.
 * Node does not expose zlib's crc32_combine(), which does the same.
 *
 * A checksum is a polynomial over GF(2), whose highest bit is the coefficient of x^0. Appending n
 * bytes multiplies the first checksum by x^(8n), modulo the CRC's polynomial.
 */
const POLYNOMIAL = 0xedb88320;
const X_TO_THE_8 = 0x00800000;

export function combineChecksums(
  first: number,
  second: { readonly crc: number; readonly byteLength: number },
): number {
  let shifted = first;
  let power = X_TO_THE_8;
  for (let left = second.byteLength; left > 0; left >>>= 1) {
    if ((left & 1) === 1) shifted = multiply(shifted, power);
    power = multiply(power, power);
  }
  return (shifted ^ second.crc) >>> 0;
}

function multiply(a: number, b: number): number {
  let product = 0;
  let term = b;
  for (let bits = a | 0; bits !== 0; bits <<= 1) {
    if (bits < 0) product ^= term;
    term = (term & 1) === 1 ? (term >>> 1) ^ POLYNOMIAL : term >>> 1;
  }
  return product;
}
