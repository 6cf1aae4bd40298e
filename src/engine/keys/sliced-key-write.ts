/** What a write on keys that may take several time slices consists of. */
import type { Key } from "../../base/key.ts";
import type { Steps } from "../../base/steps.ts";
import type { SteppedTransaction } from "../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Transaction } from "../../shard/transaction.ts";

export interface SlicedKeyWrite<T> {
  /** All keys that the write reads or changes. */
  readonly keys: Iterable<Key> & { readonly length: number };
  /** Whether the write also uses keys that are not known in advance. It then needs a transaction. */
  readonly usesOtherKeys?: boolean;
  /**
   * Whether the write only removes elements of its single key. If its deletions do not fit into one
   * operation, it then runs on a copy of the key (remove-on-copy.ts).
   */
  readonly isRemoval?: boolean | undefined;
  /** Whether later reads by the library wait for the write too, for a caller without a gate. */
  readonly delaysReads?: boolean;
  /** Returns a second keyspace in which the write uses the same names. */
  readonly alsoIn?: () => KeyOperationContext;
  /** Starts the write. It may be called again, so it must have no other effects. */
  steps(tx: SteppedTransaction, keys: KeyOperationContext): Steps<T>;
}

/** The client on whose behalf a sliced write runs. */
export interface SlicedWriteCaller {
  /** Whether the client was blocked on the keys. It is then served before the commands that wait. */
  readonly wasBlocked?: boolean;
  /** Returns the context for an operation that starts now. Throws if the write must end. */
  keys(): KeyOperationContext;
  write<T>(operation: (tx: Transaction) => T): T;
  /** Returns a promise if the client must not write now. */
  room(): Promise<void> | undefined;
}

/** With several shards, keeps a write's keys on this shard until leave(). */
export interface SlicedWriteRoute {
  /** Calls `run` once no cross-shard transaction holds the keys with these header rows. */
  whenUnlocked<T>(names: readonly Key[], run: () => T): T | Promise<T>;
  leave(): void;
}
