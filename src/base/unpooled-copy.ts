/**
 * Copies bytes that are kept for a long time. Buffer.from() puts a small copy into a shared pool of
 * 8 KB, all of which then stays in memory.
 */
export function unpooledCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}
