/**
 * A replica is a node's copy of a shard's rows, together with its position in the log. On a single
 * node it lives as long as the Shard. In a cluster it stays open while the node changes between
 * follower and leader:
 *
 *   openReplica() ──> Follower applies records ──> Shard writes records ──> Follower ...
 */
import type { LogIndex } from "../base/ids.ts";
import type { BaseTree } from "../store/base-tree.ts";
import { Store } from "../store/store.ts";
import type { StoreSavepoint } from "../store/store.ts";
import { MemtableFreezePolicy } from "./freeze-policy.ts";

export interface Replica {
  readonly base: BaseTree;
  readonly store: Store;
  readonly freezeRule: MemtableFreezePolicy;
  /** The index of the newest record in the store. A Shard updates it only when it closes. */
  index: LogIndex;
  /**
   * The state as of `index`, while the next record is being applied in slices. A follower's server
   * reads this state, also while it finishes its requests during a takeover.
   */
  beforeRecord?: StoreSavepoint | undefined;
}

/**
 * Opens a replica with the contents of the base tree. Later records must be replayed from the log.
 */
export function openReplica(base: BaseTree, memtableBytesMax: number): Replica {
  return {
    base,
    store: new Store(base),
    freezeRule: new MemtableFreezePolicy(memtableBytesMax),
    index: base.appliedIndex,
  };
}
