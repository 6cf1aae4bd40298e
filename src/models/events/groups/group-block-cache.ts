/**
 * Caches the blocks that groups read last, because their next event is most likely in the same one.
 * There may be thousands of groups, and a block may be megabytes: above a total size the oldest
 * blocks are dropped, and read again when needed.
 */

export const GROUP_BLOCK_CACHE_BYTES = 32 * 1024 * 1024;

export interface CachedBlockOwner {
  forgetBlock(): void;
}

export class GroupBlockCache {
  readonly #bytesMax: number;
  /** The size in bytes of the block that each owner caches, oldest first. */
  readonly #holders = new Map<CachedBlockOwner, number>();
  #bytes = 0;

  constructor(bytesMax = GROUP_BLOCK_CACHE_BYTES) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Records that the holder now caches a block of this size, and evicts older blocks if necessary.
   */
  hold(holder: CachedBlockOwner, bytes: number): void {
    this.release(holder);
    this.#holders.set(holder, bytes);
    this.#bytes += bytes;
    if (this.#bytes <= this.#bytesMax) return;
    for (const oldest of this.#holders.keys()) {
      // Never evict the block that was just added, even if it alone exceeds the limit.
      if (this.#bytes <= this.#bytesMax || oldest === holder) return;
      this.release(oldest);
      oldest.forgetBlock();
    }
  }

  /** Records that the holder no longer caches a block. */
  release(holder: CachedBlockOwner): void {
    this.#bytes -= this.#holders.get(holder) ?? 0;
    this.#holders.delete(holder);
  }
}
