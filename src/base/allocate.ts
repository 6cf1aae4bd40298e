/**
 * Allocates buffers of a few kB from larger slabs. Node pools only 8 kB at a time, and each new
 * ArrayBuffer takes microseconds to allocate and collect, which is longer than copying a row of
 * that size.
 */
import { bufferView } from "./buffer-view.ts";

const SLAB_BYTES = 64 * 1024;
/**
 * The smallest buffer that is cut from a slab. Smaller ones use Node's pool, because a buffer keeps
 * its whole slab alive.
 */
const SLAB_SLICE_BYTES_MIN = 1024;
const SLAB_SLICE_BYTES_MAX = SLAB_BYTES / 4;

let slab = new ArrayBuffer(0);
let used = 0;

/** Returns an uninitialized buffer, like Buffer.allocUnsafe(). */
export function allocateBuffer(bytes: number): Buffer {
  if (bytes < SLAB_SLICE_BYTES_MIN || bytes > SLAB_SLICE_BYTES_MAX)
    return Buffer.allocUnsafe(bytes);
  if (used + bytes > slab.byteLength) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES).buffer;
    used = 0;
  }
  const cut = bufferView(slab, used, bytes);
  // Align to 8 bytes like Node's pool, because some readers use typed arrays.
  used += (bytes + 7) & ~7;
  return cut;
}
