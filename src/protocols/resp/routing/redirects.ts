/** Produces Redis Cluster's redirects for clients that connect to the port of a single shard. */
import { hashSlotOfKey } from "../../../base/crc16.ts";
import type { SlotMap } from "../../../cluster/slot-map.ts";
import type { RespClient, ParsedCommand } from "../command.ts";
import { localEndpoint } from "../advertised-nodes.ts";
import { ReplyError } from "../reply-error.ts";
import { keyArguments, routeOfCommand } from "./command-routes.ts";

/** Whether the client sends each command to the shard of its keys. */
export function usesClientSideRouting({ server, attributes }: RespClient): boolean {
  return server.redirects && attributes.routing !== "server";
}

/** Throws CROSSSLOT, MOVED or ASK unless all keys of the commands are in one slot of this shard. */
export function checkHashSlotOrRedirect(
  client: RespClient,
  commands: readonly ParsedCommand[],
): void {
  const { routing } = client.server;
  let slot = -1;
  for (const command of commands) {
    if (routeOfCommand(command) !== "keys" && command.spec.name !== "watch") continue;
    for (const key of keyArguments(command)) {
      const own = hashSlotOfKey(key);
      if (slot >= 0 && own !== slot) {
        throw new ReplyError("CROSSSLOT Keys in request don't hash to the same slot");
      }
      slot = own;
    }
  }
  if (slot < 0 || routing === undefined) return;
  const { routes, links } = routing.shards;
  const owner = routes.map.ownerOf(slot);
  const ownerAddress = routing.portOf(owner);
  // If the owner has no known port, the command is forwarded instead of redirected.
  if (owner === links.own || ownerAddress === undefined) return;
  const word = isMigratingAway(routes.map, slot, links.own) ? "ASK" : "MOVED";
  throw new ReplyError(
    `${word} ${slot} ${ownerAddress.host ?? localEndpoint(client).host}:${ownerAddress.port}`,
  );
}

/**
 * Whether to reply ASK because the slot is still moving away from this shard. Some clients follow
 * ASK only to nodes that they know, so this is false for a target that is receiving its first
 * slots.
 */
function isMigratingAway(map: SlotMap, slot: number, own: number): boolean {
  if (map.sourceOf(slot) !== own) return false;
  return map.ranges.some(([, , owner, source = owner]) => source === map.ownerOf(slot));
}
