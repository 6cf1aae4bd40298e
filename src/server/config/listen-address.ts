/**
 * Parses and formats listen addresses.
 *
 *   host:port   127.0.0.1:9000  localhost:9000  [::1]:9000  0.0.0.0:9000
 *   :port       loopback. In other programs an empty host often means all interfaces, but an
 *               omission must not expose a database that has no password
 *   off         the listener is disabled
 *
 * Port 0 picks a free port, which the ready line reports.
 */
import { isIP } from "node:net";

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** Parses an address or "off". Returns undefined if the text is invalid. */
export function parseListenAddress(text: string): ListenAddress | "off" | undefined {
  const trimmed = text.trim();
  if (trimmed === "off") return "off";
  const match = /^(\[[0-9a-f:.]+\]|[^:[\]\s]*):(\d{1,5})$/i.exec(trimmed);
  if (match === null) return undefined;
  const [, hostText = "", portText = ""] = match;
  const port = Number(portText);
  if (port > 65_535) return undefined;
  if (!hostText.startsWith("[")) return { host: hostText === "" ? "127.0.0.1" : hostText, port };
  const host = hostText.slice(1, -1);
  return isIP(host) === 6 ? { host, port } : undefined;
}

/** Returns whether the host is a loopback address or "localhost". Other names are not resolved. */
export function isLoopback(host: string): boolean {
  if (host.toLowerCase() === "localhost" || host === "::1") return true;
  return isIP(host) === 4 && host.startsWith("127.");
}

/** Formats an address as "host:port", with brackets around an IPv6 host. */
export function formatListenAddress(address: ListenAddress): string {
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  return `${host}:${address.port}`;
}

export const listenerNames = ["grpc", "http", "resp", "udp", "admin", "mongo"] as const;
export type ListenerName = (typeof listenerNames)[number];
