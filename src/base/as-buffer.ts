/** Wraps a Uint8Array in a Buffer without copying. */

/** The result shares its memory with `bytes`. */
export function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
