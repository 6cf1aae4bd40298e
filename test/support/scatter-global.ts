/** Places the new topics and buckets of "global" on the running shards in turn. */
import { globalNamespaceId } from "../../src/models/namespaces/rows.ts";
import type { ShardingRuntime } from "../../src/sharding/sharding-runtime.ts";

export function scatterGlobal({ placer, loadBalancer, balancer, links }: ShardingRuntime): void {
  const atHome = placer.shardForNew.bind(placer);
  let placed = 0;
  placer.shardForNew = (namespaceId) => {
    if (namespaceId !== globalNamespaceId || loadBalancer.isOff) return atHome(namespaceId);
    const running = balancer.owners.filter((shard) => links.linkToken(shard) !== undefined);
    return running[placed++ % running.length] ?? 0;
  };
}
