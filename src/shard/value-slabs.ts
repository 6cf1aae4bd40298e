/**
 * Allocates the values that a transaction buffers. A large transaction cuts its small values from
 * slabs, because the garbage collector would otherwise copy and mark an ArrayBuffer for each row.
 * The slabs are its own: one that is shared could stay in memory for a single value.
 */
import { bufferView } from "../base/buffer-view.ts";

const SLAB_BYTES = 16 * 1024;
const SMALL_BYTES_MAX = 256;
/** Most transactions write fewer values, and would leave a slab nearly empty. */
const SEPARATE_VALUES_MAX = 256;
const noMemory = new ArrayBuffer(0);

export class ValueSlabs {
  #slab = noMemory;
  #free = 0;
  #count = 0;

  /** Returns a buffer of zeros. */
  allocate(length: number): Buffer {
    const isSmall = length > 0 && length <= SMALL_BYTES_MAX;
    if (!isSmall || ++this.#count <= SEPARATE_VALUES_MAX) return Buffer.alloc(length);
    if (length > this.#free) {
      this.#slab = new ArrayBuffer(SLAB_BYTES);
      this.#free = SLAB_BYTES;
    }
    const value = bufferView(this.#slab, SLAB_BYTES - this.#free, length);
    // Align to 8 bytes like Node's pool, because some readers use typed arrays.
    this.#free -= (length + 7) & ~7;
    return value;
  }

  clear(): void {
    this.#slab = noMemory;
    this.#free = this.#count = 0;
  }
}
