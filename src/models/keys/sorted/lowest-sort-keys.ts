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
    const places: Key[] = [];
    for (let at = this.#start; at < this.#bytes.length; at = this.#after(at)) {
      places.push(this.#sortKeyAt(at));
    }
    return places;
  }

  copyTo(target: Buffer, at: number): void {
    if (this.byteLength > 0) target.set(this.#bytes.subarray(this.#start), at);
  }

  /**
   * Refills the cache with as many of the given sort keys as fit. Returns the first that did not
   * fit.
   */
  fill(places: Iterable<Key>): Key | undefined {
    const bytes = Buffer.allocUnsafe(BYTES_MAX);
    let end = 0;
    let left: Key | undefined;
    for (const place of places) {
      if (end + LENGTH_BYTES + place.length > BYTES_MAX) {
        left = place;
        break;
      }
      end = bytes.writeUInt16LE(place.length, end);
      for (let at = 0; at < place.length; at++) bytes[end++] = place.charCodeAt(at);
    }
    this.load(bytes.subarray(0, end), 0);
    return left;
  }

  added(place: Key): void {
    if (this.#covers(place)) this.fill([...this.all(), place].sort());
    // Drop one entry on each insert, so that a set which is no longer popped soon has an empty
    // cache.
    else if (this.byteLength > 0) this.#bytes = this.#bytes.subarray(0, this.#last());
  }

  removed(place: Key): void {
    if (place === this.lowest) this.#start = this.#after(this.#start);
    else if (this.#covers(place)) this.fill(this.all().filter((other) => other !== place));
  }

  #covers(place: Key): boolean {
    return this.byteLength > 0 && place <= this.#sortKeyAt(this.#last());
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
