/** Wraps a Uint8Array in a Buffer without copying. */

/** The global `Buffer` is a getter, and Buffer.isBuffer() is not inlined. Both are slow per row. */
const BufferClass = Buffer;

/** The result shares its memory with `bytes`. */
export function asBuffer(bytes: Uint8Array): Buffer {
  if (bytes instanceof BufferClass) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
