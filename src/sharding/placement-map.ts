/**
 * Answers for all models and protocols which shard has an operation's data. It reads this
 * process's copies of the catalogs, which one feed keeps current. An outdated answer is safe,
 * because a shard refuses calls on data that it does not own.
 */
import { hashSlotOfLatin1 } from "../base/crc16.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import type { OperationOwner } from "../engine/operations/operation.ts";
import type { BucketCatalog } from "../models/documents/catalog.ts";
import { placementOf } from "../models/documents/placement.ts";
import type { BucketShardLayout } from "../models/documents/placement.ts";
import { decodeUnverifiedTopicPartition } from "../models/events/groups/delivery-id.ts";
import type { LocalShardServices } from "./links/local-shard.ts";
import type { LoadBalancer } from "./placement/load-balancer.ts";
import type { TopicLocationDirectory } from "./topics/routing/topic-location-directory.ts";
import { shardsOfTopic } from "./topics/routing/topic-location.ts";

interface PlacementMapDependencies extends LocalShardServices {
  readonly buckets: BucketCatalog;
  readonly topics: TopicLocationDirectory;
  readonly loadBalancer: LoadBalancer;
}

export interface Route {
  /** The shard that has all of the data. If there is none, the meta shard runs the operation. */
  readonly shard: number;
  /** The shards of the data, or undefined if only the meta shard can know them. */
  readonly layout: BucketShardLayout | undefined;
}

export class PlacementMap {
  readonly #deps: PlacementMapDependencies;

  constructor(deps: PlacementMapDependencies) {
    this.#deps = deps;
  }

  /** Grows with every change of a catalog. It is not comparable between processes. */
  get version(): number {
    return this.#deps.feed.version;
  }

  /** `namespace` is a path or an id. `name` is the key, bucket, topic or delivery id. */
  route(
    row: { readonly owner?: OperationOwner | undefined } | undefined,
    namespace: string | number | undefined,
    name: string,
  ): Route {
    const layout = row?.owner && this.#layoutOf(row.owner, namespace, name);
    const [first = META_SHARD, other] = layout?.shards ?? [];
    return { shard: other === undefined ? first : META_SHARD, layout };
  }

  #layoutOf(
    kind: OperationOwner,
    namespace: string | number | undefined,
    name: string,
  ): Route["layout"] {
    const { namespaces, shard, routes, links, buckets, topics, loadBalancer } = this.#deps;
    if (kind === "key") return { shards: [routes.map.ownerOf(hashSlotOfLatin1(name))] };
    if (kind === "delivery") {
      const { topicId = 0, partition = 0 } = decodeUnverifiedTopicPartition(name) ?? {};
      return { shards: shardsOfTopic(topics.byId(topicId), partition) };
    }
    const id = typeof namespace === "string" ? namespaces.findNewest(namespace)?.id : namespace;
    if (id === undefined) return undefined;
    switch (kind) {
      case "namespace":
        return { shards: [loadBalancer.homeOf(id)] };
      case "map":
        return { shards: [routes.map.ownerOfMap(id)] };
      case "bucket": {
        const bucket = buckets.find(shard.tip, id, name);
        return bucket && placementOf(bucket);
      }
      case "topic": {
        const topic = topics.find(id, name);
        if (!topic || !links.shardSupports(META_SHARD, "topicRouting")) return undefined;
        return { shards: topic.homes ?? shardsOfTopic(topic) };
      }
    }
  }
}
