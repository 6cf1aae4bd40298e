/** Reference-counted snapshots, which the readers of a follower share. */
import type { Key } from "../base/key.ts";
import type { RangeScanOptions, ReadView, Row, Snapshot } from "../store/base-tree.ts";

export class SharedSnapshot implements ReadView {
  readonly #snapshot: Snapshot;
  #holders = 1;

  constructor(snapshot: Snapshot) {
    this.#snapshot = snapshot;
  }

  get(key: Key): Uint8Array | undefined {
    return this.#snapshot.get(key);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return this.#snapshot.range(start, end, options);
  }

  release(): void {
    if (--this.#holders === 0) this.#snapshot.release();
  }

  /** Adds a holder, which must call release() once. */
  retain(): this {
    this.#holders++;
    return this;
  }

  /** Works like retain(), for a holder that may call release() repeatedly. */
  share(): Snapshot {
    this.#holders++;
    let isHeld = true;
    return {
      get: (key) => this.get(key),
      range: (start, end, options) => this.range(start, end, options),
      release: () => {
        if (isHeld) this.release();
        isHeld = false;
      },
    };
  }
}

/** Reads the rows that `isOld` selects from `previous`, and all others from `next`. */
export function mixSnapshots(
  previous: SharedSnapshot,
  next: SharedSnapshot,
  isOld: (key: Key) => boolean,
): SharedSnapshot {
  const held = [previous.retain(), next.retain()];
  const sourceOf = (key: Key): ReadView => (isOld(key) ? previous : next);
  return new SharedSnapshot({
    get: (key) => sourceOf(key).get(key),
    range: (start, end, options) => sourceOf(start).range(start, end, options),
    release: () => held.forEach((snapshot) => snapshot.release()),
  });
}
