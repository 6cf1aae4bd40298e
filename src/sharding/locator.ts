/**
 * Reports to clients which shards have their data, so that they can connect directly. An outdated
 * reply only costs a forwarded call.
 */
import { META_SHARD } from "../cluster/slot-map.ts";
import { isWorkflowTopic } from "../engine/operations/run-operations.ts";
import { NO_OWNING_SHARD } from "../engine/parts/shard-locations.ts";
import type {
  DividedBucketLayout,
  ShardLookupTarget,
  ShardLocator,
  ShardProcessEndpoint,
} from "../engine/parts/shard-locations.ts";
import type { LocalShardServices } from "./links/local-shard.ts";
import type { PlacementMap, Route } from "./placement-map.ts";

export interface LocatorDependencies
  extends LocalShardServices, Pick<ShardLocator, "checkCurrent"> {
  readonly self: ShardProcessEndpoint;
  readonly map: PlacementMap;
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
    locate: (wanted) => {
      const layouts = wanted.map((each) => each && layoutOf(deps.map, each));
      return {
        processes: routes.map.shards.map((shard) => processes.get(shard)),
        hasHomes: true,
        slots: routes.map.ranges,
        owners: layouts.map(ownerOf),
        layouts: layouts.map(divisionOf),
        hasAllDirectPaths: links.supports("directCalls"),
      };
    },
  };
}

function layoutOf(map: PlacementMap, [owner, namespace, name]: ShardLookupTarget): Route["layout"] {
  const { layout } = map.route({ owner }, namespace, name);
  if (layout !== undefined || owner !== "bucket") return layout;
  if (map.route({ owner: "namespace" }, namespace, name).layout === undefined) return undefined;
  if (!isWorkflowTopic(name)) return { shards: [META_SHARD] };
  // Any shard knows that a workflow has no bucket, so use the shard of its runs.
  return { shards: [map.route({ owner: "topic" }, namespace, name).shard] };
}

function ownerOf(layout: Route["layout"]): number {
  const [first = NO_OWNING_SHARD, other] = layout?.shards ?? [];
  return other === undefined ? first : NO_OWNING_SHARD;
}

function divisionOf(layout: Route["layout"]): DividedBucketLayout | undefined {
  const { shards = [], key } = layout ?? {};
  return key && shards.length > 1 ? { shards, paths: [...key.keys()] } : undefined;
}
