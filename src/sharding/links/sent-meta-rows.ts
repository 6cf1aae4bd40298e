/**
 * The meta shard's record of the rows that it has sent to the other shards. A new link gets these
 * rows and not those at the tip, because the changes of the tip's newest records are still to come.
 */
import type { Key } from "../../base/key.ts";
import { StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { isNamespaceRow } from "../../models/namespaces/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { metaPrefixes, rowsIn } from "./meta-rows.ts";
import type { MetaRowChange } from "./meta-rows.ts";

export class SentMetaRows {
  readonly namespaces = new Map<Key, Uint8Array>();
  readonly others = new Map<Key, Uint8Array>();
  readonly #collectors = new Set<Map<Key, Uint8Array | undefined>>();
  #changedWhileLoading: Set<Key> | undefined;

  has(key: Key): boolean {
    return this.#tableOf(key).has(key);
  }

  apply([key, value]: MetaRowChange): void {
    if (value === undefined) this.#tableOf(key).delete(key);
    else this.#tableOf(key).set(key, value);
    this.#changedWhileLoading?.add(key);
    if (isNamespaceRow(key)) for (const changes of this.#collectors) changes.set(key, value);
  }

  /** Adds later changes of the namespaces to `changes`, until the returned function is called. */
  collect(changes: Map<Key, Uint8Array | undefined>): () => void {
    this.#collectors.add(changes);
    return () => void this.#collectors.delete(changes);
  }

  /**
   * Reads the rows of `snapshot`, unless `isCancelled` returns true after a pause. The first step
   * must run before the next apply(), whose changes then take precedence.
   */
  *load(snapshot: ReadView, isCancelled: () => boolean): Steps<void> {
    const changed = (this.#changedWhileLoading = new Set<Key>());
    const meter = new StepMeter();
    for (const [key, value] of rowsIn(snapshot, metaPrefixes)) {
      if (!changed.has(key)) this.#tableOf(key).set(key, Buffer.from(value));
      if (!meter.add(value.length)) continue;
      yield;
      if (isCancelled()) break;
    }
    this.#changedWhileLoading = undefined;
  }

  #tableOf(key: Key): Map<Key, Uint8Array> {
    return isNamespaceRow(key) ? this.namespaces : this.others;
  }
}
