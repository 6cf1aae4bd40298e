/**
 * A large commit runs in time slices, so on a busy shard it can take longer than the other shards
 * wait for a coordinator. The shard therefore asks them to wait longer for that transaction. A shard
 * of release 0.2.0 cannot be asked, and aborts the transaction after its usual time.
 */
import type { LocalShardServices } from "../links/local-shard.ts";

const SERVICE = "longCommits";

/** How long a shard waits for a transaction that is known to be long. */
export const LONG_LOCK_MS_MAX = 180_000;

interface Calls {
  prolong(id: string): void;
}

/** Returns the function that calls `prolong` with a transaction's id on all running shards. */
export function offerLongCommits(
  { links }: Pick<LocalShardServices, "links">,
  prolong: Calls["prolong"],
): Calls["prolong"] {
  const service = links.offer<Calls>(SERVICE, { prolong: (_from, id) => prolong(id) });
  return (id) => {
    prolong(id);
    for (const shard of links.others)
      if (links.shardSupports(shard, "longCommits")) service.notify(shard, "prolong", id);
  };
}
