/**
 * The elements of a large key that come ahead of the transaction that moves it. Nobody sees them:
 * the key is locked and has no header. A row marks them, so that they go if the header never comes.
 * It has the prefix of their rows; earlier releases left it empty, and had only hashes.
 */
import { keyAfterPrefix, keyBytes, keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { FieldRow } from "../../models/keys/key-copies.ts";
import { fieldKind, headerKind } from "../../models/keys/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { Branch } from "../transactions/branch.ts";
import { voided, withoutQuotas } from "../links/own-shard.ts";
import type { OwnShard } from "../links/own-shard.ts";
import { arrivingKind, rowsOf } from "../../engine/layout/rows.ts";

interface Arriving {
  readonly name: Key;
  readonly rows: readonly FieldRow[];
  readonly prefix?: Key | undefined;
}

export class ArrivingFields {
  readonly #own: OwnShard;
  /** Keys of which something was stored for the branch. */
  readonly #begun = new WeakMap<Branch, Key>();

  /** After the locks of prepared transactions were taken: one of them may have the header. */
  constructor(own: OwnShard) {
    this.#own = own;
    for (const [name] of rowsOf(own.shard.tip, arrivingKind)) this.#removeIfLeft(name);
  }

  /** `name` is the row of the header. Resolves when they are durable. */
  async add(branch: Branch, { name, rows, prefix = fieldsOf(name) }: Arriving): Promise<void> {
    const { shard } = this.#own;
    await shard.room();
    const store = (tx: Transaction): void => {
      if (tx.get(name) !== undefined) throw voided("the key has arrived already");
      tx.put(arrivingKind + name, keyToBytes(prefix));
      for (const [tail, value] of rows) tx.put(prefix + tail, value);
    };
    branch.whileLocked(() => withoutQuotas(shard, () => shard.run(store)));
    if (this.#begun.get(branch) !== name) this.#removeIfLeft(name);
    this.#begun.set(branch, name);
    await shard.tipDurable();
  }

  /** In the transaction that stores the header. */
  end(tx: Transaction, name: Key): void {
    tx.delete(arrivingKind + name);
  }

  /** Behind who holds the key now, and before anybody else gets it. */
  #removeIfLeft(name: Key): void {
    const { shard, locks } = this.#own;
    const lock = locks.take({ names: [name], isWrite: true });
    const remove = (tx: Transaction): void => {
      const mark = tx.get(arrivingKind + name);
      if (mark === undefined) return;
      const prefix = keyFromBytes(mark) || fieldsOf(name);
      tx.delete(arrivingKind + name);
      tx.deleteRange(prefix, keyAfterPrefix(prefix));
    };
    const removed = this.#own.tasks.retryUntilDone(
      "Removing an incomplete copy of a key",
      async () => {
        await lock.granted;
        locks.as(lock, () => shard.run(remove));
        await shard.tipDurable();
      },
    );
    void removed.then(() => lock.release());
  }
}

/** Of the rows that are waiting for their headers. */
export function arrivingPrefixes(view: ReadView): Key[] {
  return Array.from(view.range(arrivingKind, keyAfterPrefix(arrivingKind)), ([row, mark]) => {
    return keyFromBytes(mark) || fieldsOf(row.slice(arrivingKind.length));
  });
}

function fieldsOf(name: Key): Key {
  const keyAt = headerKind.length + 4;
  return fieldKind + name.slice(headerKind.length, keyAt) + keyBytes(name.slice(keyAt));
}
