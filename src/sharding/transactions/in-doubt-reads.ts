/**
 * Detects in-doubt reads. A snapshot lacks the writes of transactions that are prepared on its
 * shard, although they may already be committed and visible on their commit-point shard. So a
 * transaction that has read such rows must be validated at commit, even if it has used no other
 * shard.
 */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { ReadWriteSet } from "../../shard/retry-priorities.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { readWriteSetsConflict } from "../locks/row-locks.ts";
import type { KeyLockRequest } from "../locks/key-locks.ts";
import { requiredKeyLocksOf } from "../locks/lock-names.ts";
import type { PreparedTransactionStore } from "./prepared.ts";

/**
 * Records which rows are locked by prepared transactions, to tell later whether a snapshot may have
 * missed their writes. It must be created before the snapshot is taken.
 */
export class InDoubtReadDetector {
  readonly #prepared: PreparedTransactionStore;
  readonly #locks: readonly KeyLockRequest[];
  readonly #held: readonly ReadWriteSet[];
  readonly #preparedCount: number;
  readonly #index: number;

  constructor(
    { shard, held }: Pick<LocalShardServices, "shard" | "held">,
    prepared: PreparedTransactionStore,
  ) {
    this.#held = held.footprints;
    this.#prepared = prepared;
    this.#locks = prepared.writeLocks;
    this.#preparedCount = prepared.count;
    this.#index = shard.lastIndex;
  }

  /** Returns whether the transaction may have read rows that a prepared transaction writes. */
  affect(transaction: InteractiveTransaction, rows: ReadWriteSet): boolean {
    // Return true conservatively if its snapshot was renewed and more transactions were
    // prepared since the constructor ran, because their locks were not recorded. A snapshot is
    // renewed if the transaction waits for its turn as a retry, or runs long.
    const hasMovedOn = transaction.readVersion > this.#index;
    if (hasMovedOn && this.#prepared.count > this.#preparedCount) return true;
    if (this.#held.some((each) => readWriteSetsConflict(each, rows))) return true;
    if (this.#locks.length === 0) return false;
    const { names } = requiredKeyLocksOf(transaction);
    if (names === undefined) return true;
    const read = new Set(names);
    return this.#locks.some((lock) => lock.names?.some((name) => read.has(name)) ?? read.size > 0);
  }
}
