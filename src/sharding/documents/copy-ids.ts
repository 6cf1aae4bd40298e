/**
 * Supplies the ids under which moves copy buckets. Advancing the catalog's counter aborts the open
 * transactions that create a bucket, in any namespace. So ids are reserved in advance, right after
 * a creation that has had the same effect. A restart only leaves them unused.
 */
import { allocateCatalogId } from "../../models/documents/catalog.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";

const RESERVED_IDS = 1_024;

export class CopyIds {
  /** The reservation in progress. It never rejects. */
  reserving: Promise<void> | undefined;
  #next = 0;
  #end = 0;

  reserve(shard: Shard): void {
    if (this.#end - this.#next > RESERVED_IDS / 2) return;
    this.reserving ??= executeWithoutQuotas(shard, (tx) => allocateCatalogId(tx, RESERVED_IDS))
      .then((first) => {
        this.#next = first;
        this.#end = first + RESERVED_IDS;
      })
      // Without a reservation, take() uses the counter.
      .catch(() => {})
      .finally(() => (this.reserving = undefined));
  }

  /** Returns the first of `count` consecutive ids. */
  take(tx: Transaction, count: number): number {
    if (this.#next + count > this.#end) return allocateCatalogId(tx, count);
    this.#next += count;
    return this.#next - count;
  }
}
