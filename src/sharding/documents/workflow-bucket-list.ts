/**
 * Lists on every shard the buckets in which release 0.2.0 keeps workflow runs. Each start of a run
 * reads such a bucket, which usually does not exist. Only the meta shard could otherwise know that,
 * because it does not copy the definitions of its own buckets.
 */
import type { Key } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { bucketDefinitionKey, parseBucketDefinitionKey } from "../../models/documents/rows.ts";
import { isWorkflowTopic } from "../../engine/operations/run-operations.ts";
import type { LocalShardServices } from "../links/local-shard.ts";

/** Whether each bucket exists, by the key of its definition. */
export type WorkflowBucketChanges = Map<Key, boolean>;

interface Calls {
  all(keys: readonly Key[]): void;
  changed(changes: WorkflowBucketChanges): void;
}

export function isWorkflowBucketKey(key: Key): boolean {
  return isWorkflowTopic(parseBucketDefinitionKey(key).name);
}

export class WorkflowBucketList {
  readonly #own: LocalShardServices;
  readonly #service: ShardRpcClient<Calls>;
  /** Undefined until the meta shard has sent the list over the latest link. */
  #keys: Set<Key> | undefined;

  constructor(own: LocalShardServices) {
    this.#own = own;
    this.#service = own.links.offer<Calls>("workflow buckets", {
      all: (_from, keys) => void (this.#keys = new Set(keys)),
      changed: (_from, changes) => this.#apply(changes),
    });
    own.links.onUp((other) => void (other === META_SHARD && (this.#keys = undefined)));
  }

  /** Starts to send the list. Runs on the meta shard. */
  lead(stored: readonly Key[]): void {
    const { links } = this.#own;
    const keys = (this.#keys = new Set(stored));
    links.onUp((other) => {
      if (links.shardSupports(other, "directCalls")) this.#service.notify(other, "all", [...keys]);
    });
  }

  /** Returns true only if the bucket is named after a workflow, and certainly does not exist. */
  lacks(namespaceId: number, name: string): boolean {
    const { links, feed } = this.#own;
    if (links.linkToken(META_SHARD) === undefined && !feed.isOnLease) return false;
    return (
      isWorkflowTopic(name) && this.#keys?.has(bucketDefinitionKey(namespaceId, name)) === false
    );
  }

  send(changes: WorkflowBucketChanges): Promise<void> {
    const { links, feed, routes } = this.#own;
    this.#apply(changes);
    const send = async (other: number): Promise<void> => {
      if (links.shardSupports(other, "directCalls"))
        await this.#service.call(other, "changed", changes);
    };
    return feed.publish(send, [...changes.values()].includes(true) ? routes.map.shards : []);
  }

  #apply(changes: WorkflowBucketChanges): void {
    for (const [key, exists] of changes) {
      if (exists) this.#keys?.add(key);
      else this.#keys?.delete(key);
    }
  }
}
