/** The answers of Redis Cluster, on the port that each shard has for its clients. */
import { keySlot } from "../../../base/crc16.ts";
import type { RespClient, SentCommand } from "../command.ts";
import { address } from "../known-nodes.ts";
import { ReplyError } from "../reply-error.ts";
import { keyArguments, placeOf } from "./places.ts";

/** Whether the client sends each command to the shard of its keys. */
export function routesItself({ server, attributes }: RespClient): boolean {
  return server.redirects && attributes.routing !== "server";
}

/** Throws CROSSSLOT or MOVED unless all keys of the commands are in one slot of this shard. */
export function checkSlots(client: RespClient, commands: readonly SentCommand[]): void {
  const { routing } = client.server;
  let slot = -1;
  for (const command of commands) {
    if (placeOf(command) !== "keys" && command.spec.name !== "watch") continue;
    for (const key of keyArguments(command)) {
      const own = keySlot(key);
      if (slot >= 0 && own !== slot) {
        throw new ReplyError("CROSSSLOT Keys in request don't hash to the same slot");
      }
      slot = own;
    }
  }
  if (slot < 0 || routing === undefined) return;
  const { routes, links } = routing.shards;
  const owner = routes.map.ownerOf(slot);
  const place = routing.portOf(owner);
  // A shard that has never listened is reached as from any other port.
  if (owner === links.own || place === undefined) return;
  throw new ReplyError(`MOVED ${slot} ${place.host ?? address(client).host}:${place.port}`);
}
