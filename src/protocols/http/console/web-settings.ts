/** The settings that are about browsers. */

export const consoleModes = ["on", "read-only", "off"] as const;
export type ConsoleMode = (typeof consoleModes)[number];

export interface WebSettings {
  /** "" or "/ops/db": every path is served behind it, too. */
  readonly prefix: string;
  /** The folder with the files of the console; undefined: there are no pages. */
  readonly folder: string | undefined;
  mode(): ConsoleMode;
  /** Whether a server without a password answers under the host and port of this URL. */
  isOwnHost(url: URL): boolean;
}

/** The URL as it is without the prefix. */
export function withoutPrefix(url: string, prefix: string): string {
  if (prefix === "" || !url.startsWith(prefix)) return url;
  const rest = url.slice(prefix.length);
  if (rest.startsWith("/")) return rest;
  return rest === "" || rest.startsWith("?") ? `/${rest}` : url;
}
