/**
 * Stores the elements of a large key that are sent ahead of the transaction that moves or renames
 * the key. They are invisible, because the key is locked and no header refers to them. A marker row
 * makes sure that they are deleted if the header never arrives. Its value is the prefix of the
 * element rows; earlier releases, which had only hashes, left it empty.
 */
import { keyAfterPrefix, encodeKeyBytes, keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { fieldRowPrefix, headerRowPrefix } from "../../models/keys/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { ArrivingElements } from "../transactions/branch-messages.ts";
import type { TransactionBranch } from "../transactions/branch.ts";
import { transactionAbortedError, withoutQuotas } from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { partlyMigratedKeyPrefix, rowsWithPrefix } from "../../engine/layout/rows.ts";

export class MovingKeyElementStager {
  readonly #own: LocalShardServices;
  /** The prefix of the elements that each transaction branch (branch.ts) is receiving. */
  readonly #begun = new WeakMap<TransactionBranch, Key>();

  /**
   * Removes the elements of partly moved keys whose header row never arrived. Prepared transactions
   * must have retaken their locks first, so that the removal waits for any that may still write the
   * header.
   */
  constructor(own: LocalShardServices) {
    this.#own = own;
    for (const [name] of rowsWithPrefix(own.shard.tip, partlyMigratedKeyPrefix))
      this.#removeIfLeft(name);
  }

  /**
   * Stores element rows, and resolves when they are durable. `name` is the key of the header row.
   */
  async add(
    branch: TransactionBranch,
    { name, rows, prefix = fieldsOf(name), replaces = false }: ArrivingElements,
  ): Promise<void> {
    const { shard } = this.#own;
    await shard.backpressure();
    const store = (tx: Transaction): void => {
      if (!replaces && tx.get(name) !== undefined)
        throw transactionAbortedError("the key has arrived already");
      tx.put(partlyMigratedKeyPrefix + name, keyToBytes(prefix));
      for (const [tail, value] of rows) tx.put(prefix + tail, value);
      // A full disk accepts a rename of any size as long as its reserve has room.
      if (replaces) tx.consume(tx.writtenBytes ?? 0);
    };
    branch.whileLocked(() => withoutQuotas(shard, () => shard.run(store)));
    if (this.#begun.get(branch) !== prefix) this.#removeIfLeft(name);
    this.#begun.set(branch, prefix);
    await shard.tipDurable();
  }

  /**
   * Deletes the row that marks the key as partly moved. Must be called in the transaction that
   * stores the key's header.
   */
  end(tx: Transaction, name: Key): void {
    tx.delete(partlyMigratedKeyPrefix + name);
  }

  /**
   * Queues for the key's lock, directly after its current holder, and then deletes the key's
   * elements if it is still marked as partly moved.
   */
  #removeIfLeft(name: Key): void {
    const { shard, locks } = this.#own;
    // Commands overtake a lock from take(). The key that one creates would then lose its elements.
    const lock = locks.takeForCommand({ names: [name], isWrite: true });
    const remove = (tx: Transaction): void => {
      const mark = tx.get(partlyMigratedKeyPrefix + name);
      if (mark === undefined) return;
      const prefix = keyFromBytes(mark) || fieldsOf(name);
      tx.delete(partlyMigratedKeyPrefix + name);
      tx.deleteRange(prefix, keyAfterPrefix(prefix));
    };
    const removed = this.#own.tasks.retryUntilDone(
      "Removing an incomplete copy of a key",
      async () => {
        await lock.granted;
        locks.asHolder(lock, () => shard.run(remove));
        await shard.tipDurable();
      },
    );
    void removed.then(() => lock.release());
  }
}

/** Returns the prefixes of the element rows whose headers have not arrived yet. */
export function stagedElementPrefixes(view: ReadView): Key[] {
  return Array.from(
    view.range(partlyMigratedKeyPrefix, keyAfterPrefix(partlyMigratedKeyPrefix)),
    ([row, mark]) => {
      return keyFromBytes(mark) || fieldsOf(row.slice(partlyMigratedKeyPrefix.length));
    },
  );
}

function fieldsOf(name: Key): Key {
  const keyAt = headerRowPrefix.length + 4;
  return (
    fieldRowPrefix + name.slice(headerRowPrefix.length, keyAt) + encodeKeyBytes(name.slice(keyAt))
  );
}
