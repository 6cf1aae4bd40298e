/** After one EVAL, clients send EVALSHA for any keys. So all shards must know the script. */
import type { Links } from "../../cluster/links.ts";
import type { Scripts } from "../../engine/scripts/scripts.ts";

interface Calls {
  remember(source: string): void;
}

export function shareScripts(links: Links, scripts: Scripts): void {
  const service = links.offer<Calls>("scripts", {
    remember: (_from, source) => scripts.remember(source, { isShared: true }),
  });
  scripts.share = (source) => {
    for (const other of links.others) service.notify(other, "remember", source);
  };
}
