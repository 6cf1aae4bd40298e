/**
 * The documents that the long search of a single-document write has found, best first. The write
 * changes the first one that still matches.
 *
 * Faster writers can take the first match during every search. So a write that keeps losing asks
 * for more and more candidates, until the others cannot take them all. Nobody has to wait for it.
 */
import type { Key } from "../../base/key.ts";
import { documentIdKey } from "../../models/documents/bucket-writer.ts";
import type { SortOrder } from "../../mql/sort-order.ts";
import type { ItemConsumer } from "./time-sliced-reader.ts";

/** After this many losses, a write accepts a document that has moved back, so that it cannot starve. */
const ORDERED_LOSSES_MAX = 5;
const GROWTH_FACTOR = 64;
const CANDIDATES_MAX = GROWTH_FACTOR ** 4;
/** The limits on the candidates that are in memory at a time. */
const BATCH_DOCUMENTS = 500;
const BATCH_BYTES = 1024 * 1024;

/** Returns the number of candidates to find for each wanted document, after `count` were too few. */
export function moreCandidates(count: number): number {
  return Math.min(count * GROWTH_FACTOR, CANDIDATES_MAX);
}

export class FirstMatchCandidates {
  /** The number of documents that the current search returns at most. */
  limit = 1;
  /** Whether a document that has moved back precedes the remaining candidates. */
  isOutOfOrder = false;
  #losses = 0;
  /** The candidates of the current batch, as the search has read them. */
  readonly #batch = new Map<Key, Buffer>();
  /** The first in sort order of the candidates that have moved back. */
  #firstMoved: Buffer | undefined;

  beginSearch(losses: number): void {
    // One loss is normal among equally slow writers, which then take turns.
    if (losses > 1 && !this.isOutOfOrder) this.limit = moreCandidates(this.limit);
    this.#losses = losses;
    this.isOutOfOrder = false;
    this.#firstMoved = undefined;
  }

  /** Returns a consumer that reads the next batch, and adds the keys of its ids to `keys`. */
  nextBatch(keys: Key[]): ItemConsumer<Buffer> {
    let bytes = 0;
    const clear = (): void => {
      this.#batch.clear();
      keys.length = 0;
      bytes = 0;
    };
    const take: ItemConsumer<Buffer>["take"] = (document) => {
      const key = documentIdKey(document);
      keys.push(key);
      this.#batch.set(key, document);
      bytes += document.length;
      if (keys.length === this.limit) return "end";
      return keys.length < BATCH_DOCUMENTS && bytes < BATCH_BYTES ? "more" : "pause";
    };
    clear();
    return { take, clear };
  }

  /** Whether the current version of a candidate that still matches may be the first in `order`. */
  mayBeFirst(document: Buffer, order: SortOrder | undefined): boolean {
    if (order === undefined || this.#losses >= ORDERED_LOSSES_MAX) return true;
    const isBehind = (other: Buffer | undefined): boolean => {
      if (other === undefined || other.equals(document)) return false;
      return order.compare(order.keyOf(document), order.keyOf(other)) > 0;
    };
    if (isBehind(this.#batch.get(documentIdKey(document)))) {
      if (!isBehind(this.#firstMoved)) this.#firstMoved = document;
      return false;
    }
    this.isOutOfOrder ||= isBehind(this.#firstMoved);
    return !this.isOutOfOrder;
  }
}
