/** The settings for the console and other browser clients. */

export const consoleModes = ["on", "read-only", "off"] as const;
export type ConsoleMode = (typeof consoleModes)[number];

export interface WebSettings {
  /** A path prefix, such as "/ops/db", under which every route is also served. It may be empty. */
  readonly prefix: string;
  /** The folder with the console's files. If undefined, no pages are served. */
  readonly folder: string | undefined;
  mode(): ConsoleMode;
  /**
   * Returns whether a server without a password accepts requests for the host and port of `url`.
   */
  isOwnHost(url: URL): boolean;
}

/** Removes the path prefix from `url`, if it is present. */
export function stripUrlPrefix(url: string, prefix: string): string {
  if (prefix === "" || !url.startsWith(prefix)) return url;
  const rest = url.slice(prefix.length);
  if (rest.startsWith("/")) return rest;
  return rest === "" || rest.startsWith("?") ? `/${rest}` : url;
}
