/**
 * Sends each new script to all other shards, because after one EVAL a client may send EVALSHA for
 * keys on any shard.
 */
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import type { LuaScriptService } from "../../engine/scripts/scripts.ts";

interface Calls {
  remember(source: string): void;
}

export function shareScriptsAcrossProcesses(
  links: ShardLinkManager,
  scripts: LuaScriptService,
): void {
  const service = links.offer<Calls>("scripts", {
    remember: (_from, source) => scripts.remember(source, { isShared: true }),
  });
  scripts.share = (source) => {
    for (const other of links.others) service.notify(other, "remember", source);
  };
}
