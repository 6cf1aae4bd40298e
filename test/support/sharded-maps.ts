/** Ordered maps on simulated shards. */
import { rowsOf } from "../../src/engine/layout/rows.ts";
import { mapOperations } from "../../src/models/zmap/rows.ts";
import type { PipeClient } from "./pipe-client.ts";
import type { SimulatedShards } from "./simulated-shards.ts";

/** Made in this order, their maps are on the shards of their numbers if there are four. */
export const mapNamespaces = ["m1", "m2", "m3"] as const;

export async function createMaps(all: SimulatedShards): Promise<void> {
  for (const name of mapNamespaces) await all.until(all.engine(0).namespaces.create(name));
}

/** A client of a process that works in a namespace. */
export async function clientIn(all: SimulatedShards, name: string, door = 0): Promise<PipeClient> {
  const client = all.connect(door);
  await all.until(client.call(`NAMESPACE USE ${name}`));
  return client;
}

/** How many entries each shard stores. */
export function entryCounts(all: SimulatedShards): number[] {
  return [...all.storages.keys()].map((shard) => {
    return rowsOf(all.engine(shard).shardParts.shard.tip, mapOperations.start).length;
  });
}

/** The command that makes the stamp the value of an entry. */
export function stamping(key: string): string[] {
  return ["ZMUTATE", key, "\0".repeat(14), "SET_VERSIONSTAMPED_VALUE"];
}
