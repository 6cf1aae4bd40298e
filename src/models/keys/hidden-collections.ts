/**
 * A write that takes several operations builds its result under a collection id that no header has
 * yet. Nobody can read such a *hidden collection*. A marker row (rows.ts) names it until the last
 * operation stores the header, so that its rows are removed if that never happens.
 */
import { keyAfterPrefix } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { elementRowPrefix, hiddenMarkerPrefix } from "./rows.ts";

/**
 * The transaction of a model function that runs in steps. If it has hide(), each step may be an
 * operation of its own, while the keys stay unchanged. The function should then write nothing but its
 * hidden collection until its last step, in which it must store or delete that collection. If it
 * writes anything else earlier, it is started again in an interactive transaction.
 */
export interface SteppedTransaction extends Transaction {
  /** Declares the prefix of the hidden collection. It may be called once. */
  readonly hide?: ((prefix: Key) => void) | undefined;
  /**
   * Makes get() return `header` for the row `name` until that row is written, and removes hide().
   * See remove-on-copy.ts.
   */
  substituteHeader?(name: Key, header: Uint8Array): void;
  /** Runs writes that change nothing for a reader, such as the removal of an expired key. */
  unnoticed?(run: () => void): void;
  /** Whether a hash may be stored under an id, which nodes of earlier releases cannot read. */
  readonly allowsHashIds?: boolean;
}

/**
 * Runs the steps that copy the elements which a removal leaves. The copy counts as consuming, because
 * a quota, a cache or a full disk would otherwise refuse it before the old rows are deleted.
 */
export function copyRemainder<T>(tx: Transaction, steps: Steps<T>): Steps<T> {
  return wrapEachStep(steps, (step) => {
    const before = tx.writtenBytes ?? 0;
    const result = step();
    const bytes = (tx.writtenBytes ?? 0) - before;
    tx.consume(bytes);
    tx.exempt(bytes);
    return result;
  });
}

export function hiddenCollectionMarker(prefix: Key): Key {
  return hiddenMarkerPrefix + prefix.slice(elementRowPrefix.length);
}

/** Returns the row prefixes of all hidden collections. */
export function hiddenCollectionPrefixes(view: ReadView): Key[] {
  const markers = view.range(hiddenMarkerPrefix, keyAfterPrefix(hiddenMarkerPrefix));
  return Array.from(markers, ([row]) => elementRowPrefix + row.slice(hiddenMarkerPrefix.length));
}

/** Does nothing without the marker, because the rows then belong to a key or are gone. */
export function removeHiddenCollection(tx: Transaction, prefix: Key): void {
  const marker = hiddenCollectionMarker(prefix);
  if (tx.get(marker) === undefined) return;
  tx.deleteRange(prefix, keyAfterPrefix(prefix));
  tx.delete(marker);
}
