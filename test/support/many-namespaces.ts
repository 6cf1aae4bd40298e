/** Creates many namespaces on simulated shards, and compares the trees of the shards. */
import { namespacePrefixes, rowsIn } from "../../src/sharding/links/meta-rows.ts";
import type { SimulatedShards } from "./simulated-shards.ts";

/** More than one slice reads, and enough for a staged commit. */
export const MANY_NAMESPACES = 9_000;

/** The namespaces are named n0, n1 and so on. */
export async function createNamespaces(
  all: SimulatedShards,
  count = MANY_NAMESPACES,
): Promise<void> {
  const { shard, namespaces } = all.engine(0).shardParts;
  const created = shard.execute((tx) => {
    for (let at = 0; at < count; at++) namespaces.create(tx, `n${at}`);
  });
  await all.until(created);
}

export function treeOn(all: SimulatedShards, shard: number): string {
  const rows = rowsIn(all.engine(shard).shardParts.shard.tip, namespacePrefixes);
  return Array.from(rows, ([key, row]) => key + Buffer.from(row).toString("hex")).join();
}
