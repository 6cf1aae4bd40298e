/** Creates many empty buckets on simulated shards, much faster than commands would. */
import { newUuid } from "../../src/models/documents/catalog.ts";
import type { SimulatedShards } from "./simulated-shards.ts";

interface ManyBuckets {
  readonly count: number;
  readonly namespaceId?: number;
  /** The shard of the buckets. Without it, only the meta shard knows them. */
  readonly shard?: number;
}

/** The buckets are named b0, b1 and so on. */
export async function defineBuckets(
  all: SimulatedShards,
  { count, namespaceId = 0, shard }: ManyBuckets,
): Promise<void> {
  const { parts } = all.engine(0).documents.shardParts;
  const { catalog } = parts.buckets;
  const defined = parts.shard.execute((tx) => {
    for (let at = 0; at < count; at++) {
      const bucket = catalog.create(tx, { namespaceId, name: `b${at}`, uuid: newUuid(all.random) });
      if (shard !== undefined) catalog.save(tx, { ...bucket, placement: { shards: [shard] } });
    }
  });
  await all.until(defined);
}
