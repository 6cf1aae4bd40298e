/**
 * Lists on every shard the buckets in which release 0.2.0 keeps workflow runs. Each start of a run
 * reads such a bucket, which usually does not exist. Only the meta shard could otherwise know that,
 * because it does not copy the definitions of its own buckets.
 */
import type { Key } from "../../base/key.ts";
import {
  bucketDefinitionKey,
  namespaceIdOfDefinitionKey,
  parseBucketDefinitionKey,
} from "../../models/documents/rows.ts";
import { isWorkflowTopic } from "../../engine/operations/run-operations.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import type { CatalogCopy } from "../links/catalog-copy.ts";

/** Whether each bucket exists, by the key of its definition. */
export type WorkflowBucketChanges = Map<Key, boolean>;

interface Messages {
  all(keys: readonly Key[]): void;
  changed(changes: WorkflowBucketChanges): void;
}

export function isWorkflowBucketKey(key: Key): boolean {
  return isWorkflowTopic(parseBucketDefinitionKey(key).name);
}

export class WorkflowBucketList {
  readonly #own: LocalShardServices;
  readonly #copy: CatalogCopy<Messages>;
  #keys = new Set<Key>();

  constructor(own: LocalShardServices) {
    this.#own = own;
    this.#copy = own.feed.add<Messages>({
      name: "workflow buckets",
      capability: "directCalls",
      snapshot: () => [["all", [...this.#keys]]],
      apply: {
        all: (keys) => void (this.#keys = new Set(keys)),
        changed: (changes) => this.#apply(changes),
      },
    });
  }

  /** Adds a bucket that the meta shard finds while it starts. */
  addStored(key: Key): void {
    this.#keys.add(key);
  }

  /** Returns true only if the bucket is named after a workflow, and certainly does not exist. */
  lacks(namespaceId: number, name: string): boolean {
    if (!isWorkflowTopic(name) || !this.#copy.isUsable) return false;
    return !this.#keys.has(bucketDefinitionKey(namespaceId, name));
  }

  /** Returns the changes that delete the listed buckets of a namespace. */
  deletionsIn(namespaceId: number): WorkflowBucketChanges {
    const keys = [...this.#keys].filter((key) => namespaceIdOfDefinitionKey(key) === namespaceId);
    return new Map(keys.map((key) => [key, false]));
  }

  send(changes: WorkflowBucketChanges): Promise<void> {
    this.#apply(changes);
    const holders = [...changes.values()].includes(true) ? this.#own.routes.map.shards : [];
    return this.#copy.publish(["changed", changes], { holders });
  }

  #apply(changes: WorkflowBucketChanges): void {
    for (const [key, exists] of changes) {
      if (exists) this.#keys.add(key);
      else this.#keys.delete(key);
    }
  }
}
