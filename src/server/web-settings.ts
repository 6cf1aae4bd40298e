/**
 * Derives the HTTP listener's browser-related settings: console, path prefix and allowed host
 * names.
 */
import type { WebSettings } from "../protocols/http/console/web-settings.ts";
import { findAllowedHost } from "./config/allowed-hosts.ts";
import { formatListenAddress, isLoopback, parseListenAddress } from "./config/listen-address.ts";
import type { ServerConfig } from "./config/server-config.ts";

export function createWebSettings(configNow: () => ServerConfig, folder?: string): WebSettings {
  return {
    prefix: configNow().httpPrefix,
    folder,
    mode: () => configNow().console,
    isOwnHost: (url) => isOwnHost(url, configNow()),
  };
}

function isOwnHost(url: URL, { http, httpHosts }: ServerConfig): boolean {
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1");
  if (isLoopback(host) || host === http?.host.toLowerCase()) return true;
  // Without --http-hosts, the names of a public server are unknown, so it accepts any name.
  if (httpHosts.length === 0) return http !== undefined && !isLoopback(http.host);
  return findAllowedHost(httpHosts, url) !== undefined;
}

/**
 * Returns the console's URL for a browser on this machine, or undefined if the console is disabled.
 */
export function webConsoleUrl(config: ServerConfig, listening: string | null): string | undefined {
  const address = parseListenAddress(listening ?? "off");
  if (config.console === "off" || typeof address !== "object") return undefined;
  const host = address.host === "0.0.0.0" || address.host === "::" ? "localhost" : address.host;
  const scheme = config.tls === undefined ? "http" : "https";
  return `${scheme}://${formatListenAddress({ ...address, host })}${config.httpPrefix}/console/`;
}
