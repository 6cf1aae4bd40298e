/** Helpers for testing ordered maps on simulated shards. */
import { rowsWithPrefix } from "../../src/engine/layout/rows.ts";
import { allZMapRowsRange } from "../../src/models/zmap/rows.ts";
import type { PipeClient } from "./pipe-client.ts";
import type { SimulatedShards } from "./simulated-shards.ts";

/** Namespaces whose maps land on shards 1, 2 and 3 of four when created in this order. */
export const mapNamespaces = ["m1", "m2", "m3"] as const;

export async function createMaps(all: SimulatedShards): Promise<void> {
  for (const name of mapNamespaces) await all.until(all.engine(0).namespaces.create(name));
}

/** Connects a client to the process of a shard and selects the namespace `name`. */
export async function connectToNamespace(
  all: SimulatedShards,
  name: string,
  door = 0,
): Promise<PipeClient> {
  const client = all.connect(door);
  await all.until(client.call(`NAMESPACE USE ${name}`));
  return client;
}

/** Returns the number of map entries on each shard. */
export function entryCounts(all: SimulatedShards): number[] {
  return [...all.storages.keys()].map((shard) => {
    return rowsWithPrefix(all.engine(shard).shardParts.shard.tip, allZMapRowsRange.start).length;
  });
}

/** Returns a command that sets an entry to the versionstamp of its transaction. */
export function versionstampCommand(key: string): string[] {
  return ["ZMUTATE", key, "\0".repeat(14), "SET_VERSIONSTAMPED_VALUE"];
}
