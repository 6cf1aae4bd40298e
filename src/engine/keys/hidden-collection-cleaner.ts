/** Removes the hidden collections of sliced writes that failed, or that a crash interrupted. */
import type { Key } from "../../base/key.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";
import {
  hiddenCollectionPrefixes,
  removeHiddenCollection,
} from "../../models/keys/hidden-collections.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";

const RETRY_MS = 1000;

export class HiddenCollectionCleaner {
  readonly #shard: Shard;
  readonly #clock: Clock;
  /** The prefixes of the collections that running writes are building. */
  readonly #inUse = new Set<Key>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
    const check = (view: ReadView): void => {
      if (hiddenCollectionPrefixes(view).length > 0) this.#removeLater();
    };
    check(shard.tip);
    shard.attach({ rebuild: check });
  }

  keep(prefix: Key): void {
    this.#inUse.add(prefix);
  }

  /** Removes the collection, unless it has become a key. */
  release(prefix: Key): void {
    this.#inUse.delete(prefix);
    this.#removeUnused();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #removeUnused(): void {
    if (this.#isClosed) return;
    const isDone = tryOrUndefined(() => {
      return this.#shard.run((tx) => {
        for (const prefix of hiddenCollectionPrefixes(tx)) {
          if (!this.#inUse.has(prefix)) removeHiddenCollection(tx, prefix);
        }
        return true;
      });
    });
    if (isDone === undefined) this.#removeLater();
  }

  #removeLater(): void {
    if (this.#isClosed) return;
    this.#timer ??= this.#clock.after(RETRY_MS, () => {
      this.#timer = undefined;
      this.#removeUnused();
    });
  }
}
