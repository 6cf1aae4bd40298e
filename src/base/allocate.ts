/**
 * Buffers of a few kB, cut from larger ones. Node pools only 8 kB at a time, and each new
 * ArrayBuffer costs microseconds to allocate and to collect: more than copying a row of that size.
 */
import { bufferView } from "./buffer-view.ts";

const SLAB_BYTES = 64 * 1024;
/** A buffer keeps its whole slab alive, so small ones stay in Node's smaller pool. */
const CUT_BYTES_MIN = 1024;
const CUT_BYTES_MAX = SLAB_BYTES / 4;

let slab = new ArrayBuffer(0);
let used = 0;

/** Like Buffer.allocUnsafe(): the contents are arbitrary. */
export function allocate(bytes: number): Buffer {
  if (bytes < CUT_BYTES_MIN || bytes > CUT_BYTES_MAX) return Buffer.allocUnsafe(bytes);
  if (used + bytes > slab.byteLength) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES).buffer;
    used = 0;
  }
  const cut = bufferView(slab, used, bytes);
  // Aligned as in Node's pool, for readers that use typed arrays.
  used += (bytes + 7) & ~7;
  return cut;
}
