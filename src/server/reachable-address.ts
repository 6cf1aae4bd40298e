/** The address at which clients on other machines reach a port. */
import { networkInterfaces } from "node:os";
import { formatListenAddress } from "./config/listen-address.ts";
import type { ListenAddress } from "./config/listen-address.ts";

const everyAddress = new Set(["0.0.0.0", "::", "[::]"]);

/**
 * "host:port". `advertised` is the host that the settings name; without it, a port on every address
 * of the machine is reached at the first one that is not for the machine alone.
 */
export function reachableAddress({ host, port }: ListenAddress, advertised?: string): string {
  return formatListenAddress({ host: reachableHost(host, advertised), port });
}

export function reachableHost(host: string, advertised?: string): string {
  if (advertised !== undefined || !everyAddress.has(host)) return advertised ?? host;
  const known = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const others = known.filter(({ internal, scopeid }) => !internal && !scopeid);
  const best = others.find(({ family }) => family === "IPv4") ?? others[0];
  return best?.address ?? "127.0.0.1";
}
