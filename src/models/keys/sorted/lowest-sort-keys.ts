/**
 * Caches the lowest sort keys (score + member) of a sorted set in its header. Opening a range costs
 * more than all the rest of ZPOPMIN, so each scan reads ahead for the following pops.
 *
 *   for each sort key: length u16, its bytes
 *
 * Invariant: the cached keys are exactly the set's lowest ones, with no gaps. Long members never
 * fit into the cache, so their ties (sorted-set.ts) do not matter here.
 */
import { decodeLatin1 } from "../../../base/buffer-view.ts";
import type { Key } from "../../../base/key.ts";

/** The maximum size of the cache. It is small because every change of the set rewrites it. */
const BYTES_MAX = 420;
const LENGTH_BYTES = 2;

const noBytes = Buffer.alloc(0);

export class LowestSortKeyCache {
  #bytes: Buffer = noBytes;
  #start = 0;

  /** Uses `bytes` from `start` onward as the cache's contents. The buffer is never modified. */
  load(bytes: Buffer, start: number): void {
    this.#bytes = bytes;
    this.#start = start;
  }

  get byteLength(): number {
    return this.#bytes.length - this.#start;
  }

  /** Whether the cache has at most one entry. */
  get isNearlyEmpty(): boolean {
    return this.byteLength === 0 || this.#after(this.#start) === this.#bytes.length;
  }

  get lowest(): Key | undefined {
    return this.byteLength === 0 ? undefined : this.#sortKeyAt(this.#start);
  }

  all(): Key[] {
    const sortKeys: Key[] = [];
    for (let at = this.#start; at < this.#bytes.length; at = this.#after(at)) {
      sortKeys.push(this.#sortKeyAt(at));
    }
    return sortKeys;
  }

  copyTo(target: Buffer, at: number): void {
    if (this.byteLength > 0) target.set(this.#bytes.subarray(this.#start), at);
  }

  /**
   * Refills the cache with as many of the given sort keys as fit. Returns the first that did not
   * fit.
   */
  fill(sortKeys: Iterable<Key>): Key | undefined {
    const bytes = Buffer.allocUnsafe(BYTES_MAX);
    let end = 0;
    let left: Key | undefined;
    for (const sortKey of sortKeys) {
      if (end + LENGTH_BYTES + sortKey.length > BYTES_MAX) {
        left = sortKey;
        break;
      }
      end = bytes.writeUInt16LE(sortKey.length, end);
      for (let at = 0; at < sortKey.length; at++) bytes[end++] = sortKey.charCodeAt(at);
    }
    this.load(bytes.subarray(0, end), 0);
    return left;
  }

  added(sortKey: Key): void {
    if (this.#covers(sortKey)) this.fill([...this.all(), sortKey].sort());
    // Drop one entry on each insert, so that a set which is no longer popped soon has an empty
    // cache.
    else if (this.byteLength > 0) this.#bytes = this.#bytes.subarray(0, this.#last());
  }

  removed(sortKey: Key): void {
    if (sortKey === this.lowest) this.#start = this.#after(this.#start);
    else if (this.#covers(sortKey)) this.fill(this.all().filter((other) => other !== sortKey));
  }

  #covers(sortKey: Key): boolean {
    return this.byteLength > 0 && sortKey <= this.#sortKeyAt(this.#last());
  }

  #last(): number {
    let last = this.#start;
    while (this.#after(last) < this.#bytes.length) last = this.#after(last);
    return last;
  }

  #sortKeyAt(at: number): Key {
    return decodeLatin1(this.#bytes, at + LENGTH_BYTES, this.#after(at));
  }

  #after(at: number): number {
    return at + LENGTH_BYTES + this.#bytes.readUInt16LE(at);
  }
}
