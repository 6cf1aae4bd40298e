/**
 * A copy of the first few places of a sorted set, in its header. Opening a range costs more than
 * all the rest of ZPOPMIN, so a pop reads ahead for the next ones.
 *
 *   for each place: length u16, its bytes
 *
 * Invariant: the set has these places, and no other before the last of them. Places of long members
 * never fit, so their ties (sorted-set.ts) do not matter here.
 */
import { latin1Of } from "../../../base/buffer-view.ts";
import type { Key } from "../../../base/key.ts";

/** Every change of the set writes them again. */
const BYTES_MAX = 420;
const LENGTH_BYTES = 2;

const noBytes = Buffer.alloc(0);

export class FirstPlaces {
  #bytes: Buffer = noBytes;
  #start = 0;

  /** They are the rest of `bytes`, which is not changed. */
  load(bytes: Buffer, start: number): void {
    this.#bytes = bytes;
    this.#start = start;
  }

  get byteLength(): number {
    return this.#bytes.length - this.#start;
  }

  /** There is at most one. */
  get isNearlyEmpty(): boolean {
    return this.byteLength === 0 || this.#after(this.#start) === this.#bytes.length;
  }

  get lowest(): Key | undefined {
    return this.byteLength === 0 ? undefined : this.#placeAt(this.#start);
  }

  all(): Key[] {
    const places: Key[] = [];
    for (let at = this.#start; at < this.#bytes.length; at = this.#after(at)) {
      places.push(this.#placeAt(at));
    }
    return places;
  }

  copyTo(target: Buffer, at: number): void {
    if (this.byteLength > 0) target.set(this.#bytes.subarray(this.#start), at);
  }

  /** Replaces them by as many of the set's first places as fit. Returns the next one. */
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
    if (this.#reaches(place)) this.fill([...this.all(), place].sort());
    // So a set that is no longer popped soon stops paying for them.
    else if (this.byteLength > 0) this.#bytes = this.#bytes.subarray(0, this.#last());
  }

  removed(place: Key): void {
    if (place === this.lowest) this.#start = this.#after(this.#start);
    else if (this.#reaches(place)) this.fill(this.all().filter((other) => other !== place));
  }

  #reaches(place: Key): boolean {
    return this.byteLength > 0 && place <= this.#placeAt(this.#last());
  }

  #last(): number {
    let last = this.#start;
    while (this.#after(last) < this.#bytes.length) last = this.#after(last);
    return last;
  }

  #placeAt(at: number): Key {
    return latin1Of(this.#bytes, at + LENGTH_BYTES, this.#after(at));
  }

  #after(at: number): number {
    return at + LENGTH_BYTES + this.#bytes.readUInt16LE(at);
  }
}
