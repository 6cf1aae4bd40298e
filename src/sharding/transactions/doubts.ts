/**
 * A snapshot lacks what is prepared on its shard. That may be committed, and seen on the shard that
 * has decided. So a transaction that has read such rows must not commit as if it were alone, even
 * if it has used no other shard.
 */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Footprint } from "../../shard/turns.ts";
import type { OwnShard } from "../links/own-shard.ts";
import { conflicts } from "./held-rows.ts";
import type { LockRequest } from "./key-locks.ts";
import { footprintOf } from "./lock-names.ts";
import type { Prepared } from "./prepared.ts";

/** Made before the snapshot is taken. */
export class Doubts {
  readonly #prepared: Prepared;
  readonly #locks: readonly LockRequest[];
  readonly #held: readonly Footprint[];
  readonly #preparedCount: number;
  readonly #index: number;

  constructor({ shard, held }: Pick<OwnShard, "shard" | "held">, prepared: Prepared) {
    this.#held = held.footprints;
    this.#prepared = prepared;
    this.#locks = prepared.writeLocks;
    this.#preparedCount = prepared.count;
    this.#index = shard.lastIndex;
  }

  /** Whether it may have read what was prepared. */
  concern(transaction: InteractiveTransaction, rows: Footprint): boolean {
    // One that has waited for its turn, or is long, has a newer snapshot than these locks.
    const hasMovedOn = transaction.readVersion > this.#index;
    if (hasMovedOn && this.#prepared.count > this.#preparedCount) return true;
    if (this.#held.some((each) => conflicts(each, rows))) return true;
    if (this.#locks.length === 0) return false;
    const { names } = footprintOf(transaction);
    if (names === undefined) return true;
    const read = new Set(names);
    return this.#locks.some((lock) => lock.names?.some((name) => read.has(name)) ?? read.size > 0);
  }
}
