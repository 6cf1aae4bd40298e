/** Connects the parts that place topics and buckets. */
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { LoadBalancer } from "./load-balancer.ts";
import { LoadCollector } from "./load-collector.ts";
import { NamespaceUnits } from "./namespace-units.ts";
import { Placer } from "./placer.ts";

export interface PlacementServices {
  readonly itemPlacer: Placer;
  readonly loads: LoadCollector;
  readonly loadBalancer: LoadBalancer;
  /** Returns the shards that own hash slots both now and in the shard plan. */
  readonly owners: () => readonly number[];
}

/** The part of ShardPlanExecutor that placement uses. */
interface PlanExecutor {
  readonly owners: readonly number[];
  readonly isMoving: boolean;
  moveHome(namespaceId: number, to: number): Promise<void>;
}

export function createPlacementServices(
  own: LocalShardServices,
  executor: () => PlanExecutor,
): PlacementServices {
  const owners = (): readonly number[] => executor().owners;
  const loads = new LoadCollector(own.links);
  const loadBalancer = new LoadBalancer({ ...own, owners });
  const placer = new Placer({ ...own, owners, isOff: () => loadBalancer.isOff });
  const units = new NamespaceUnits({
    ...own,
    loads,
    placer,
    moveHome: (namespaceId, to) => executor().moveHome(namespaceId, to),
    isMoving: () => placer.isMoving || executor().isMoving,
  });
  if (own.links.own === META_SHARD) loadBalancer.register(units);
  return { itemPlacer: placer, loads, loadBalancer, owners };
}
