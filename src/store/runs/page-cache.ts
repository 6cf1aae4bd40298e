/**
 * A size-limited cache of run pages with CLOCK eviction: a page that was used since the hand last
 * passed it stays for another round. Each run has its own map of pages, so a hit costs one lookup.
 */
import { must } from "../../base/assert.ts";

export interface CacheablePage {
  readonly bytes: Buffer;
}

export interface CachedPage<P extends CacheablePage> {
  readonly page: P;
  wasUsed: boolean;
}

/** The cached pages of a run by their offset in its file. */
export type CachedPagesByOffset<P extends CacheablePage> = Map<number, CachedPage<P>>;

interface Slot extends CachedPage<CacheablePage> {
  readonly offset: number;
  readonly pages: CachedPagesByOffset<CacheablePage>;
}

/** The memory overhead of a cached page. */
const overheadBytes = 250;

export class PageCache {
  readonly #bytesMax: number;
  #slots: Slot[] = [];
  #hand = 0;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Adds a page to the cache. It may be evicted at once if all other pages were used recently. */
  add<P extends CacheablePage>(
    pages: CachedPagesByOffset<P>,
    offset: number,
    page: P,
  ): CachedPage<P> {
    const cached: CachedPage<P> = { page, wasUsed: false };
    pages.set(offset, cached);
    this.#slots.push(Object.assign(cached, { offset, pages }));
    this.#bytes += page.bytes.length + overheadBytes;
    this.#shrink();
    return cached;
  }

  /** Removes the pages of a run that was closed, which would otherwise stay until the cache is full. */
  remove(pages: CachedPagesByOffset<CacheablePage>): void {
    if (pages.size === 0) return;
    pages.clear();
    this.#slots = this.#slots.filter((slot) => {
      if (slot.pages === pages) this.#bytes -= slot.page.bytes.length + overheadBytes;
      return slot.pages !== pages;
    });
  }

  #shrink(): void {
    while (this.#bytes > this.#bytesMax && this.#slots.length > 1) {
      if (this.#hand >= this.#slots.length) this.#hand = 0;
      const slot = must(this.#slots[this.#hand]);
      if (slot.wasUsed && slot.pages.get(slot.offset) === slot) {
        slot.wasUsed = false;
        this.#hand++;
      } else {
        this.#evict(slot);
      }
    }
  }

  #evict(slot: Slot): void {
    if (slot.pages.get(slot.offset) === slot) slot.pages.delete(slot.offset);
    this.#bytes -= slot.page.bytes.length + overheadBytes;
    const last = must(this.#slots.pop());
    // Move the newest page into the evicted page's slot, and advance the CLOCK hand so that it is
    // not evicted next.
    if (last !== slot) this.#slots[this.#hand++] = last;
  }
}
