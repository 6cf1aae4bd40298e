/**
 * Reports to clients which shards have their data, so that they can connect directly. An outdated
 * reply only costs a forwarded call.
 */
import { tryOrUndefined } from "../base/or-undefined.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import type { DocumentService } from "../engine/documents/document-service.ts";
import { isWorkflowTopic } from "../engine/operations/run-operations.ts";
import { NO_OWNING_SHARD } from "../engine/parts/shard-locations.ts";
import type {
  DividedBucketLayout,
  ShardLookupTarget,
  ShardLocator,
  ShardProcessEndpoint,
} from "../engine/parts/shard-locations.ts";
import { placementOf } from "../models/documents/placement.ts";
import type { LocalShardServices } from "./links/local-shard.ts";
import { shardOfPartition } from "./topics/routing/topic-location.ts";
import type { ShardedTopicService } from "./topics/sharded-topics.ts";
import type { LoadBalancer } from "./placement/load-balancer.ts";

export interface LocatorDependencies
  extends LocalShardServices, Pick<ShardLocator, "checkCurrent"> {
  readonly self: ShardProcessEndpoint;
  readonly documents: DocumentService;
  readonly loadBalancer: LoadBalancer;
  readonly topics: ShardedTopicService;
}

export function createShardLocator(deps: LocatorDependencies): ShardLocator {
  const { links, routes, self, checkCurrent } = deps;
  const processes = new Map([[links.own, self]]);
  const service = links.offer<{ process(): ShardProcessEndpoint }>("locator", {
    process: () => self,
  });
  const ask = async (shard: number): Promise<void> => {
    if (links.own === META_SHARD) processes.set(shard, await service.call(shard, "process"));
  };
  // Ask each shard that connects for its endpoint, and ignore a failure. A process that runs an
  // older CronosDB release lacks this call, and clients then do not connect to it directly.
  links.onUp((shard) => void ask(shard).catch(() => {}));
  links.onDown((shard) => processes.delete(shard));
  return {
    token: self.token,
    checkCurrent,
    locate: (wanted) => ({
      processes: routes.map.shards.map((shard) => processes.get(shard)),
      hasHomes: true,
      slots: routes.map.ranges,
      owners: wanted.map((each) => (each === undefined ? NO_OWNING_SHARD : ownerOf(deps, each))),
      layouts: wanted.map((each) => each && layoutOf(deps, each)),
      hasAllDirectPaths: links.supports("directCalls"),
    }),
  };
}

function ownerOf(deps: LocatorDependencies, [kind, namespace, name]: ShardLookupTarget): number {
  const { namespaces, shard, routes, topics } = deps;
  const id = tryOrUndefined(() => namespaces.find(shard.tip, namespace).id);
  if (id === undefined) return NO_OWNING_SHARD;
  if (kind === "namespace") return deps.loadBalancer.homeOf(id);
  if (kind === "map") return routes.map.ownerOfMap(id);
  if (kind === "bucket") {
    const { catalog } = deps.documents.shardParts.parts.buckets;
    const bucket = catalog.find(shard.tip, id, name);
    // Any shard knows that a workflow has no bucket, so use the shard of its runs.
    if (!bucket && isWorkflowTopic(name)) return shardOfPartition(topics.places.find(id, name));
    const [first = META_SHARD, other] = placementOf(bucket ?? {}).shards;
    return other === undefined ? first : NO_OWNING_SHARD;
  }
  const topic = topics.places.find(id, name);
  return topic === undefined || topic.homes !== undefined
    ? NO_OWNING_SHARD
    : shardOfPartition(topic);
}

function layoutOf(
  deps: LocatorDependencies,
  [kind, namespace, name]: ShardLookupTarget,
): DividedBucketLayout | undefined {
  const {
    namespaces,
    shard: { tip },
    documents,
  } = deps;
  const id =
    kind === "bucket" ? tryOrUndefined(() => namespaces.find(tip, namespace).id) : undefined;
  if (id === undefined) return undefined;
  const { catalog } = documents.shardParts.parts.buckets;
  const { shards, key } = placementOf(catalog.find(tip, id, name) ?? {});
  return key && shards.length > 1 ? { shards, paths: [...key.keys()] } : undefined;
}
