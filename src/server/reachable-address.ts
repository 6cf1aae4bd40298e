/** Determines the address at which clients on other machines can reach a listener. */
import { networkInterfaces } from "node:os";
import { formatListenAddress } from "./config/listen-address.ts";
import type { ListenAddress } from "./config/listen-address.ts";

const everyAddress = new Set(["0.0.0.0", "::", "[::]"]);

/**
 * Returns "host:port", using the `advertised` host if there is one. Otherwise a wildcard address is
 * replaced with the machine's first external address.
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
