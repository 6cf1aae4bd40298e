/** Finds the tables of batches among the replicas of this node, for stale reads. */
import { createPlacementReader } from "../../../engine/layout/rows.ts";
import { batchTablesOf } from "../../../models/events/results/batch-rows.ts";
import { outdatedSlotMapError } from "../../routing/routes.ts";
import type { TopicRoutingDependencies } from "../routing/topic-dependencies.ts";
import { shardOfBatchTable } from "./batch-homes.ts";
import type { BatchSource } from "./batch-reader.ts";

export function replicaBatchSource({ shard }: TopicRoutingDependencies): BatchSource {
  const placementIn = createPlacementReader();
  return {
    tablesOf: batchTablesOf,
    route: (ref, call) => {
      const map = placementIn(shard.durable);
      return call(shardOfBatchTable(map, ref.table), { ...ref, version: map.version });
    },
    serve: async ({ version }, read) => {
      const map = placementIn(shard.durable);
      if (map.version !== version || map.isMoving) throw outdatedSlotMapError();
      return read();
    },
  };
}
